package fitting

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/trace/formats"
)

// benchmarkRun is what a client saw of a server.
type benchmarkRun struct {
	requests []logged
	rate     float64 // 0 in a closed loop
	clients  int

	// What its file states, if the form has a field for it.
	reportsCached bool
	prefix        int     // tokens with which all prompts start
	accepted      float64 // tokens for each pass
	chunk         float64 // tokens in a chunk of the stream

	copies int // of each row or result
}

type object = map[string]any

// form is a kind of file that fit reads.
type form struct {
	name  string
	timed bool // it has the start of each request
	// statesCached, statesPrefix and showsDrafts say which fields it has.
	statesCached, statesPrefix, showsDrafts bool
	write                                   func(*testing.T, *benchmarkRun) string
}

var forms = []form{
	{"log", true, true, false, false, func(t *testing.T, m *benchmarkRun) string { return file(t, "log.csv", m.table("timestamp_ms")) }},
	{"run", true, true, false, false, writeRun},
	{"vllm summary", false, false, true, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.vllm()) }},
	{"vllm detailed", true, false, true, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.detailed(m.vllm(), true)) }},
	{"sglang summary", false, true, true, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.sglang()) }},
	{"sglang detailed", false, true, true, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.detailed(m.sglang(), false)) }},
	{"guidellm sample", false, true, true, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.guideLLM(20)) }},
	{"guidellm", true, true, true, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.guideLLM(len(m.requests))) }},
	{"aiperf summary", false, true, true, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.aiperf()) }},
	{"aiperf records", true, true, false, true, func(t *testing.T, m *benchmarkRun) string { return m.lines(t, m.aiperfRecords()...) }},
}

func (q logged) tpotMs() float64 { return (q.e2eMs - q.ttftMs) / float64(q.output-1) }

func column[T any](requests []logged, of func(logged) T) (values []T) {
	for _, q := range requests {
		values = append(values, of(q))
	}
	return values
}

// figures holds the statistics that the tools give of one quantity.
type figures struct{ sum, mean, median, deviation float64 }

func (m *benchmarkRun) figures(of func(logged) float64) (f figures) {
	values := column(m.requests, of)
	for _, v := range values {
		f.sum += v
	}
	f.mean = f.sum / float64(len(values))
	f.median = fit.Median(values)
	for _, v := range values {
		f.deviation += (v - f.mean) * (v - f.mean) / float64(len(values))
	}
	f.deviation = math.Sqrt(f.deviation)
	return f
}

func inputOf(q logged) float64  { return float64(q.input) }
func outputOf(q logged) float64 { return float64(q.output) }
func cachedOf(q logged) float64 { return float64(q.cached) }
func ttftOf(q logged) float64   { return q.ttftMs }
func e2eOf(q logged) float64    { return q.e2eMs }

// reported returns the cached tokens of a request, or nil if the server does not report them.
func (m *benchmarkRun) reported(q logged) any {
	if !m.reportsCached {
		return nil
	}
	return q.cached
}

func (m *benchmarkRun) table(timeColumn string) string {
	var rows strings.Builder
	for _, q := range m.requests {
		cached := ""
		if m.reportsCached {
			cached = fmt.Sprint(q.cached)
		}
		fmt.Fprintf(&rows, "%.3f,%d,%d,%s,%.3f,%.3f\n", q.atMs, q.input, q.output, cached, q.ttftMs, q.e2eMs)
	}
	return timeColumn + ",input_tokens,output_tokens,cached_tokens,ttft_ms,e2e_ms\n" + strings.Repeat(rows.String(), m.copies)
}

// writeRun writes the folder of a run, with the measured times in its log.
func writeRun(t *testing.T, m *benchmarkRun) string {
	dir := filepath.Join(t.TempDir(), "run")
	log, err := formats.Open([]string{file(t, "log.csv", "timestamp_ms,input_tokens,output_tokens,e2e_ms\n0,10,10,100\n")}, formats.Options{})
	if err == nil {
		err = (&measurement.Source{Trace: log}).WriteRun(dir, rundir.Tool{})
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, rundir.RequestsFile), []byte(m.table("arrival_ms")), 0o666)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func (m *benchmarkRun) lines(t *testing.T, objects ...object) string {
	var text []byte
	for _, o := range objects {
		line, err := json.Marshal(o)
		if err != nil {
			t.Fatal(err)
		}
		text = append(append(text, line...), '\n')
	}
	return file(t, "result.jsonl", strings.Repeat(string(text), m.copies))
}

// serving returns the fields that the benchmarks of vLLM and SGLang have in common.
func (m *benchmarkRun) serving() object {
	tpot := m.figures(logged.tpotMs)
	o := object{
		"request_rate": "inf", "completed": len(m.requests), "total_input_tokens": m.figures(inputOf).sum, "total_output_tokens": m.figures(outputOf).sum,
		"median_ttft_ms": m.figures(ttftOf).median, "median_tpot_ms": tpot.median, "mean_tpot_ms": tpot.mean, "mean_itl_ms": tpot.mean,
	}
	if m.rate > 0 {
		o["request_rate"] = m.rate
	} else {
		o["max_concurrency"] = m.clients
	}
	return o
}

