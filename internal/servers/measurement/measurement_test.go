package measurement

import (
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/formats"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

func openAnyFormat(path string, _ bool) (trace.Trace, error) {
	return formats.Open([]string{path}, formats.Options{Measurement: true})
}

func readLoadsFromText(t *testing.T, text string, o Options) ([]*Load, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		t.Fatal(err)
	}

	o.Open = openAnyFormat
	return Read(path, o)
}

// formatLoads formats the medians of loads, and how their first part is sent. The text of each load begins with
// "TTFT TPOT E2E of REQUESTS; INPUT/OUTPUT".
func formatLoads(loads []*Load, err error) string {
	if err != nil {
		return err.Error()
	}

	var texts []string
	for _, l := range loads {
		arrival := l.Parts[0].Arrival
		report := l.Parts[0].Trace.Report()
		meanInput := report.InputTokens / int64(report.Calls)
		meanOutput := report.OutputTokens / int64(report.Calls)
		text := fmt.Sprintf("%.0f %.0f %.0f of %d; %d/%d",
			l.Medians.TTFTMs, l.Medians.TPOTMs, l.Medians.E2EMs, l.Compared, meanInput, meanOutput)

		if arrival.Concurrency != nil {
			text += fmt.Sprint("; clients ", *arrival.Concurrency)
		}
		if arrival.Rate != nil {
			text += fmt.Sprint("; rate ", *arrival.Rate)
		}
		if report.Untimed == 0 {
			text += fmt.Sprintf("; last start %.0f", report.LastMs)
		}

		texts = append(texts, strings.TrimSpace(text+" "+arrival.Process+" "+FormatReasons(l.LeftOut)))
	}
	return strings.Join(texts, " | ")
}

const (
	summaryFields = `"completed":10,"total_input_tokens":5000,"total_output_tokens":1010,"median_ttft_ms":80,"median_tpot_ms":20`
	guideLLM      = `"metrics":{"request_totals":{"successful":10,"errored":1},"prompt_token_count":{"successful":{"mean":500}},"output_token_count":{"successful":{"mean":101}},"time_to_first_token_ms":{"successful":{"median":80}},"inter_token_latency_ms":{"successful":{"median":20}},"request_latency":{"successful":{"median":2.08}}},"requests":{"successful":[]}`
	aiperfRun     = `"aiperf_version":"0.13.0","request_count":{"avg":10},"input_sequence_length":{"avg":500},"output_sequence_length":{"avg":101},"time_to_first_token":{"unit":"ms","p50":80},"inter_token_latency":{"unit":"ms","p50":20},"request_latency":{"unit":"ms","p50":2080}`
)

// resultCase has the text of a benchmark's result, and what formatLoads makes of it.
type resultCase struct{ text, want string }

var resultsByName = map[string]resultCase{
	"evalscope: the new summary": {
		text: evalScopeNew,
		want: "80 21 2080 of 10; 500/101; clients 4  failed: 2",
	},
	"inference-perf: a rate": {
		text: inferencePerf,
		want: "80 20 2080 of 10; 500/101; rate 5  failed: 1",
	},
	"inference-perf: a closed loop": {
		text: strings.Replace(inferencePerf, `"count":11`, `"concurrency":4`, 1),
		want: "80 20 2080 of 10; 500/101; clients 4  failed: 1",
	},
	"inference-perf: the server counted fewer output tokens": {
		text: strings.Replace(inferencePerf, `"latency"`,
			`"output_tokens":{"mean":81},`+
				`"throughput":{"requests_per_sec":2,"output_tokens_per_sec":202},"latency"`, 1),
		want: "80 25 2080 of 10; 500/81; rate 5  failed: 1",
	},
	"evalscope: the old summary": {
		text: evalScopeOld,
		want: "80 20 2080 of 10; 500/101; clients 4; rate 2",
	},
	"vLLM: a rate, with failed requests": {
		text: `{"request_rate":4.0,"burstiness":1.0,"max_concurrency":null,"num_prompts":12,` + summaryFields + `}`,
		want: "80 20 NaN of 10; 500/101; rate 4  failed: 2",
	},
	"vLLM: an infinite rate with a limit is a closed loop": {
		text: `{"request_rate":"inf","max_concurrency":8,` + summaryFields + `}`,
		want: "80 20 NaN of 10; 500/101; clients 8",
	},
	"vLLM: an infinite rate alone is a burst": {
		text: `{"request_rate":"inf",` + summaryFields + `}`,
		want: "80 20 NaN of 10; 500/101 burst",
	},
	"vLLM: burstiness, in a file saved on Windows": {
		text: "\ufeff{\r\n\"request_rate\":2,\"burstiness\":0.5,\r\n" + summaryFields + "}\r\n",
		want: "80 20 NaN of 10; 500/101; rate 2 gamma",
	},
	"SGLang: each line is a load": {
		text: `{"backend":"sglang","request_rate":Infinity,"max_concurrency":1,` + summaryFields + "}\n" +
			`{"request_rate":3,` + summaryFields + "}\n",
		want: "80 20 NaN of 10; 500/101; clients 1 | 80 20 NaN of 10; 500/101; rate 3",
	},
	"SGLang: details without starts, and with an error": {
		text: `{"request_rate":Infinity,"max_concurrency":1,"input_lens":[500,9,500],"output_lens":[3,0,3],` +
			`"ttfts":[0.08,0,0.08],"itls":[[0.02,0.02],[],[0.02,0.02]],"errors":["","x",""]}`,
		want: "80 20 120 of 2; 500/3; last start 120  failed: 1",
	},
	"vLLM: details with starts": {
		text: `{"input_lens":[500,500],"output_lens":[3,3],"start_times":[7,9],` +
			`"ttfts":[0.08,0.08],"itls":[[0.02,0.02],[0.02,0.02]]}`,
		want: "80 20 120 of 2; 500/3; last start 2000",
	},
	"guidellm: each strategy is a load": {
		text: `{"benchmarks":[{"config":{"strategy":{"type_":"synchronous"}},` + guideLLM + `},` +
			`{"config":{"strategy":{"type_":"constant","rate":2}},` + guideLLM + `}]}`,
		want: "80 20 2080 of 10; 500/101; clients 1  failed: 1 | 80 20 2080 of 10; 500/101; rate 2 constant failed: 1",
	},
	"AIPerf: the warm-up phase is left out": {
		text: `{"input_config":{"phases":[{"name":"warmup","concurrency":1},` +
			`{"name":"profiling","type":"poisson","rate":5,"concurrency":4}]},` + aiperfRun + `}`,
		want: "80 20 2080 of 10; 500/101; clients 4; rate 5",
	},
	"AIPerf: an older configuration": {
		text: `{"input_config":{"loadgen":{"concurrency":4}},` + aiperfRun + `}`,
		want: "80 20 2080 of 10; 500/101; clients 4",
	},
	"AIPerf: figures under records": {
		text: `{"input_config":{"loadgen":{"concurrency":4}},"records":{` + aiperfRun + `}}`,
		want: "80 20 2080 of 10; 500/101; clients 4",
	},
}

