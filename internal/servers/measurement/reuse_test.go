package measurement

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestWhatAResultStatesOfLessWorkIsRead(t *testing.T) {
	const aiperfLoad = `"phases":[{"concurrency":2}]`
	const guideLLMLoad = `"benchmarks":[{"config":{"strategy":{"type_":"synchronous"}},` + guideLLM + `}]`

	for _, c := range []struct {
		fields string
		reuse  prefixReuse
		drafts Drafts
	}{
		{summaryFields + `,"accept_length":null,"cache_report":{"total_prompt_tokens":5000,"total_cached_tokens":0}`, prefixReuse{}, Drafts{}},
		{summaryFields + `,"gsp_num_groups":4,"gsp_system_prompt_len":400,"cache_report":{"total_cached_tokens":2500}`, prefixReuse{cachedFraction: 0.5, numPrefixes: 4, prefixTokens: 400}, Drafts{}},
		{summaryFields + `,"gsp_system_prompt_len":400,"server_info":{"disable_radix_cache":true,"speculative_algorithm":"EAGLE"}`, prefixReuse{}, Drafts{Used: true}},
		{summaryFields + `,"dataset_name":"mooncake","accept_length":2.5`, prefixReuse{sharingDataSet: "the data set mooncake"}, Drafts{Used: true, AcceptanceLength: 2.5}},
		{summaryFields + `,"random-prefix-len":"300","spec_decode_acceptance_length":2,"spec_decode_per_position_acceptance_rates":[0.7,0.3]`, prefixReuse{prefixTokens: 300}, Drafts{Used: true, Tokens: 2, AcceptanceLength: 2}},
		{summaryFields + `,"mean_tpot_ms":20,"mean_itl_ms":50`, prefixReuse{}, Drafts{ChunkTokens: 2.5}},
		{aiperfRun + `,"usage_prompt_cache_read_tokens":{"avg":125},"input_config":{` + aiperfLoad + `}`, prefixReuse{cachedFraction: 0.25}, Drafts{}},
		{aiperfRun + `,"input_config":{"datasets":[{"prefix_prompts":{"pool_size":3,"length":200},"turns":{"mean":4}}]}`, prefixReuse{numPrefixes: 3, prefixTokens: 200, sharingDataSet: multiTurnDataSet}, Drafts{}},
		{aiperfRun + `,"input_config":{"input":{"prompt":{"prefix_prompt":{"pool_size":0,"length":200}}}}`, prefixReuse{}, Drafts{}},
		{guideLLMLoad + `,"args":{"data":["prompt_tokens=100,prefix_tokens=400,prefix_count=2"]}`, prefixReuse{numPrefixes: 2, prefixTokens: 400}, Drafts{}},
		{guideLLMLoad + `,"args":{"data":["{\"prefix_tokens\": 400, \"turns\": 1}"]}`, prefixReuse{prefixTokens: 400}, Drafts{}},
	} {
		r := resultOf(c.fields)

		if !reflect.DeepEqual(r.reuse, c.reuse) || r.drafts != c.drafts {
			t.Errorf("%s: %+v, %+v", c.fields, r.reuse, r.drafts)
		}
	}
}

func TestSharingOfUnknownExtentIsAskedFor(t *testing.T) {
	text := `{"max_concurrency":2,"dataset_name":"agentic-trace",` + summaryFields + `}`

	_, err := readLoadsFromText(t, text, Options{})
	expect.Says(t, "without a prefix", err, "--shared-prefix")

	loads, err := readLoadsFromText(t, text, Options{SharedPrefix: 100})
	expect.NoError(t, err)
	expect.Equal(t, "shares the user's prefix", loads[0].Shares, true)
}

func TestTimesAreUsedAsFarAsTheirClockAllows(t *testing.T) {
	for _, c := range []struct {
		stepMs, ttftMs, e2eMs int
		want                  string
	}{
		{stepMs: 1, ttftMs: 120, e2eMs: 2000, want: "TTFT TPOT E2E"},
		{stepMs: 10, ttftMs: 120, e2eMs: 2000, want: "TTFT TPOT E2E"},
		{stepMs: 100, ttftMs: 120, e2eMs: 4000, want: "TPOT E2E"},
		{stepMs: 100, ttftMs: 30, e2eMs: 1500, want: "refused"},
		{stepMs: 1000, ttftMs: 500, e2eMs: 30000, want: "E2E"},
		{stepMs: 1000, ttftMs: 500, e2eMs: 4000, want: "refused"},
		{stepMs: 1000, ttftMs: 100, e2eMs: 580, want: "refused"},
		{stepMs: 1000, ttftMs: 9000, e2eMs: 30000, want: "TTFT TPOT E2E"},
	} {
		text := "timestamp_ms,input_tokens,output_tokens,ttft_ms,latency_ms\n"
		for i := range 40 {
			// The times scatter, and are rounded down to a step of the clock.
			cut := func(ms int) int {
				return ms * (50 + 3*i + i*i%7) / 95 / c.stepMs * c.stepMs
			}
			text += fmt.Sprintf("%d,500,101,%d,%d\n", 700*i, cut(c.ttftMs), cut(c.e2eMs))
		}

		loads, err := readLoadsFromText(t, text, Options{})
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		m := loads[0].Medians
		for i, ms := range []float64{m.TTFTMs, m.TPOTMs, m.E2EMs} {
			if ms > 0 {
				got = append(got, []string{"TTFT", "TPOT", "E2E"}[i])
			}
		}
		if loads[0].Doubt.Impossible {
			got = []string{"refused"}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
