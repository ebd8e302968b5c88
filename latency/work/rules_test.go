package work

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/precision"
)

func messagesOf(ops []Op) (list []string) {
	for _, o := range ops {
		list = append(list, fmt.Sprintf("%s %.0f", o.Name, o.Message))
	}
	return list
}

func TestAttentionReadsOnlyItsWindow(t *testing.T) {
	// Three tokens after five attend to 6 + 7 + 8 keys, or to 4 each of the last 6. A key and its value have 32 bytes.
	for window, want := range map[int][]float64{0: {42, 8, 42 * 4 * 4 * 8, 2 * 8 * 32}, 4: {24, 4, 24 * 4 * 4 * 8, 2 * 6 * 32}} {
		o := AttentionOp(ContextAttention, precision.BF16, Shape{Seqs: 2, New: 3, Before: 5, Heads: 4, KVHeads: 1, HeadDim: 8, Window: window})
		expect.Same(t, window, []float64{o.Shape.Pairs, o.Shape.Deepest, o.FLOPs, o.Cache}, want)
	}

	for heads, want := range map[int]string{2: "d128-mha", 64: "d128", 66: "d128-wide"} {
		o := Op{Class: DecodeAttention, Shape: Shape{Heads: heads, KVHeads: 2, HeadDim: 128}}
		expect.Same(t, heads, o.Family(), want)
	}

	expect.Same(t, "rereads", fmt.Sprintf("%.1f", []float64{rereadFactor(1), rereadFactor(4), rereadFactor(8)}), "[1.0 1.7 3.0]")
}

func TestADividedContextExchangesQueriesAndOutputs(t *testing.T) {
	l := Tensor(8)
	l.DCP = 4
	d := catalogueDeployment(t, "deepseek-v3.2", l)
	d.Indexer.DividesQueries = true

	// The 16 heads of a GPU have queries of 576 numbers and outputs of 512. The indexer selects 2,048 tokens.
	const query, output, candidates = 16 * 576 * 2, 16 * 512 * 2, 2048 * 8
	merge := Op{Name: "merge-outputs", Message: 2 * (output + 16*4) * 3}
	for tokens, want := range map[int64][]Op{
		1023: {{Name: "gather-context", Message: 2000 * 1152}, {Name: "gather-candidates", Message: 1025 * candidates * 4}, {Name: "gather-queries", Message: 2 * query * 4}, merge},
		1024: {
			{Name: "divide-queries", Message: 896 * query}, {Name: "return-outputs", Message: 896 * output},
			{Name: "gather-context", Message: 2000 * 1152}, {Name: "gather-candidates", Message: 2 * candidates * 4}, {Name: "gather-queries", Message: 2 * query * 4}, merge,
		},
	} {
		p := decodePass(2, 10)
		p.AddPrefill(tokens, 2000)
		s := Of(&p, 1)
		expect.Same(t, tokens, messagesOf(d.AttentionMessages(&s, nil))[:len(want)], messagesOf(want))
	}

	plain := catalogueDeployment(t, "llama-3.1-8b", Tensor(8))
	expect.Same(t, "divides", []bool{d.DividesTokens(), plain.DividesTokens()}, []bool{true, false})
	expect.Same(t, "four heads of 128", fmt.Sprint(plain.headBytes(&plain.Model.Layers[0].Attention)), "1024 1024")
}

func TestSumsStandForOneChunkAndForDrafts(t *testing.T) {
	s := Sums{
		PrefillSeqs:   2,
		PrefillNew:    1024,
		PrefillBefore: 3072,
		PrefillPairs:  800,
		DecodeSeqs:    2,
		DecodeNew:     6,
		DecodeContext: 10,
	}
	expect.Same(t, "index pairs", []float64{s.IndexPairs(4, 2047), s.IndexPairs(4, 2048)}, []float64{230, 830})
	expect.Same(t, "short prompts", fmt.Sprint(s.Chunk()), "40 0")

	p := prefillPass(4, 7)
	s = Of(&p, 1)
	expect.Same(t, "one chunk", fmt.Sprint(s.Chunk()), "4 7")
	expect.Same(t, "no chunk", fmt.Sprint(new(Sums).Chunk()), "0 0")

	s.Grow(&latency.Pass{DecodeContext: 10, WindowDecodes: 6, DecodeLongest: 8}, 2)
	expect.Same(t, "half a pass", []float64{s.DecodeContext, s.windowDecodes, s.DecodeLongest}, []float64{5, 3, 8})
}