func TestResultsGiveTheirTimesAndTheirLoad(t *testing.T) {
	for name, c := range resultsByName {
		if got := formatLoads(readLoadsFromText(t, c.text, Options{})); got != c.want {
			t.Errorf("%s\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}

func TestRebuiltAnswersKeepTheirMeanAndMedianLength(t *testing.T) {
	aiperf := `{"input_config":{"loadgen":{"concurrency":4}},"request_count":{"avg":1000},"input_sequence_length":{"avg":500},"request_latency":{"avg":1,"p50":2000},"output_sequence_length":`
	for text, want := range map[string]struct{ mean, median float64 }{
		aiperf + `{"avg":440,"p50":270,"std":455}}`: {440, 270},
		aiperf + `{"avg":200,"p50":256,"std":70}}`:  {200, 256},
		`{"request_rate":1,"completed":1000,"total_input_tokens":500000,"total_output_tokens":200000,"median_ttft_ms":100,"median_e2e_latency_ms":2100,"mean_e2e_latency_ms":4100}`: {200, 100},
	} {
		loads, err := readLoadsFromText(t, text, Options{})
		if err != nil {
			t.Fatal(err)
		}

		all, _ := tasks.All(loads[0].Parts[0].Trace)
		mean := float64(loads[0].Parts[0].Trace.Report().OutputTokens) / 1000
		median := quantile(all, 0.5, func(t *trace.Task) float64 {
			return float64(t.Nodes[0].OutputTokens)
		})
		if math.Abs(mean/want.mean-1) > 0.015 || math.Abs(median/want.median-1) > 0.015 {
			t.Errorf("%s: mean %v, median %v", text, mean, median)
		}
	}
}

func TestRequestsThatWereCutOffAreOnlyLoad(t *testing.T) {
	loads, err := readLoadsFromText(t, `{"benchmarks":[{"config":{"strategy":{"type_":"throughput"}},`+strings.Replace(guideLLM, `"errored":1`, `"incomplete":30`, 1)+`}]}`, Options{})
	if err != nil {
		t.Fatal(err)
	}

	_, last := loads[0].Compares("request_10")
	_, next := loads[0].Compares("request_11")
	expect.Equal(t, "10 completed and 30 incomplete calls", loads[0].Parts[0].Trace.Report().Calls, 40)
	expect.Equal(t, "the last completed call is compared", last, true)
	expect.Equal(t, "the first incomplete call is compared", next, false)
}

func TestAFolderOfResultsHasALoadForEach(t *testing.T) {
	dir := t.TempDir()
	disaggregated := `{"request_rate":2,"server_info":{"prefill":[{"tp_size":1}],"decode":[{"tp_size":2,"model_path":"m"}]},` + summaryFields + `}`
	for name, text := range map[string]string{"a.json": evalScopeOld, "b.jsonl": disaggregated, "notes.json": `{"gpu":"h100"}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}

	loads, err := Read(dir, Options{Open: openAnyFormat})

	if err != nil || len(loads) != 2 {
		t.Fatal(formatLoads(loads, err))
	}
	server := loads[1].Server
	expect.Equal(t, "engine", server.Engine, "sglang")
	expect.Equal(t, "model", string(server.Args["model_path"]), `"m"`)
	expect.Equal(t, "prefill servers", server.Prefills, 1)
}

func TestWhatAResultLacksIsAskedFor(t *testing.T) {
	for text, want := range map[string]string{
		`{` + summaryFields + `}`:            "--rate",
		`{"request_rate":1,` + summaryFields: "ends in the middle of a result",
		`{"request_rate":1,"input_lens":[5,5],"output_lens":[3,3],"ttfts":[0.1,"slow"]}`:      "slow",
		`{"request_rate":"trace","max_concurrency":4,` + summaryFields + `}`:                  "--rate",
		`{"request_rate":1,"ramp_up_strategy":"linear",` + summaryFields + `}`:                "--rate",
		`{"request_rate":1,"completed":0,"total_input_tokens":0}`:                             "no request of the benchmark completed",
		`{"request_rate":1,"completed":5,"total_input_tokens":50}`:                            "lengths",
		`{"request_rate":1,"completed":5,"total_input_tokens":50,"total_output_tokens":50}`:   "no median",
		"send_ts,input_tokens,output_tokens,ttft_s,e2e_s\n1700000000,500,10,0.1,1\n":          "--column time=send_ts",
		"vllm bench serve \\\n  --model m\n":                                                  "command, but not its output",
		"timestamp,input_tokens,output_tokens\n1,500,10\n":                                    "no measured times",
		"timestamp,input_tokens,output_tokens,latency_ms,status\n1,500,10,200,500\n2,5,5,,\n": "failed: 1; no measured time: 1",
	} {
		if got := formatLoads(readLoadsFromText(t, text, Options{})); !strings.Contains(got, want) {
			t.Errorf("%s: %s", text, got)
		}
	}

	twoClients := Options{Pace: Pace{Concurrency: 2}}
	got := formatLoads(readLoadsFromText(t, `{`+summaryFields+`}`, twoClients))
	expect.Equal(t, "with the user's pace", got, "80 20 NaN of 10; 500/101; clients 2")
}

func TestOnlyStreamedAnswersThatCompletedGiveATTFT(t *testing.T) {
	got := formatLoads(readLoadsFromText(t, `timestamp_ms,input_tokens,output_tokens,ttft_ms,latency_ms,status,cache_hit
0,500,101,80,2080,200,false
1,500,101,2080,2080,200,false
2,500,101,2079,2080,200,false
3,500,101,5,9,499,false
4,500,101,5,9,200,true
5,500,0,5,9,500,false
`, Options{}))
	if want := "80 20 2080 of 3; 500/101; last start 3  answered from a response cache: 1; cancelled: 1; failed request: 1"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestSegmentsCoverALongLogWithinTheBudget(t *testing.T) {
	const n = 200_000
	for _, gapMs := range []float64{0.5, 10, 1000} {
		index := &logIndex{durationsMs: []float32{5000}, sessions: make([]uint64, n)}
		for i := range n {
			index.startsMs = append(index.startsMs, float64(i)*gapMs)
		}

		roles := index.chooseRoles(trace.Of(trace.Header{}))

		simulated, count, sum := 0, 0, 0
		for i, r := range roles {
			if r != roleSkipped {
				simulated++
			}
			if r == roleCompared {
				count++
				sum += i
			}
		}

		// A segment has a lead of three durations of a request, which are 15 s.
		leadMs := index.startsMs[slices.Index(roles, roleCompared)] - index.startsMs[slices.Index(roles, roleLoadOnly)]
		middle := sum / count
		isOffCentre := middle < n*49/100 || middle > n*51/100
		isOverBudget := simulated > (1+maxPaddingFactor)*budgetCalls
		if count < segmentCalls || isOverBudget || isOffCentre || leadMs < 15000 {
			t.Errorf("gaps of %v ms: %d of %d compared around row %d, after %v ms", gapMs, count, simulated, middle, leadMs)
		}
	}
}

func FuzzResults(f *testing.F) {
	for _, name := range slices.Sorted(maps.Keys(resultsByName)) {
		f.Add(resultsByName[name].text)
	}
	for _, c := range printedResults {
		f.Add(c.text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		for _, result := range readResults([]byte(text)) {
			s := Source{result: result}
			l, err := s.buildLoad(Options{})
			if err != nil {
				continue
			}

			r := l.Parts[0].Trace.Report()
			if r.Calls == 0 || r.InputTokens < int64(r.Calls) || r.OutputTokens < int64(r.Calls) {
				t.Errorf("%+v", r)
			}
		}
	})
}
