package measurement

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/formats"
	"github.com/reprise-sim/reprise/internal/trace/sheet"
)

// drawnRequest has its times in whole ms. Its start counts from that of its load.
type drawnRequest struct {
	startMs, ttftMs, e2eMs int
	input, output          int
	failed                 bool
}

// drawnLoad is a closed loop or a rate. Its requests are in the order of their starts.
type drawnLoad struct {
	clients, rate int
	requests      []drawnRequest
}

func drawLoad(rng *rand.Rand, clients, rate, numRequests int) drawnLoad {
	load := drawnLoad{clients: clients, rate: rate}
	freeMs := make([]int, clients)
	lastStartMs := 0 // equal starts would leave the order open

	for i := range numRequests {
		r := drawnRequest{ttftMs: 40 + rng.IntN(300), input: 200 + rng.IntN(600), output: 60 + rng.IntN(30)}
		r.e2eMs = r.ttftMs + r.output*20 + rng.IntN(500)
		r.failed = i > clients && rng.IntN(25) == 0

		if clients == 0 {
			r.startMs = i*1000/rate + rng.IntN(900/rate)
		} else {
			client := slices.Index(freeMs, slices.Min(freeMs))
			r.startMs = max(freeMs[client], lastStartMs+1)
			lastStartMs = r.startMs
			if !r.failed {
				freeMs[client] = r.startMs + r.e2eMs + 1
			}
		}
		load.requests = append(load.requests, r)
	}
	return load
}

func drawLoadTest(rng *rand.Rand) (loads []drawnLoad) {
	for _, size := range rng.Perm(8)[:1+rng.IntN(3)] {
		if rng.IntN(3) == 0 {
			loads = append(loads, drawLoad(rng, 0, 1+size, 15+rng.IntN(20)))
		} else {
			loads = append(loads, drawLoad(rng, 1+size, 0, 3*size+12+rng.IntN(10)))
		}
	}
	return loads
}

// asVLLMResult writes a load as vllm bench serve --save-detailed does.
func (l drawnLoad) asVLLMResult(hasStarts bool) string {
	lists := map[string][]any{}
	numCompleted, inputTokens, outputTokens := 0, 0, 0
	for _, r := range l.requests {
		errorText := ""
		if r.failed {
			errorText = "timeout"
			r.output = 0
		} else {
			numCompleted++
			inputTokens += r.input
			outputTokens += r.output
		}

		for name, value := range map[string]any{
			"input_lens": r.input, "output_lens": r.output, "errors": errorText, "start_times": float64(r.startMs) / 1000,
			"ttfts": float64(r.ttftMs) / 1000, "itls": []float64{float64(r.e2eMs-r.ttftMs) / 1000},
		} {
			lists[name] = append(lists[name], value)
		}
	}

	result := map[string]any{
		"completed": numCompleted, "total_input_tokens": inputTokens, "total_output_tokens": outputTokens,
		"request_rate": l.rate,
	}
	if l.clients > 0 {
		result["request_rate"] = "inf"
		result["max_concurrency"] = l.clients
	}
	for name, list := range lists {
		if name != "start_times" || hasStarts {
			result[name] = list
		}
	}
	return toJSON(result, "") + "\n"
}

func toJSON(value any, indent string) string {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", indent)
	_ = encoder.Encode(value) // the tests' values are plain
	return strings.TrimSpace(text.String())
}

// clientClocks write the start of a request of the load with some index. The loads begin ten minutes apart.
var clientClocks = map[string]func(load, ms int) any{
	"none":       nil,
	"restarting": func(_, ms int) any { return float64(ms) / 1000 },
	"running":    func(load, ms int) any { return float64(600_000*load+ms) / 1000 },
	"unix":       func(load, ms int) any { return float64(1_770_000_000_000+600_000*load+ms) / 1000 },
	"dates": func(load, ms int) any {
		return time.UnixMilli(int64(1_770_000_000_000 + 600_000*load + ms)).UTC().Format("2006-01-02T15:04:05.000Z")
	},
}

type clientRow = map[string]any

// clientLoad is a drawn load as a client keeps it: its settings, and its rows without them.
type clientLoad struct {
	settings clientRow
	rows     []clientRow
}

func (l drawnLoad) asClientLoad(index int, clock func(load, ms int) any, byEnds bool) clientLoad {
	load := clientLoad{settings: clientRow{"request_rate": l.rate}}
	if l.clients > 0 {
		load.settings = clientRow{"concurrency": l.clients}
	}

	requests := slices.Clone(l.requests)
	if byEnds {
		slices.SortStableFunc(requests, func(a, b drawnRequest) int { return cmp.Compare(a.startMs+a.e2eMs, b.startMs+b.e2eMs) })
	}
	for i, r := range requests {
		row := clientRow{"id": i, "ok": !r.failed, "input_tokens": r.input}
		if !r.failed {
			row["output_tokens"] = r.output
			row["ttft_ms"] = r.ttftMs
			row["latency_s"] = float64(r.e2eMs) / 1000
		}
		if clock != nil {
			row["t_send"] = clock(index, r.startMs)
		}
		load.rows = append(load.rows, row)
	}
	return load
}

