package enginelog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// downloadLayout has a form for all records, and one for a record's server, line and position.
type downloadLayout struct{ document, record, separator string }

var downloadLayouts = map[string]downloadLayout{
	"Grafana":           {"[%s]", `{"fields": {"host": %[1]q}, "line": %[2]q, "id": %[3]d}`, ","},
	"edited":            {"[%s,\n]", "{\"host\": %[1]q, // it's \"ours\n\"tags\": [{}], \"line\": %[2]q,}", ","},
	"Loki":              {`{"data": {"result": [%s]}}`, `{"values": [["%[3]d", %[2]q, {"a": "b"}]], "stream": {"pod": %[1]q}}`, ","},
	"get-query-results": {`{"results": [%s]}`, `[{"field": "@logStream", "value": %[1]q}, {"field": "@message", "value": %[2]q}]`, ","},
	"Logs Insights":     {"[%s]", `{"@message": {"kubernetes": {"pod_name": %[1]q}, "log": %[2]q}}`, ","},
	"Cloud Run":         {"[%s]", `{"labels": {"instanceId": %[1]q}, "textPayload": %[2]q}`, ","},
	"Kibana":            {"pod,host,log,message\n%s", "-,%[1]s,-,%[2]q", "\n"},
	"JSON Lines":        {"%s", `{"pod": %[1]q, "log": %[2]q}`, "\n"},
}

// render returns a download in which each server has logged the text.
func (l downloadLayout) render(text string, servers ...string) string {
	var records []string
	for line := range strings.Lines(text) {
		for _, server := range servers {
			records = append(records, fmt.Sprintf(l.record, server, strings.TrimSpace(line), len(records)))
		}
	}
	return fmt.Sprintf(l.document, strings.Join(records, l.separator))
}

// samplesByServer counts the samples of rank 0.
func samplesByServer(t *testing.T, text string) map[string]int {
	t.Helper()
	expect.Equal(t, "is a log", Is([]byte(text)), true)

	counts := map[string]int{}
	_, err := Read("", strings.NewReader(text), func(s Sample) error {
		if s.Rank == 0 {
			counts[s.Server.Name]++
		}
		return nil
	})
	expect.NoError(t, err)
	return counts
}

