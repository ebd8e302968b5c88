package traffic

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/loggers"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// logEvent is a line as a collector has received it.
type logEvent struct {
	n, pod int
	at     time.Time
	text   string
}

func (e logEvent) sourcePodName() string { return fmt.Sprint("chat-", e.pod) }
func (e logEvent) isoTime() string       { return e.at.Format("2006-01-02T15:04:05.000Z") }

const ownTimeForm = "01-02 15:04:05"

var ownTime = regexp.MustCompile(`\d\d-\d\d \d\d:\d\d:\d\d`)

// eventsOf delays each pod by so many seconds more than the one before. A line without a time gets that of the last.
func eventsOf(t *testing.T, log string, delay int) (all []logEvent) {
	var at time.Time
	for line := range strings.Lines(log) {
		e := logEvent{text: strings.TrimSpace(line)}
		if rest, named := strings.CutPrefix(e.text, "[pod/chat-"); named {
			e.pod = int(rest[0] - '0')
			_, e.text, _ = strings.Cut(rest, "] ")
		}

		own := ownTime.FindString(e.text)
		if own != "" {
			var err error
			at, err = time.Parse("2006-"+ownTimeForm, "2026-"+own)
			expect.NoError(t, err)
		}
		e.at = at.Add(time.Duration(e.pod*delay) * time.Second)
		if own != "" {
			e.text = strings.Replace(e.text, own, e.at.Format(ownTimeForm), 1)
		}
		all = append(all, e)
	}

	slices.SortStableFunc(all, func(a, b logEvent) int { return a.at.Compare(b.at) })
	for i := range all {
		all[i].n = i + 1
	}
	return all
}

// logExporter writes a log down.
type logExporter func([]logEvent) string

func asText(line func(logEvent) string) logExporter {
	return func(all []logEvent) string {
		var text strings.Builder
		for _, e := range all {
			text.WriteString(line(e) + "\n")
		}
		return text.String()
	}
}

// asLines takes a form for the number, the pod's name, its number, three kinds of time, and the text.
func asLines(form string) logExporter {
	return asText(func(e logEvent) string {
		return fmt.Sprintf(form, e.n, e.sourcePodName(), e.pod,
			e.isoTime(), e.at.UnixMilli(), e.at.Format(time.Stamp), e.text)
	})
}

func asRecords(of func(logEvent) jsonObject) logExporter {
	return asText(func(e logEvent) string { return jsonRecord(of(e)) })
}

func asTable(separator rune, header string, row func(logEvent) []string) logExporter {
	return func(all []logEvent) string {
		var text strings.Builder
		text.WriteString(header + "\r\n")

		w := csv.NewWriter(&text)
		w.Comma = separator
		for _, e := range all {
			w.Write(row(e))
		}
		w.Flush()
		return text.String()
	}
}

// asDocument puts a list of records into a form.
func asDocument(form, indent string, of func(logEvent) jsonObject) logExporter {
	return func(all []logEvent) string {
		var records []jsonObject
		for _, e := range all {
			records = append(records, of(e))
		}

		text, _ := json.Marshal(records)
		if indent != "" {
			text, _ = json.MarshalIndent(records, "", indent)
		}
		return fmt.Sprintf(form, text)
	}
}

func newestFirst(write logExporter) logExporter {
	return func(all []logEvent) string {
		all = slices.Clone(all)
		slices.Reverse(all)
		return write(all)
	}
}

// asLoki writes the answer of query_range, with a stream for each pod's access lines and one for its other lines.
func asLoki(all []logEvent) string {
	var streams []jsonObject
	positions := map[string]int{}
	for _, e := range all {
		labels := jsonObject{"pod": e.sourcePodName(), "access": fmt.Sprint(strings.Contains(e.text, "POST"))}
		if _, isKnown := positions[jsonRecord(labels)]; !isKnown {
			positions[jsonRecord(labels)] = len(streams)
			streams = append(streams, jsonObject{"stream": labels, "values": [][]string{}})
		}

		stream := streams[positions[jsonRecord(labels)]]
		entry := []string{fmt.Sprint(e.n), e.text}
		stream["values"] = append(stream["values"].([][]string), entry)
	}
	return jsonRecord(jsonObject{"status": "success", "data": jsonObject{"resultType": "streams", "result": streams}})
}

// asQueryResults writes the output of aws logs get-query-results.
func asQueryResults(all []logEvent) string {
	var rows [][]jsonObject
	for _, e := range all {
		rows = append(rows, []jsonObject{
			{"field": "@message", "value": e.text},
			{"field": "@logStream", "value": e.sourcePodName()},
		})
	}
	return jsonRecord(jsonObject{"results": rows, "status": "Complete"})
}