func (m *benchmarkRun) vllm() object {
	o := m.serving()
	o["mean_itl_ms"] = m.chunk * m.figures(logged.tpotMs).mean
	o["random_prefix_len"] = m.prefix
	if m.accepted > 0 {
		o["spec_decode_acceptance_length"] = m.accepted
	}
	return o
}

func (m *benchmarkRun) sglang() object {
	o := m.serving()
	if m.chunk > 1 { // its server always says so
		o["accept_length"] = m.chunk
	}
	if m.prefix > 0 {
		o["dataset_name"], o["gsp_num_groups"], o["gsp_system_prompt_len"] = "generated-shared-prefix", 1, m.prefix
	}
	if m.reportsCached {
		o["cache_report"] = object{"total_prompt_tokens": m.figures(inputOf).sum, "total_cached_tokens": m.figures(cachedOf).sum}
	}
	return o
}

func (m *benchmarkRun) detailed(o object, starts bool) object {
	o["input_lens"], o["output_lens"] = column(m.requests, inputOf), column(m.requests, outputOf)
	o["ttfts"] = column(m.requests, func(q logged) float64 { return q.ttftMs / 1000 })
	o["itls"] = column(m.requests, func(q logged) []float64 { return []float64{(q.e2eMs - q.ttftMs) / 1000} })
	if starts {
		o["start_times"] = column(m.requests, func(q logged) float64 { return 5000 + q.atMs/1000 })
	} else if m.reportsCached {
		o["cached_tokens"] = column(m.requests, cachedOf)
	}
	return o
}

func (m *benchmarkRun) guideLLM(kept int) object {
	of := func(value func(logged) float64) object {
		f := m.figures(value)
		return object{"successful": object{"mean": f.mean, "median": f.median, "std_dev": f.deviation}}
	}
	strategy := object{"type_": "poisson", "rate": m.rate}
	if m.rate == 0 {
		strategy = object{"type_": "concurrent", "streams": m.clients}
	}
	const epochS = 1.7e9
	requests := column(m.requests[len(m.requests)-kept:], func(q logged) object {
		return object{"prompt_tokens": q.input, "output_tokens": q.output, "cached_tokens": m.reported(q),
			"request_start_time": epochS + q.atMs/1000, "request_end_time": epochS + (q.atMs+q.e2eMs)/1000, "time_to_first_token_ms": q.ttftMs}
	})
	return object{
		"config": object{"spec": object{"data": []object{{"prefix_buckets": []object{{"prefix_count": 1, "prefix_tokens": m.prefix}}}}}},
		"benchmarks": []object{{"config": object{"strategy": strategy}, "requests": object{"successful": requests}, "metrics": object{
			"request_totals": object{"successful": len(m.requests)}, "prompt_token_count": of(inputOf), "output_token_count": of(outputOf),
			"time_to_first_token_ms": of(ttftOf), "inter_token_latency_ms": of(logged.tpotMs),
			"iter_tokens_per_iteration": of(func(logged) float64 { return m.chunk }),
		}}},
	}
}

func (m *benchmarkRun) aiperf() object {
	of := func(value func(logged) float64) object {
		f := m.figures(value)
		return object{"avg": f.mean, "p50": f.median, "std": f.deviation}
	}
	phase := object{"type": "poisson", "rate": m.rate}
	if m.rate == 0 {
		phase = object{"type": "concurrency", "concurrency": m.clients}
	}
	o := object{
		"aiperf_version": "0.13.0", "request_count": object{"avg": len(m.requests)}, "input_sequence_length": of(inputOf), "output_sequence_length": of(outputOf),
		"time_to_first_token": of(ttftOf), "inter_token_latency": of(logged.tpotMs), "request_latency": of(e2eOf),
		"inter_chunk_latency": of(func(q logged) float64 { return m.chunk * q.tpotMs() }),
		"input_config":        object{"phases": []object{phase}, "datasets": []object{{"prefix_prompts": object{"shared_system_length": m.prefix}}}},
	}
	if m.reportsCached {
		o["usage_prompt_cache_read_tokens"] = of(cachedOf)
	}
	if m.accepted > 0 {
		o["spec_decode_acceptance_length"] = object{"avg": m.accepted}
	}
	return o
}

func (m *benchmarkRun) aiperfRecords() []object {
	ns := func(ms float64) int64 { return 1.7e18 + int64(ms*1e6) }
	return column(m.requests, func(q logged) object {
		metrics := object{
			"input_sequence_length": object{"value": q.input}, "output_sequence_length": object{"value": q.output},
			"time_to_first_token": object{"value": q.ttftMs, "unit": "ms"},
			"inter_chunk_latency": object{"value": slices.Repeat([]int{1}, int(math.Round(float64(q.output-1)/m.chunk)))},
		}
		if m.reportsCached {
			metrics["usage_prompt_cache_read_tokens"] = object{"value": q.cached}
		}
		if m.accepted > 0 {
			metrics["spec_decode_acceptance_length"] = object{"value": m.accepted}
		}
		return object{"metadata": object{"request_start_ns": ns(q.atMs), "request_end_ns": ns(q.atMs + q.e2eMs), "benchmark_phase": "profiling"}, "metrics": metrics}
	})
}
