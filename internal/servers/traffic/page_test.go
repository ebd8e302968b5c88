package traffic

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// Of the 14 requests that have had a first token, 10 have finished, 1 runs, and 3 were given up. The 2 that wait are new.
const vllmPage = `# TYPE vllm:num_requests_running gauge
vllm:num_requests_running{model_name="chat"} 1.0
vllm:num_requests_waiting{model_name="chat"} 2.0
vllm:num_preemptions_total{model_name="chat"} 0.0
vllm:request_prompt_tokens_count{model_name="chat"} 10.0
vllm:request_prompt_tokens_sum{model_name="chat"} 1000.0
vllm:request_generation_tokens_sum{model_name="chat"} 200.0
vllm:request_success_total{finished_reason="abort",model_name="chat"} 1.0
vllm:request_success_total{finished_reason="stop",model_name="chat"} 9.0
vllm:time_to_first_token_seconds_count{model_name="chat"} 14.0
vllm:time_to_first_token_seconds_sum{model_name="chat"} 7.0
vllm:prompt_tokens_total{model_name="chat"} 1400.0
vllm:generation_tokens_total{model_name="chat"} 264.0
vllm:inter_token_latency_seconds_sum{model_name="chat"} 5.0
vllm:prefix_cache_queries_total{model_name="chat"} 1400.0
vllm:prefix_cache_hits_total{model_name="chat"} 350.0
`

const vllmTotals = `{"engine":"vllm","requests":10,"input_tokens":100,"output_tokens":20,"ttft_ms":500,"tpot_ms":20,` +
	`"prefix_hit_rate":0.25,"preemptions":0,"aborted":4,"running":1,"waiting":2}`

func TestAPageGivesItsMeans(t *testing.T) {
	repeated := strings.Replace(vllmPage, `queries_total{model_name="chat"} 1400`, `queries_total{model_name="chat"} 9000`, 1)
	const sglangPage = `sglang:num_requests_total 10
sglang:prompt_tokens_total 1000
sglang:generation_tokens_total 200
sglang:cached_tokens_total 250
sglang:time_to_first_token_seconds_count 14
sglang:time_to_first_token_seconds_sum 7
sglang:inter_token_latency_seconds_count 250
sglang:inter_token_latency_seconds_sum 5
sglang:num_retracted_requests_total 0
sglang:num_aborted_requests_total 4
sglang:num_running_reqs{tp_rank="0"} 1
sglang:num_running_reqs{tp_rank="1"} 1
sglang:num_queue_reqs 2`

	for name, c := range map[string]struct{ page, want string }{
		"vLLM":              {page: vllmPage, want: vllmTotals},
		"SGLang":            {page: sglangPage, want: strings.Replace(vllmTotals, "vllm", "sglang", 1)},
		"spaces at the end": {page: strings.ReplaceAll(vllmPage, "\n", " \r\n"), want: vllmTotals},
		"indented":          {page: "    " + strings.ReplaceAll(vllmPage, "\n", "\n    "), want: vllmTotals},
		"in a code fence":   {page: "```text\n$ curl -s localhost:8000/metrics\n" + vllmPage + "```\n", want: vllmTotals},
		"after a sentence":  {page: "Hi, here is our page\n\n" + vllmPage, want: vllmTotals},
		"after headers":     {page: "HTTP/1.1 200 OK\r\nserver: uvicorn\r\n\r\n" + vllmPage, want: vllmTotals},
		"an older SGLang": {
			page: strings.Replace(sglangPage, "num_requests_total", "e2e_request_latency_seconds_count", 1),
			want: strings.Replace(vllmTotals, "vllm", "sglang", 1),
		},
		// 3.8 s in 50 verifications gave the 190 later tokens of the finished requests.
		"drafts, and no counter of all tokens": {
			page: strings.NewReplacer(`generation_tokens_total{model_name="chat"} 264`, `inter_token_latency_seconds_count{model_name="chat"} 50`,
				`latency_seconds_sum{model_name="chat"} 5.0`, `latency_seconds_sum{model_name="chat"} 3.8`).Replace(vllmPage),
			want: vllmTotals,
		},
		"repeated lookups":  {page: repeated, want: strings.Replace(vllmTotals, "0.25", "null", 1)},
		"the exact counter": {page: repeated + "vllm:prompt_tokens_cached_total 700", want: strings.Replace(vllmTotals, "0.25", "0.5", 1)},
	} {
		path := filepath.Join(t.TempDir(), "page")
		expect.NoError(t, os.WriteFile(path, []byte(c.page), 0o600))

		totals, err := ReadTotals(path, Selection{})

		expect.NoError(t, err)
		got, _ := json.Marshal(totals)
		expect.Equal(t, name, string(got), c.want)
		expect.Equal(t, name+" is a page", IsSavedPage(path), true)
	}
}

func TestAMeasurementThatQuotesAPageIsNoPage(t *testing.T) {
	for name, text := range map[string]string{
		"a benchmark": "== Serving Benchmark Result ==\nSuccessful requests: 10\n" + vllmPage,
		"a table":     "timestamp,input_tokens,prompt\n0,9,\"Explain:\nvllm:num_requests_running 3\n\"\n",
	} {
		path := filepath.Join(t.TempDir(), "file")
		expect.NoError(t, os.WriteFile(path, []byte(text), 0o600))

		expect.Equal(t, name, IsMetrics(path), false)
	}
}

func TestUnstreamedRequestsOfSGLangHaveNoTTFT(t *testing.T) {
	// Each series has 10 requests.
	for name, c := range map[string]struct {
		secondsByLabel map[string]int
		wantMs         float64
	}{
		"no label":        {secondsByLabel: map[string]int{"": 2}, wantMs: 200},
		"both kinds":      {secondsByLabel: map[string]int{"true": 2, "false": 9}, wantMs: 200},
		"only unstreamed": {secondsByLabel: map[string]int{"false": 9}},
	} {
		page, series := "", sglangPod("", "0 20", "0 0")
		for label, seconds := range c.secondsByLabel {
			for suffix, value := range map[string]int{"sum": seconds, "count": 10} {
				page += fmt.Sprintf("sglang:time_to_first_token_seconds_%s{is_streaming=%q} %d\n", suffix, label, value)
				series += fmt.Sprintf("sglang:time_to_first_token_seconds_%s,pod=a,is_streaming=%s 0 %d\n", suffix, label, value)
			}
		}

		totals, err := totalsOfPage(strings.NewReader(page), Selection{})

		expect.NoError(t, err)
		expect.Near(t, name+", on a page", *cmp.Or(totals.TTFTMs, new(0.0)), c.wantMs)
		expect.Near(t, name+", over time", mustObserve(t, 15, series).ttftMs, c.wantMs)
	}
}

func TestBadPagesAreRefused(t *testing.T) {
	for page, want := range map[string]string{
		vllmPage + vllmPage: "several pages",
		vllmPage + strings.ReplaceAll(vllmPage, "chat", "code"): "several models*--match",
		strings.Replace(vllmPage, "1000.0", "-1", 1):            "must be a count",
	} {
		_, err := totalsOfPage(strings.NewReader(page), Selection{})
		expect.Says(t, want, err, want)
	}
}

func FuzzTotals(f *testing.F) {
	f.Add(vllmPage)
	f.Fuzz(func(t *testing.T, page string) {
		if totals, err := totalsOfPage(strings.NewReader(page), Selection{}); err == nil && totals.Requests < 0 {
			t.Errorf("%+v", totals)
		}
	})
}