func TestNoServerOfADownloadIsLostForItsName(t *testing.T) {
	names := []string{
		"chat-0", "lab's", "'a'", `19" rack`, `a\`, "# 1", "INFO", "ERROR", "(a)", "[a]", "vllm.prod", "1790000000123",
		"Decode batch", "a Engine 1", "münchen", strings.Repeat("n", 600),
	}
	want := map[string]int{}
	for _, name := range names {
		want[name] = 3
	}

	for name, layout := range downloadLayouts {
		oldestFirst := layout.render(periodicLinesAt(0, 10, 20), names...)
		expect.Same(t, name, samplesByServer(t, oldestFirst), want)

		newestFirst := layout.render(periodicLinesAt(20, 10, 0), names...)
		expect.Same(t, name+", reversed", samplesByServer(t, newestFirst), want)
	}
}

func TestTheOutputStreamIsNoPartOfAName(t *testing.T) {
	layout := downloadLayouts["Grafana"]
	text := layout.render(periodicLinesAt(0), "a/stdout") + layout.render(periodicLinesAt(10), "a/stderr")

	expect.Same(t, "samples", samplesByServer(t, text), map[string]int{"a": 2})
}

func TestAnApostropheInAPrefixOpensNoQuotation(t *testing.T) {
	for _, name := range []string{"lab's", "james'", "b's"} {
		text := prefixLines(name+" | ", periodicLinesAt(0, 10))
		expect.Same(t, name, samplesByServer(t, text), map[string]int{name: 2})
	}

	for _, quotation := range []string{"'", "prompt: '", "body=b'", "INFO it's "} {
		expect.Equal(t, quotation, Is([]byte(prefixLines(quotation, periodicLinesAt(0, 10)))), false)
	}
}

func TestLokisStreamsAreMergedByTime(t *testing.T) {
	for _, text := range []string{
		`[{"values": [["1", "a"], ["1", "b"], ["10", "d"]]}, {"values": [["2", "c"], ["11", "e"]]}]`,
		`[{"values": [["10", "d"], ["1", "b"], ["1", "a"]]}, {"values": [["11", "e"], ["2", "c"]]}]`,
	} {
		var lines string
		err := eachRecord([]byte(text), strings.NewReader(text), func(r logRecord) error {
			lines += r["line"]
			return nil
		})

		expect.NoError(t, err)
		expect.Equal(t, text, lines, "abcde")
	}
}

func TestCompressedRunsGiveTheOrderOfAStableSort(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	folder := t.TempDir()
	for _, c := range []struct{ isReversed, canSpill bool }{
		{isReversed: false, canSpill: true},
		{isReversed: true, canSpill: true},
		{isReversed: true, canSpill: false},
	} {
		t.Setenv("TMPDIR", folder)
		if !c.canSpill {
			t.Setenv("TMPDIR", filepath.Join(folder, "missing"))
		}

		lines := lineSorter[[2]int64]{isReversed: c.isReversed}
		var got, want [][2]int64
		for position := range int64(500) {
			line := [2]int64{random.Int64N(40), position}
			lines.add(line[0], line, sortedRunBytes/64)
			want = append(want, line)
		}
		if c.isReversed {
			slices.Reverse(want)
		}
		slices.SortStableFunc(want, func(a, b [2]int64) int {
			return cmp.Compare(a[0], b[0])
		})

		expect.NoError(t, lines.each(func(line [2]int64) error {
			got = append(got, line)
			return nil
		}))

		// A run holds 64 of the 500 lines.
		expect.Equal(t, "runs", len(lines.runs), 8)
		expect.Equal(t, "spilled", lines.spilledBytes > 0, c.canSpill)
		expect.Equal(t, "lines", got, want)
	}
}

func TestADownloadIsReadAsItArrivesUpToAnError(t *testing.T) {
	errBroken := errors.New("broken")
	for _, name := range []string{"Grafana", "Kibana"} {
		text := downloadLayouts[name].render(strings.Repeat(periodicLinesAt(0), 2000), "a") + "\n"

		numLines := 0
		err := eachLine(io.MultiReader(strings.NewReader(text), iotest.ErrReader(errBroken)), func(serverLine) error {
			numLines++
			return nil
		})

		expect.Says(t, name, err, "broken")
		expect.Equal(t, name, numLines, 2000)
	}
}

func TestOnlyADownloadIsRefusedForItsSize(t *testing.T) {
	for name, layout := range downloadLayouts {
		path := filepath.Join(t.TempDir(), "sparse")
		text := layout.render(periodicLinesAt(0, 10, 20), "a")
		expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))

		expect.NoError(t, os.Truncate(path, maxDownloadBytes))
		expect.NoError(t, CheckSize(path))

		expect.NoError(t, os.Truncate(path, maxDownloadBytes+1))
		expect.Equal(t, name, errors.Is(CheckSize(path), errLargeDownload), name != "JSON Lines")
	}
}

func TestOverlappingPagesOfLokiCountEachLineOnce(t *testing.T) {
	layout := downloadLayouts["Loki"]
	pages := layout.render(periodicLinesAt(0, 10), "a", "b") +
		layout.render(periodicLinesAt(0, 10, 20), "a", "b")
	expect.Equal(t, "samples", samplesByServer(t, pages), map[string]int{"a": 3, "b": 3})

	const sameMoment = `[{"values": [["1", "x"], ["1", "y"]], "stream": {"pod": "a"}},
		{"values": [["1", "x"]], "stream": {"pod": "b"}},
		{"values": [["1", "x"], ["1", "y"], ["2", "x"]], "stream": {"pod": "a"}}]`
	var lines []string
	err := eachRecord([]byte(sameMoment), strings.NewReader(sameMoment), func(r logRecord) error {
		lines = append(lines, r["pod"]+r["line"])
		return nil
	})

	expect.NoError(t, err)
	expect.Equal(t, "lines", lines, []string{"ax", "ay", "bx", "ax"})
}

func TestAPartialAnswerOfCloudWatchIsReadAndNamed(t *testing.T) {
	for _, c := range []struct{ fields, want string }{
		{fields: `"statistics": {"recordsMatched": 3.0, "recordsScanned": 90.0}, "status": "Complete"`},
		{fields: `"statistics": {"recordsMatched": 3.0}, "status": "Running"`, want: "the status Running"},
		{fields: `"status": "Complete", "statistics": {"recordsMatched" : 4.0 }`, want: "3 of the 4 matching lines"},
	} {
		layout := downloadLayouts["get-query-results"]
		layout.document = `{"results": [%s], ` + c.fields + "}"
		text := layout.render(periodicLinesAt(0, 10, 20), "a")

		log, err := Read("", strings.NewReader(text), nil)

		expect.NoError(t, err)
		expect.Equal(t, "samples", len(log.Recent), 3)
		expect.Says(t, c.fields, log.MissingLines, c.want)
	}
}