var withNames = asLines("[pod/%[2]s/vllm] %[7]s")

var namedExports = map[string]logExporter{
	"cat -n":            asLines("%6[1]d\t[pod/%[2]s/vllm] %[7]s"),
	"grep -n":           asLines("%[1]d:%[2]s  | %[7]s"),
	"srun":              asLines("%[3]d: %[7]s"),
	"CloudWatch's text": asLines("EVENTS\t39918%051[1]d\t%[5]d\t%[2]s\t%[7]s\t%[5]d"),
	"an id":             asLines("%[4]s e%[1]x-7f %[2]s %[7]s"),
	"one host":          asLines("%[6]s gpu1 vllm[81%[3]d]: %[7]s"),
	"journalctl -r":     newestFirst(asLines("%[6]s %[2]s vllm[812]: %[7]s")),
	"journalctl -o json": asRecords(func(e logEvent) jsonObject {
		pid := 100 * (e.pod + 1)
		if strings.HasPrefix(e.text, "(EngineCore") {
			pid += 7
		}
		return jsonObject{"_HOSTNAME": "gpu1", "_PID": fmt.Sprint(pid), "MESSAGE": e.text}
	}),
	"Filebeat": asRecords(func(e logEvent) jsonObject {
		return jsonObject{
			"@timestamp": e.isoTime(),
			"message":    e.text,
			"log":        jsonObject{"offset": e.n},
			"host":       jsonObject{"name": "node"},
			"kubernetes": jsonObject{"pod": jsonObject{"name": e.sourcePodName()}},
		}
	}),
	"logcli": newestFirst(asRecords(func(e logEvent) jsonObject {
		return jsonObject{"labels": jsonObject{"pod": e.sourcePodName()}, "line": e.text, "timestamp": e.isoTime()}
	})),
	"Grafana's CSV": newestFirst(asTable(',', "Time,Line,pod", func(e logEvent) []string {
		return []string{e.isoTime(), e.text, e.sourcePodName()}
	})),
	"Grafana's CSV for Excel": asTable(';', "sep=;\r\n"+`"labels";"Time";"Line"`, func(e logEvent) []string {
		return []string{jsonRecord(jsonObject{"pod": e.sourcePodName()}), e.isoTime(), e.text}
	}),
	"CloudWatch's CSV": asTable(',', "timestamp,message,logStreamName", func(e logEvent) []string {
		return []string{fmt.Sprint(e.at.UnixMilli()), e.text, e.sourcePodName()}
	}),
	"Logs Insights": newestFirst(asTable(',', "@timestamp,@message,@logStream", func(e logEvent) []string {
		return []string{e.isoTime(), e.text, e.sourcePodName()}
	})),
	"Kibana": newestFirst(asTable(',', `"@timestamp","_id","kubernetes.pod.name",message`, func(e logEvent) []string {
		timestamp := e.at.Format("Jan 2, 2006 @ 15:04:05.000")
		return []string{timestamp, fmt.Sprint("x", e.n), e.sourcePodName(), e.text}
	})),
	"other columns": asTable('\t', "when\tlevel\tbody\tpod", func(e logEvent) []string {
		return []string{e.isoTime(), "INFO", e.text, e.sourcePodName()}
	}),
	"Grafana's JSON": newestFirst(asDocument("%s", "", func(e logEvent) jsonObject {
		return jsonObject{
			"line":      e.text,
			"timestamp": fmt.Sprint(e.at.UnixNano()),
			"fields":    jsonObject{"pod": e.sourcePodName()},
		}
	})),
	"CloudWatch's JSON": asDocument("{\n\"events\": %s,\n\"searchedLogStreams\": []}", "    ", func(e logEvent) jsonObject {
		return jsonObject{"logStreamName": e.sourcePodName(), "timestamp": e.at.UnixMilli(), "message": e.text}
	}),
	"gcloud": newestFirst(asDocument("%s\n", "  ", func(e logEvent) jsonObject {
		return jsonObject{
			"insertId":    fmt.Sprint("x", e.n),
			"resource":    jsonObject{"labels": jsonObject{"container_name": "vllm", "pod_name": e.sourcePodName()}},
			"severity":    "ERROR",
			"textPayload": e.text,
		}
	})),
	"Loki":              newestFirst(asLoki),
	"get-query-results": newestFirst(asQueryResults),
	"Elasticsearch": asDocument(`{"took":1,"hits":{"hits":%s}}`, "", func(e logEvent) jsonObject {
		return jsonObject{"_source": jsonObject{"kubernetes": jsonObject{"pod_name": e.sourcePodName()}, "log": e.text + "\n"}}
	}),
}