// flatRows returns the rows of some loads, each with its load's settings.
func flatRows(loads ...clientLoad) (rows []clientRow) {
	for _, load := range loads {
		for _, row := range load.rows {
			flat := clientRow{}
			maps.Copy(flat, row)
			maps.Copy(flat, load.settings)
			rows = append(rows, flat)
		}
	}
	return rows
}

func asCSV(rows []clientRow) string {
	columns := []string{"concurrency", "request_rate", "id", "ok", "input_tokens", "output_tokens", "ttft_ms", "latency_s"}
	if rows[0]["t_send"] != nil {
		columns = append(columns, "t_send")
	}

	var text strings.Builder
	text.WriteString(strings.Join(columns, ",") + "\n")
	for _, row := range rows {
		cells := make([]string, len(columns))
		for i, column := range columns {
			if number, isNumber := row[column].(float64); isNumber {
				cells[i] = strconv.FormatFloat(number, 'f', -1, 64)
			} else if row[column] != nil {
				cells[i] = fmt.Sprint(row[column])
			}
		}
		text.WriteString(strings.Join(cells, ",") + "\n")
	}
	return text.String()
}

func asJSONLines(rows []clientRow) (text string) {
	for _, row := range rows {
		text += toJSON(row, "") + "\n"
	}
	return text
}

// asRuns returns an object for each load, with totals that are no request's, and with its settings in another object.
func asRuns(loads []clientLoad) (runs []clientRow) {
	for _, load := range loads {
		runs = append(runs, clientRow{
			"config": load.settings, "rows": load.rows, "warmup_rows": load.rows[:2],
			"input_tokens": 9000, "output_tokens": 9000, "duration_s": 60,
		})
	}
	return runs
}

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(text)) // a buffer cannot fail
	_ = w.Close()
	return packed.String()
}

// clientLayouts return the texts of the files that hold a test. Several are a folder.
var clientLayouts = map[string]func(loads []clientLoad) []string{
	"CSV":        func(l []clientLoad) []string { return []string{asCSV(flatRows(l...))} },
	"packed CSV": func(l []clientLoad) []string { return []string{gzipped(asCSV(flatRows(l...)))} },
	"JSON lines": func(l []clientLoad) []string { return []string{asJSONLines(flatRows(l...))} },
	"JSON array": func(l []clientLoad) []string { return []string{toJSON(flatRows(l...), " ")} },
	"one list": func(l []clientLoad) []string {
		return []string{toJSON(clientRow{"model": "m", "results": flatRows(l...)}, "")}
	},
	"nested lists": func(l []clientLoad) []string {
		return []string{toJSON(clientRow{"input_tokens": 1, "output_tokens": 2, "runs": asRuns(l)}, " ")}
	},
	"packed nested lists on a line": func(l []clientLoad) []string {
		return []string{gzipped(toJSON(clientRow{"concurrency": []int{1, 2}, "runs": asRuns(l)}, ""))}
	},
	"array of runs": func(l []clientLoad) []string { return []string{toJSON(asRuns(l), " ")} },
	"lines of runs": func(l []clientLoad) []string { return []string{asJSONLines(asRuns(l))} },
	"folder": func(l []clientLoad) (texts []string) {
		for _, load := range l {
			texts = append(texts, asCSV(flatRows(load)))
		}
		return texts
	},
}

