package enginelog

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func reverseLines(text string) string {
	lines := slices.Collect(strings.Lines(text))
	slices.Reverse(lines)
	return strings.Join(lines, "")
}

func numberLines(form, text string) string {
	var all strings.Builder
	for n, line := range slices.Collect(strings.Lines(text)) {
		fmt.Fprintf(&all, form+"%s", n+1, line)
	}
	return all.String()
}

// periodicLinesAt returns periodic lines at some seconds.
func periodicLinesAt(seconds ...int) string {
	var text strings.Builder
	for _, second := range seconds {
		text.WriteString(vllmStatsLine(timestampAt(second), 1, 1))
	}
	return text.String()
}

func TestANameRecurs(t *testing.T) {
	each := func(form string, seconds ...int) (text string) {
		for i, second := range seconds {
			text += fmt.Sprintf(form, i) + periodicLinesAt(second)
		}
		return text
	}

	for name, c := range map[string]struct {
		text    string
		servers int
	}{
		"two numbered lines":        {numberLines("%d:", periodicLinesAt(0, 10)), 1},
		"ids":                       {each("id-%d ", 0, 10, 20), 1},
		"srun's tasks":              {each("%d: ", 0, 1, 2), 3},
		"the last line of each pod": {each("chat-%d ", 0, 4, 8), 3},
		"kubectl's prefix":          {each("[pod/chat-%d/vllm] ", 0, 40, 80), 3},
		"a restart's process id":    {prefixLines("h vllm[7]: ", periodicLinesAt(0, 10)) + prefixLines("h vllm[9]: ", periodicLinesAt(50, 60)), 1},
		"a new process on each":     {each("h vllm[1%d]: ", 0, 10, 20), 1},
	} {
		expect.Equal(t, name, mustReadLog(t, c.text).Servers, c.servers)
	}
}

func TestTheEnginesOwnTimesGiveTheOrder(t *testing.T) {
	const failure = "INFO 03-01 09:00:01 [a.py:1] Checkpoint size: 1 GiB\nValueError: To serve at least one request, the estimated\nmaximum model length is 512.\n"
	for _, text := range []string{
		periodicLinesAt(10, 20),
		periodicLinesAt(100, 110, 120, 50, 60, 10, 20),
		startupLines(8) + failure,
		vllmStatsLine("12-31 23:59:55", 1, 1) + periodicLinesAt(0, 10, 20),
	} {
		expect.Same(t, len(text), mustReadLog(t, reverseLines(text)), mustReadLog(t, text))
	}

	inAnotherZone := prefixLines("2026-03-01T19:00:00Z ", postLine+periodicLinesAt(10))
	expect.Equal(t, "a collector's time", mustReadLog(t, inAnotherZone).Recent[0].Requests, 1)

	oldestFirst := prefixLines("a ", periodicLinesAt(0, 10, 20, 30, 40))
	newestFirst := prefixLines("b ", periodicLinesAt(30, 20, 10))
	expect.Same(t, "both orders", mustReadLog(t, oldestFirst+newestFirst).Refusal, errPartlyReversed)
}

func TestAnExportHoldsBeyondTheLinesThatShowIt(t *testing.T) {
	slow.Skip(t)
	noise := strings.Repeat(strings.Repeat(".", 1<<16)+"\n", lookAheadBytes>>16)
	text := periodicLinesAt(0, 10, 20) + noise + periodicLinesAt(30, 40, 50)

	for name, export := range map[string]string{
		"plain":    text,
		"numbered": numberLines("%6d\t", text),
		"reversed": reverseLines(text),
	} {
		want := mustReadLog(t, periodicLinesAt(0, 10, 20, 30, 40, 50))
		expect.Same(t, name, mustReadLog(t, export), want)
	}

	mixed := mustReadLog(t, text+periodicLinesAt(53, 60, 63, 70, 73, 80))
	expect.Same(t, "a second server", mixed.Refusal, errMixedServers)
}

