package accuracy

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/latency/roofline"
)

const header = "id,group,source,trust,hardware,model,engine,mode,arrival,isl,osl,concurrency,batch_size,extra,metric,stat,value,unit\n"

// Rows that differ only in their measurement form one case.
func TestRowsOfOneRunAreJoined(t *testing.T) {
	cases, err := Read("m.csv", strings.NewReader(header+
		"1,g,s,A,h100_sxm,Llama-3.1-8B,vllm,agg,closed-loop,1000,100,4,,a=b;c=2,ttft,mean,30,ms\n"+
		"2,g,s,A,h100_sxm,Llama-3.1-8B,vllm,agg,closed-loop,1000,100,8,,,tpot,mean,9,ms\n"+
		"3,g,s,A,h100_sxm,Llama-3.1-8B,vllm,agg,closed-loop,1000,100,4,,a=b;c=2,tpot,mean,8,ms\n"))
	if err != nil || len(cases) != 2 {
		t.Fatal(cases, err)
	}

	c := cases[0]
	if len(c.Values) != 2 || c.Values[1].Name() != "tpot mean" || c.Values[1].Value != 8 || c.Extra["c"] != "2" || c.Line != 2 || !c.isClosedLoop() || c.hasRateStages() {
		t.Errorf("%+v", c)
	}
}

func TestMalformedRowsAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"":                    "m.csv: the file holds no table",
		"source,model\nx,y\n": "m.csv has no column hardware",
		header + "1,g,s,A,h100_sxm,m,vllm,agg,closed-loop,many,1,1,,,ttft,mean,1,ms\n": `m.csv:2: isl must be a finite number, but is "many"`,
		header + "1,g\n": "2 cells, but the header has 18",
	} {
		if _, err := Read("m.csv", strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// The bundled data is redistributable, has trust A or B, and stays under 1 MiB.
func TestBundledMeasurementsAreUsable(t *testing.T) {
	cases, err := Bundled()
	if err != nil {
		t.Fatal(err)
	}

	values := 0
	for _, c := range cases {
		values += len(c.Values)
		if (c.Trust != "A" && c.Trust != "B") || strings.HasPrefix(c.Source, "blis-sim") || c.Source == "nvidia-nim-docs" {
			t.Errorf("line %d: source %s, trust %s", c.Line, c.Source, c.Trust)
		}
	}

	if values < 4500 || len(bundledTable) > 1<<20 {
		t.Errorf("%d figures in %d bytes", values, len(bundledTable))
	}
}

// casesOf returns the bundled cases of a source.
func casesOf(t testing.TB, source string) []*Case {
	t.Helper()
	all, err := Bundled()
	if err != nil {
		t.Fatal(err)
	}

	var cases []*Case
	for _, c := range all {
		if c.Source == source {
			cases = append(cases, c)
		}
	}
	return cases
}

// metricTotals returns the group of a metric in a report.
func metricTotals(t testing.TB, r *Report, metric string, experts bool) *Group {
	t.Helper()
	for i := range r.Totals {
		if g := &r.Totals[i]; g.Metric == metric && g.Experts == experts {
			return g
		}
	}

	t.Fatalf("no figures of %s", metric)
	return nil
}

// The reference block counts come from the logs of real servers.
func TestBlocksOfDenseModelsAreWithinTwoPercent(t *testing.T) {
	outcomes, err := Predict(context.Background(), casesOf(t, "blis-kv-blocks"), Options{})
	if err != nil {
		t.Fatal(err)
	}

	if e := metricTotals(t, Summarize(outcomes), "kv_blocks value", false).Errors; e.Count != 8 || e.P90 > 2 {
		t.Errorf("%+v", e)
	}
}

// This checks the cheap lines of errors.md. accuracy/internal/page checks them all.
func TestThePageOfErrorsIsUpToDate(t *testing.T) {
	page, err := os.ReadFile("errors.md")
	if err != nil {
		t.Fatal(err)
	}

	outcomes, err := Predict(context.Background(), append(casesOf(t, "blis-kv-blocks"), casesOf(t, "trtllm-performance-v0.6")...), Options{Calibrated: true})
	if err != nil {
		t.Fatal(err)
	}

	for _, g := range Summarize(outcomes).Totals {
		e := &g.Errors
		kind := map[bool]string{true: "experts", false: "dense"}[g.Experts]
		line := fmt.Sprintf("| %s | %s | %s | %s | %d | ", g.Metric, g.Source, kind, g.Trust, e.Count)
		_, rest, _ := bytes.Cut(page, []byte(line))

		// The page rests on rounded ratios, so its last digit may differ.
		var mean float64
		if _, err := fmt.Sscan(string(rest), &mean); err != nil || math.Abs(mean-e.MAPE) > 0.11 { // the page rests on rounded ratios
			t.Errorf("no line %s%.1f: make accuracy", line, e.MAPE)
		}
	}
}

// Sweeps supply missing settings and exclude runs whose rows are misleading.
func TestSweepsCompleteTheirRows(t *testing.T) {
	const head = "source,hardware,model,engine,engine_version,mode,arrival,weight_dtype,tp,attn_dp,moe_ep,isl,osl,concurrency,extra,measured_on,metric,stat,value,unit\n"
	read := func(row string) *Case {
		t.Helper()
		cases, err := Read("m.csv", strings.NewReader(head+row+",ttft,mean,100,ms\n"))
		if err != nil {
			t.Fatal(err)
		}
		return cases[0]
	}

	c := read("aic-silicon-sample,b200_sxm,MiniMaxAI/MiniMax-M2.5,vllm,0.19.0,agg,closed-loop,fp8,2,2,4,1024,1024,64,origin=db-dump,2026-04-08")
	if c.TP != 2 || c.DP != 1 || c.ExpertEP != 2 || c.GPUs != 2 || c.MaxTokens != 2048 || c.Cache != "fp8" || c.Spread != sweepSpread || c.Doubt != "" {
		t.Errorf("%+v", c)
	}

	if c := read("aic-silicon-sample,h200_sxm,meta-llama/Llama-3.1-70B,vllm,,agg,closed-loop,fp8,2,1,1,1024,1024,64,origin=2026-04-06.csv,2025-10-29"); c.presetName() != "vllm" || c.MaxSeqs != 64 {
		t.Errorf("%s, %+v", c.presetName(), c)
	}

	const deepSeek = "aic-silicon-sample,b200_sxm,deepseek-ai/DeepSeek-R1,"
	for row, want := range map[string]string{
		deepSeek + "trtllm,1.2.0rc6.post3,agg,closed-loop,fp8,8,1,1,1024,1024,4,origin=2026-03-25.csv,2026-02-05":  "speculative decoding",
		deepSeek + "trtllm,1.1.0rc2.post2,agg,closed-loop,fp8,8,1,8,1024,1024,4,origin=2026-04-06.csv,2026-01-14":  "speculative decoding",
		deepSeek + "trtllm,1.1.0rc2.post2,agg,closed-loop,fp8,8,1,8,1024,1024,4,origin=2026-04-06.csv,2025-12-15":  "",
		deepSeek + "sglang,0.5.9,agg,closed-loop,nvfp4,8,1,8,1024,1024,4,origin=2026-03-25.csv,2026-03-25":         delayedStreaming,
		"elsewhere,b200_sxm,deepseek-ai/DeepSeek-R1,trtllm,1.2.0rc6.post3,agg,closed-loop,fp8,8,1,1,1024,1024,4,,": "",
	} {
		outcomes, err := Predict(context.Background(), []*Case{read(row)}, Options{})
		if err != nil || !strings.HasPrefix(outcomes[0].LeftOut, want) || want == "" && outcomes[0].LeftOut != "" {
			t.Errorf("%s: %q, %v, want %q", row, outcomes[0].LeftOut, err, want)
		}
	}
}

// Groups separate dense from MoE models, and trust levels from each other.
func TestGroupsAreNeverMixed(t *testing.T) {
	v := Value{Metric: "tpot", Stat: "mean", Value: 10}
	a, b := &Case{Source: "s", Trust: "A"}, &Case{Source: "s", Trust: "B"}

	r := Summarize([]Outcome{
		{Case: a, Value: v, Predicted: 11},
		{Case: a, Value: v, Predicted: 8},
		{Case: b, Value: v, Predicted: 10},
		{Case: a, Value: v, Predicted: 15, Experts: true},
		{Case: a, Value: v, LeftOut: "too odd"},
		{Case: b, Value: v, LeftOut: "too odd"},
	})

	if len(r.Totals) != 3 || len(r.LeftOut) != 1 || r.LeftOut[0].Figures != 2 {
		t.Fatalf("%+v", r)
	}

	// The dense runs of trust A are off by +10 % and -20 %.
	if e := r.Totals[0].Errors; e.Count != 2 || math.Abs(e.MAPE-15) > 1e-9 || math.Abs(e.Bias+5) > 1e-9 {
		t.Errorf("%+v", e)
	}
	if w := r.Totals[0].Worst; len(w) != 2 || math.Abs(w[0].Error+20) > 1e-9 {
		t.Errorf("worst %+v", w)
	}
}

// Unsupported cases are skipped with a reason.
func TestUnsupportedCasesAreSkipped(t *testing.T) {
	known := Case{
		Trust:       "A",
		Hardware:    "h100_sxm",
		Model:       "Llama-3.1-8B",
		Engine:      "vllm",
		Mode:        "agg",
		Arrival:     "closed-loop",
		Input:       10,
		Output:      10,
		Concurrency: 1,
	}

	for _, c := range []struct {
		change func(*Case)
		want   string
	}{
		{func(c *Case) { c.Trust = "C" }, "trust C"},
		{func(c *Case) { c.Hardware = "tpu_v9" }, "hardware tpu_v9: not in the catalogue"},
		{func(c *Case) { c.Model = "GPT-J 6B" }, "model GPT-J 6B: not in the catalogue"},
		{func(c *Case) { c.Mode = "disagg" }, "needs prefill_tp_size"},
		{func(c *Case) { c.Arrival = "bursts" }, "mode agg, arrival bursts: not simulated"},
		{func(c *Case) { c.Concurrency = 1 << 30 }, "the load must have 1 to"},
		{func(c *Case) { c.Output = 0 }, "the lengths of prompts and outputs must"},
		{func(c *Case) { c.Extra = map[string]string{"engine.speed": "2"} }, "engine.speed"},
		{func(c *Case) { c.TP = 3 }, "32 attention heads of llama-3.1-8b, but is 3"},
		{func(c *Case) { c.Engine = "lightllm" }, `engine "lightllm"`},
	} {
		odd := known
		odd.Values = []Value{{Metric: "tpot", Stat: "mean", Value: 1, Unit: "ms"}}
		c.change(&odd)

		outcomes, err := Predict(context.Background(), []*Case{&odd}, Options{})
		if err != nil || len(outcomes) != 1 || !strings.Contains(outcomes[0].LeftOut, c.want) {
			t.Errorf("%+v, %v, want %s", outcomes, err, c.want)
		}
	}
}

// The held-out TPOT error, pooled over all engines, meets its target.
func TestHeldOutErrorsReachTheirTargets(t *testing.T) {
	for _, c := range []struct {
		experts bool
		mean    float64
	}{{false, 9}, {true, 15}} {
		sum, runs := 0.0, 0
		for _, row := range roofline.Calibrations() {
			if row.Engine != "vllm-0.12" && row.Experts == c.experts {
				sum, runs = sum+float64(row.Runs)*row.MAPE, runs+row.Runs
			}
		}

		if mean := sum / float64(runs); runs < 600 || mean > c.mean {
			t.Errorf("experts %v: mean error %.1f %% on %d runs, want %v", c.experts, mean, runs, c.mean)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(header + "1,g,s,A,h100_sxm,m,vllm,agg,closed-loop,10,1,1,,a=b,ttft,mean,1,ms\n"))

	f.Fuzz(func(t *testing.T, text []byte) {
		cases, err := Read("m.csv", bytes.NewReader(text))
		if err != nil {
			return
		}

		for _, c := range cases {
			if len(c.Values) == 0 {
				t.Errorf("line %d has no figure", c.Line)
			}
			c.Settings()
		}
	})
}

func FuzzReadRequests(f *testing.F) {
	f.Add([]byte(`{"output_toks":3,"queued_ts":1,"first_token_ts":2,"last_token_ts":3}` + "\n"))

	f.Fuzz(func(t *testing.T, text []byte) {
		path := t.TempDir() + "/requests.jsonl"
		if err := os.WriteFile(path, text, 0o666); err != nil {
			t.Fatal(err)
		}

		s, err := readRequests(path)
		if err != nil {
			return
		}

		for _, ms := range append(s.TTFT, s.E2E...) {
			if ms < 0 {
				t.Errorf("%v ms", ms)
			}
		}
	})
}