var unnamedExports = map[string]logExporter{
	"no prefix":      asLines("%[7]s"),
	"cat -n":         asLines("%6[1]d\t%[7]s"),
	"Grafana's text": newestFirst(asLines("%[5]d\t%[4]s\t%[7]s")),
	"API servers": asText(func(e logEvent) string {
		return strings.Replace(e.text, "APIServer pid=1", fmt.Sprintf("ApiServer_%d pid=10%[1]d", e.pod), 1)
	}),
}

// saidBy returns all that a log says, without the names of its servers.
func saidBy(t *testing.T, text string) *enginelog.Log {
	t.Helper()
	head := text[:min(len(text), 1<<14)]
	expect.Equal(t, "is a log", enginelog.Is([]byte(head)), true)

	log, err := enginelog.Read("", strings.NewReader(text), nil)
	expect.NoError(t, err)

	log.Engines = nil
	for i := range log.Recent {
		log.Recent[i].Server = nil
		log.Recent[i].Source = nil
	}
	return log
}

func TestLoggersLogsSayTheSameInEveryExport(t *testing.T) {
	slow.Skip(t)
	for _, s := range loggers.All(t) {
		t.Run(s.Engine+"/"+s.Name, func(t *testing.T) {
			const mostLines = 600 // of one server, which keeps the test quick
			events := eventsOf(t, contentOf(t, s.Log), 0)
			events = events[:min(len(events), mostLines*max(1, len(s.Factors)))]
			want := saidBy(t, withNames(events))

			for name, write := range namedExports {
				if got := saidBy(t, write(events)); !reflect.DeepEqual(got, want) {
					t.Errorf("%s: %+v of %d servers, want %+v", name, got.Counts, got.Servers, want.Counts)
				}
			}

			for name, write := range unnamedExports {
				if len(s.Factors) > 1 {
					wantSameTotals(t, name, contentOf(t, s.Log), write)
				} else if got := saidBy(t, write(events)); !reflect.DeepEqual(got, want) {
					t.Errorf("%s: %+v, want %+v", name, got.Counts, want.Counts)
				}
			}
		})
	}
}

// wantSameTotals wants an export without names to give the requests and tokens within 2 %, with a caution. Only two
// servers that log 5 s apart may pass for one.
func wantSameTotals(t *testing.T, name, log string, write logExporter) {
	withoutFinished := regexp.MustCompile(`Finished: \d+ reqs, `).ReplaceAllString(log, "")
	for i, delay := range []int{0, 1, 3, 8} {
		events := eventsOf(t, []string{log, withoutFinished}[i%2], delay)
		named, err := readTexts(t, "", "", withNames(events))
		mixed, failure := readTexts(t, "", "", write(events))
		expect.NoError(t, cmp.Or(err, failure))

		got, want := totalsOf(mixed), totalsOf(named)
		off := func(a, b int) float64 { return math.Abs(float64(a)/float64(b) - 1) }
		worst := max(
			off(got.requests, want.requests),
			off(got.input, want.input),
			off(got.output, want.output),
		)
		if worst > 0.02 || got.ranks != want.ranks {
			t.Errorf("%s, %d s apart: %+v, want %+v", name, delay, got, want)
		}
		expect.Equal(t, name+" is of one server", got.servers == 1, name == "API servers")
		expect.Says(t, name, strings.Join(mixed.Notes, "\n"), "mixed without their names")
	}
}

func TestAnAnswerOfAnySizeMayHaveComments(t *testing.T) {
	slow.Skip(t)
	answer := prometheusJSON(vllmSeries("pod=a", 0, 10, 20))
	want, err := readTexts(t, "", "", answer)
	expect.NoError(t, err)

	for _, padding := range []int{0, 17 << 20} {
		got, err := readTexts(t, "", "", answer+strings.Repeat("\n", padding)+"// the peak\n")
		expect.NoError(t, err)
		expect.Same(t, padding, got, want)
	}
}

func TestAnAnswerOfLokiIsNotTakenForOneOfPrometheus(t *testing.T) {
	const start = `{"status":"success","data":{"resultType":"streams","result":[{"stream":{"pod":"a"},"values":%s}]}}`
	answerWith := func(log string) string {
		var values [][]string
		for line := range strings.Lines(log) {
			values = append(values, []string{fmt.Sprint(len(values)), line})
		}
		text, _ := json.Marshal(values)
		return fmt.Sprintf(start, text)
	}

	log := burstLog("0.36.0", true)
	want, err := readTexts(t, "", "", log)
	expect.NoError(t, err)
	got, err := readTexts(t, "", "", answerWith(log))
	expect.NoError(t, err)
	expect.Same(t, "totals", totalsOf(got), totalsOf(want))

	_, err = readTexts(t, "", "", answerWith("a proxy's line"))
	expect.Says(t, "another program's log", err, "answer of Loki")
}