func TestLinesThatCannotBeToldApartAddUp(t *testing.T) {
	for name, c := range map[string]struct {
		starts  int
		gaps    []int
		hits    []string
		process string
		engines int
		seconds float64 // that the 24 lines cover
	}{
		"one server": {
			gaps:    []int{10, 11, 9, 70},
			engines: 1,
			seconds: 6 * (10 + 11 + 9 + 9),
		},
		"a short interval":          {starts: 1, gaps: []int{5}, engines: 1, seconds: 120},
		"a fraction of a second":    {gaps: []int{2, 3}, engines: 1, seconds: 60},
		"a second attempt to start": {starts: 2, gaps: []int{10}, engines: 1, seconds: 240},
		"two, 3 s apart":            {gaps: []int{3, 7}, engines: 2, seconds: 240},
		"two in step": {
			gaps:    []int{10, 0},
			hits:    []string{"75.0", "75.1"},
			engines: 2,
			seconds: 240,
		},
		"two that started together": {starts: 2, gaps: []int{5}, engines: 2, seconds: 240},
		"two API servers":           {gaps: []int{5}, process: "ApiServer_1", engines: 2, seconds: 240},
		"four with their hit rates": {
			gaps:    []int{2, 3},
			hits:    []string{"10.0", "50.0", "30.0", "70.0"},
			engines: 4,
			seconds: 240,
		},
	} {
		text := strings.Repeat(startupLines(8), c.starts)
		second := 0
		for i := range 24 {
			second += c.gaps[i%len(c.gaps)]
			line := periodicLinesAt(second)
			if c.hits != nil {
				line = strings.Replace(line, "75.0", c.hits[i%len(c.hits)], 1)
			}
			if c.process != "" && i%2 == 1 {
				line = strings.Replace(line, "APIServer", c.process, 1)
			}
			text += line
		}

		log := mustReadLog(t, text)

		seconds := 0.0
		for _, s := range log.Recent {
			seconds += s.Seconds
		}
		expect.Equal(t, name+": refusal", log.Refusal, nil)
		expect.Equal(t, name+": mixed", log.Mixed, c.engines > 1)
		expect.Equal(t, name+": sources", log.Sources, c.engines)
		expect.Equal(t, name+": seconds", int(seconds), int(c.seconds))
	}

	doubled := mustReadLog(t, periodicLinesAt(0, 0, 10, 10, 20, 20, 30, 30))
	expect.Same(t, "each line twice", doubled.Refusal, errDuplicateLines)
}

func TestADownloadIsALogIfItsRecordsAreMostlyAnEngines(t *testing.T) {
	line := strings.TrimSpace(periodicLinesAt(0))
	for cells, want := range map[[3]string]bool{
		{line, line, "hello"}:                  true,
		{line, "  File a.py", "    raise"}:     true,
		{line, "hello", "what is a KV cache?"}: false,
	} {
		table := fmt.Sprintf("id,message\n1,%q\n2,%q\n3,%q\n", cells[0], cells[1], cells[2])
		document := fmt.Sprintf(`{"rows": [{"line": %q}, {"line": %q}, {"line": %q}]}`, cells[0], cells[1], cells[2])

		expect.Equal(t, table, Is([]byte(table)), want)
		expect.Equal(t, document, Is([]byte(document)), want)
	}

	expect.Same(t, "after a printed file", mustReadLog(t, "{\n  \"architectures\": [{\"a\": 1}]\n}\n"+plainLog), mustReadLog(t, plainLog))
}

func TestADownloadMayBeEdited(t *testing.T) {
	var rows, objects []string
	for line := range strings.Lines(plainLog) {
		for _, pod := range []string{"chat-0", "chat-1"} {
			rows = append(rows, `"`+strings.ReplaceAll(strings.TrimSpace(line), `"`, `""`)+`",`+pod)
			object, _ := json.Marshal(map[string]string{"line": strings.TrimSpace(line), "pod": pod})
			objects = append(objects, string(object))
		}
	}

	want := mustReadLog(t, "@message,@logStream\n"+strings.Join(rows, "\n"))
	expect.Equal(t, "servers", want.Servers, 2)

	for _, header := range []string{"@MESSAGE,@LOGSTREAM", "@message, @logStream", "@message,@Log Stream,", "Logs of 2 March\n\n@message,@logStream"} {
		expect.Same(t, header, mustReadLog(t, header+"\n"+strings.Join(rows, "\n")), want)
	}

	document := "[\n" + strings.Join(objects, ",\n") + "\n]\n"
	for _, pasted := range []string{document, "```json\n" + document + "```\n", "// from Grafana\n" + document} {
		expect.Same(t, pasted[:7], mustReadLog(t, pasted), want)
	}

	for _, first := range []string{"Starting, please wait", "    message,"} {
		expect.Same(t, first, mustReadLog(t, first+"\n"+plainLog), mustReadLog(t, plainLog))
	}
}