// saveFiles returns the path of a single text, or else that of a folder with all.
func saveFiles(t testing.TB, texts ...string) string {
	dir := t.TempDir()
	for i, text := range texts {
		expect.NoError(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.json", i)), []byte(text), 0o666))
	}
	if len(texts) == 1 {
		return filepath.Join(dir, "0.json")
	}
	return dir
}

// describeWork lists all that explain and fit take from loads: the measured figures, and what they simulate.
func describeWork(t *testing.T, loads []*Load) (lines []string) {
	for _, l := range loads {
		f := &l.Figures
		lines = append(lines, fmt.Sprintf("%v: %d ok, %d failed, %.3f, p99 %.3f, %.2f/%.2f; benchmark %v, rebuilt %v, random %v",
			l.Pace.Load(), f.Completed, f.Failed, l.Medians, f.TTFT.P99, f.InputTokens, f.OutputTokens,
			l.Benchmark, l.Rebuilt, l.RandomTokens))
		if !l.Rebuilt { // rows without starts do not say how long their test took
			lines = append(lines, fmt.Sprintf("%.3f tokens/s", f.OutputRate))
		}

		for _, part := range l.Parts {
			lines = append(lines, toJSON(part.Arrival, ""))
			firstMs := part.Trace.Report().FirstMs
			expect.NoError(t, trace.Each(part.Trace, func(task *trace.Task) error {
				n := &task.Nodes[0]
				times, isCompared := l.Compares(n.ID)
				lines = append(lines, fmt.Sprintf("%.1f %d/%d %v %.2f",
					math.Abs(task.ReleaseMs-firstMs), n.InputTokens, n.OutputTokens, isCompared, times.E2EMs))
				return nil
			}))
		}
	}
	return lines
}

func checkClientLaw(t *testing.T, rng *rand.Rand, layout, clockName string) {
	clock := clientClocks[clockName]
	byEnds := clock != nil && rng.IntN(2) == 0
	var results []string
	var clientLoads []clientLoad
	for i, load := range drawLoadTest(rng) {
		results = append(results, load.asVLLMResult(clock != nil))
		clientLoads = append(clientLoads, load.asClientLoad(i, clock, byEnds))
	}

	options := Options{Open: openAnyFormat, Rerun: rng.IntN(2) == 0}
	ofResults, err := Read(saveFiles(t, results...), options)
	expect.NoError(t, err)
	ofRows, err := Read(saveFiles(t, clientLayouts[layout](clientLoads)...), options)
	expect.NoError(t, err)

	got, want := describeWork(t, ofRows), describeWork(t, ofResults)
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("line %d of the rows' work is\n%s, but the results have\n%s", i, got[i], want[i])
		}
	}
	expect.Equal(t, "the lines of work", len(got), len(want))
}

// REPRISE_LOADS_SEED generates other load tests.
func TestAClientsRowsGiveTheAnswerOfVLLMsResults(t *testing.T) {
	seed, _ := strconv.ParseUint(os.Getenv("REPRISE_LOADS_SEED"), 10, 64)
	for i, layout := range slices.Sorted(maps.Keys(clientLayouts)) {
		for j, clock := range slices.Sorted(maps.Keys(clientClocks)) {
			t.Run(layout+", clock "+clock, func(t *testing.T) {
				if i%len(clientClocks) != j {
					slow.Skip(t)
				}

				rng := rand.New(rand.NewPCG(seed, uint64(100*i+j)))
				for range 3 {
					checkClientLaw(t, rng, layout, clock)
				}
			})
		}
	}
}

// BenchmarkAMillionRows reads rows in 50 loads, and the same rows as one log. Each op opens the file, and visits every
// request once. The loads should take at most twice the CPU time of the log, and a tenth of the rows a tenth of both the
// time and the memory. With -cpu 1 on an idle machine, ns/op is that CPU time.
func BenchmarkAMillionRows(b *testing.B) {
	const numLoads = 50
	for _, numRows := range []int{100_000, 1_000_000} {
		for _, clock := range []string{"running", "restarting", "none"} {
			b.Run(fmt.Sprintf("%d rows, clock %s", numRows, clock), func(b *testing.B) {
				path := saveLongTest(b, numLoads, numRows, clock)
				asOneLog := formats.Options{Measurement: true, Columns: sheet.Columns{Concurrency: "none", Rate: "none"}}

				b.Run("one log", func(b *testing.B) { benchmarkSources(b, path, asOneLog, 1) })
				b.Run("loads", func(b *testing.B) { benchmarkSources(b, path, formats.Options{Measurement: true}, numLoads) })
			})
		}
	}
}

func saveLongTest(b *testing.B, numLoads, numRows int, clock string) string {
	rng := rand.New(rand.NewPCG(1, 1))
	var text strings.Builder
	for i := range numLoads {
		load := drawLoad(rng, 1+i, 0, numRows/numLoads).asClientLoad(100*i, clientClocks[clock], false)
		header, rows, _ := strings.Cut(asCSV(flatRows(load)), "\n")
		if i == 0 {
			text.WriteString(header + "\n")
		}
		text.WriteString(rows)
	}
	return saveFiles(b, text.String())
}

func benchmarkSources(b *testing.B, path string, options formats.Options, numSources int) {
	b.ReportAllocs()
	reader := Reader{Open: func(path string, _ bool) (trace.Trace, error) { return formats.Open([]string{path}, options) }}
	for b.Loop() {
		sources, err := reader.Sources(path)
		expect.NoError(b, err)
		expect.Equal(b, "the sources", len(sources), numSources)

		for _, source := range sources {
			if source.Trace != nil {
				expect.NoError(b, trace.Each(source.Trace, func(*trace.Task) error { return nil }))
			}
		}
	}
}