func TestATokenIsSentToTheGPUsOfItsExperts(t *testing.T) {
	// Two of eight experts miss a quarter of them in 30 of 56 cases, and a half in 12.
	for _, c := range []struct {
		method    Exchange
		domain    int
		near, far float64
	}{
		{LowLatency, 0, 1.5, 0},
		{LowLatency, 2, 0.5, 1},
		{HighThroughput, 8, 3 * 26.0 / 56, 0},
		{HighThroughput, 2, 2 * 26.0 / 56, 44.0 / 56},
	} {
		dispatch, combine := Route{Method: c.method, GPUs: 4, Domain: c.domain, Experts: 8, TopK: 2}.Ops(128, precision.FP8Block)
		expect.Near(t, c, dispatch.Message, 132*c.near)
		expect.Near(t, c, combine.Remote, 256*c.far)
	}

	for format, want := range map[precision.Format]float64{
		precision.FP8Block: 256,
		precision.BF16:     256,
		precision.FP8:      132,
	} {
		dispatch, _ := Route{Method: OneSided, GPUs: 2, Experts: 2, TopK: 2}.Ops(128, format)
		expect.Same(t, format.Name, dispatch.Message, want)
	}

	d := catalogueDeployment(t, "deepseek-v3", Layout{TP: 2, DP: 4, PP: 1, ExpertTP: 1, ExpertEP: 8})
	d.Exchange = DeepEP
	combine := d.ExchangeOps(10, false, nil)[1]
	expect.Same(t, "five tokens to seven other GPUs", fmt.Sprint(combine.Times, combine.Message), fmt.Sprint(58, 5*7*7168*2))
	expect.Same(t, "with prompts", d.ExchangeOps(10, true, nil)[0].Method, HighThroughput)
	expect.Same(t, "by name", fmt.Sprint(FindExchange(LowLatency.String())), fmt.Sprint(LowLatency, true))
}

func TestADraftModelHasTheTargetsFullAttention(t *testing.T) {
	for method, want := range map[string]string{"mtp": "1 0 128 0", "eagle": "1 0 0 11520", "dflash": "5 0 0 11520"} {
		l := catalogueDeployment(t, "gpt-oss-120b", Sole()).Drafter(latency.Draft{Method: method, Tokens: 1}).Model.Layers[0]
		expect.Same(t, method, fmt.Sprint(l.Count, l.Attention.Window, l.FFN.Experts, l.FFN.Width), want)
	}

	d := catalogueDeployment(t, "deepseek-v3", Tensor(8))
	expect.Same(t, "experts after dense layers", d.Drafter(latency.Draft{Method: "mtp", Tokens: 1}).Model.MoE(), true)
	expect.Same(t, "none", d.Drafter(latency.Draft{Method: "ngram", Tokens: 1}) == nil && d.Drafter(latency.Draft{Method: "mtp"}) == nil, true)
}

func TestALayoutCountsAndNamesItsGPUs(t *testing.T) {
	l := Layout{TP: 2, DP: 3, PP: 5, ExpertEP: 6, DCP: 1}
	expect.Same(t, "layout", fmt.Sprint(l, l.GPUs(), l.RankGPUs()), "TP2 DP3 PP5 EP6 30 10")

	expect.Same(t, "units", []precision.Unit{
		new(GEMMOp(precision.FP8, 1, 1, 1)).Unit(), (&Op{Class: IndexScore, Format: precision.FP8}).Unit(), (&Op{Class: DecodeAttention, Format: precision.FP8}).Unit(),
	}, []precision.Unit{precision.FP8Unit, precision.FP8Unit, precision.BF16Unit})

	expect.Same(t, "messages", []bool{AllReduce.Communicates(), GEMM.Communicates()}, []bool{true, false})

	o := ExpertOp(precision.BF16, Shape{
		Tokens:   10,
		TopK:     4,
		Parts:    2,
		Hidden:   64,
		Width:    256,
		GPUs:     2,
		Experts:  8,
		Distinct: 1,
	})
	expect.Same(t, "FLOPs of 20 assignments", o.FLOPs, 20*2*3*64*128)
}

func TestSharesOfExpertsMustFitTheModel(t *testing.T) {
	x := Mixture{Layers: 3, Experts: 3, TopK: 2}
	for want, rows := range map[string][][]float64{
		"":                       {{0, 1, 1}},
		"1 layer*but has 2":      {{1}, {1}},
		"[0][1] must*but is -1":  {{1, -1, 1}},
		"3 experts, but lists 2": {{1, 1}},
		"above 0, but has 1":     {{0, 0, 1}},
	} {
		_, err := x.phaseProbabilities("decode", rows, nil)
		expect.Says(t, rows, err, want)
	}

	even := slices.Repeat([][]float64{{1, 1, 1}}, 3)
	expect.Same(t, "round robin", x.Arrange(&latency.Experts{Placement: "round_robin"}, 2, &latency.RoutingProfile{Prefill: even, Decode: even})[0].Ranks, "[[0 2] [1]]")
}
