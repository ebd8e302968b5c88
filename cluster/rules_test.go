package cluster

import (
	"fmt"
	"math"
	"testing"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/kvcache"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/token"
)

func TestALinkCarriesOneTransferAtATimeInGBPerSecond(t *testing.T) {
	l := newLinkSet(Link{GBps: 2, PerRank: true}, 2)
	expect.Near(t, "1 GB", l.enqueue(1, 0, 1e9, 100), 600)
	expect.Near(t, "behind it", l.enqueue(1, 0, 1e9, 200), 1100)
	expect.Near(t, "another rank", l.enqueue(1, 1, 1e9, 200), 700)
	expect.Near(t, "another instance", l.enqueue(2, 0, 1e9, 200), 700)
	expect.Near(t, "nothing", l.enqueue(1, 0, 0, 200), 200)

	l.reschedule(1, func(ms float64) float64 { return ms + 1 })
	expect.Same(t, "free and busy", l.states, []linkState{{}, {}, {1101, 1000}, {701, 500}, {700, 500}})
	expect.Near(t, "the busiest", (&Pair{links: [2]linkSet{{}, l}}).LinkBusyMs(1), 1000)

	// After the latency, the prompt's 100 MB take 50 ms, and its missing 10 MB take 5.
	s := TransferSettings{GBps: new(2.0), LatencyMs: 7}
	expect.Near(t, "a prompt", s.Ms(100, 10, 1e6), 57)
	s.Mode = "missing"
	expect.Near(t, "what is missing", s.Ms(100, 10, 1e6), 12)
}

func TestTiersAreConvertedToMillisecondsAndBlocks(t *testing.T) {
	s := CacheSettings{L1Blocks: 9, L1GBps: 3, RemoteGBps: 4, RemoteLatencyUs: 2500, LoadPolicy: "cheaper"}

	tiers := Tiers(&s, &MetaStoreSettings{TTLSeconds: new(2.0)}, 16, 100)

	expect.Same(t, "wires", tiers.Wires, Wires{BlockBytes: 1600, HostGBps: 3, RemoteGBps: 4, RemoteLatMs: 2.5})
	expect.Same(t, "tiers", fmt.Sprint(tiers.HostBlocks, tiers.Remote, tiers.Cheaper, tiers.Visibility.TTLMs, tiers.Visibility.WithdrawMs), "9 true true 2000 +Inf")

	for want, list := range map[string][]CacheSettings{
		"false false": {{L1GBps: 1}, {L1Blocks: 1}, {Store: &StoreSettings{GiB: new(0.0)}}},
		"true true":   {{L1GBps: 1, L1Blocks: 1}, {L1GBps: 1, L1GiB: 1}, {L1GBps: 1, L1Ratio: 1}},
		"false true":  {{RemoteGBps: 1}, {Store: &StoreSettings{GiB: new(1.0)}}, {Store: &StoreSettings{GiBPerGPU: new(1.0)}}},
	} {
		for i := range list {
			expect.Same(t, i, fmt.Sprint(list[i].Host(), list[i].Tiered()), want)
		}
	}
}

func TestEachSettingIsValidUpToItsBounds(t *testing.T) {
	const tiny, huge = 1e-9, math.MaxFloat64
	inf := math.Inf(1)
	cache := func(change func(*CacheSettings)) error {
		s := CacheDefaults()
		change(&s)
		return s.Validate()
	}
	store := func(s StoreSettings) error { return cache(func(c *CacheSettings) { c.Store = &s }) }
	one := new(1.0)

	for _, c := range []struct {
		key       string
		set       func(v float64) error
		good, bad []float64
	}{
		{"l1_blocks", func(v float64) error { return cache(func(s *CacheSettings) { s.L1Blocks = int(v) }) }, []float64{0, math.MaxInt32}, []float64{-1, 1 << 31}},
		{"l1_gib", func(v float64) error { return cache(func(s *CacheSettings) { s.L1GiB = v }) }, []float64{0, huge}, []float64{-1, inf}},
		{"l1_ratio", func(v float64) error { return cache(func(s *CacheSettings) { s.L1Ratio = v }) }, []float64{0, huge}, []float64{-1, inf}},
		{"both set the size", func(v float64) error { return cache(func(s *CacheSettings) { s.L1Blocks, s.L1GiB = 1, v }) }, []float64{0}, []float64{1}},
		{"both set the size", func(v float64) error { return cache(func(s *CacheSettings) { s.L1GiB, s.L1Ratio = 1, v }) }, []float64{0}, []float64{1}},
		{"l1_gbps", func(v float64) error { return cache(func(s *CacheSettings) { s.L1GBps = setting.Rate(v) }) }, []float64{0, inf}, []float64{-1}},
		{"l1_store_gbps", func(v float64) error { return cache(func(s *CacheSettings) { s.L1StoreGBps = setting.Rate(v) }) }, []float64{0, tiny}, []float64{tiny / 2}},
		{"remote_gbps", func(v float64) error { return cache(func(s *CacheSettings) { s.RemoteGBps = setting.Rate(v) }) }, []float64{0}, []float64{-1}},
		{"remote_latency_us", func(v float64) error { return cache(func(s *CacheSettings) { s.RemoteLatencyUs = v }) }, []float64{0, huge}, []float64{-1, inf}},
		{"storage.gib", func(v float64) error { return store(StoreSettings{GiB: &v}) }, []float64{0, 1e12}, []float64{-1, 2e12}},
		{"gib_per_gpu", func(v float64) error { return store(StoreSettings{GiBPerGPU: &v}) }, []float64{0, 1e12}, []float64{-1, 2e12}},
		{"both set the size", func(v float64) error { return store(StoreSettings{GiB: one, GiBPerGPU: &v}) }, []float64{0}, []float64{1}},
		{"shared_by", func(v float64) error { return store(StoreSettings{GiB: one, SharedBy: new(int(v))}) }, []float64{1, 1e6}, []float64{0, 1e6 + 1}},
		{"gbps", func(v float64) error { return store(StoreSettings{GiB: one, GBps: new(setting.Rate(v))}) }, []float64{tiny}, []float64{0}},
		{"total_gbps", func(v float64) error { return store(StoreSettings{GiB: one, TotalGBps: new(setting.Rate(v))}) }, []float64{tiny}, []float64{0}},
		{"latency_ms", func(v float64) error { return store(StoreSettings{GiB: one, LatencyMs: &v}) }, []float64{0, 1e12}, []float64{-1, 2e12}},
		{"gbps", func(v float64) error { return (&TransferSettings{GBps: &v}).Validate() }, []float64{tiny, huge}, []float64{0, inf}},
		{"latency_ms", func(v float64) error { return (&TransferSettings{LatencyMs: v, Mode: "missing"}).Validate() }, []float64{0, huge}, []float64{-1, inf}},
		{"ttl_seconds", func(v float64) error { return (&MetaStoreSettings{TTLSeconds: &v}).Validate() }, []float64{tiny, huge / 1000}, []float64{0, huge}},
		{"withdraw_delay_ms", func(v float64) error { return (&MetaStoreSettings{WithdrawDelayMs: &v}).Validate() }, []float64{0, huge}, []float64{-1, inf}},
	} {
		for _, v := range c.good {
			expect.Says(t, fmt.Sprint(c.key, " ", v), c.set(v), "")
		}
		for _, v := range c.bad {
			expect.Says(t, v, c.set(v), c.key)
		}
	}

	expect.Says(t, "names", cache(func(s *CacheSettings) { s.L1Write, s.LoadPolicy = "back", "cheaper" }), "")
	expect.Says(t, "names", cache(func(s *CacheSettings) { s.L1Write, s.LoadPolicy = "x", "x" }), "l1_write*load_policy")
	expect.Says(t, "mode", (&TransferSettings{Mode: "x"}).Validate(), "mode")
	expect.Says(t, "no size", store(StoreSettings{}), "needs a size")
}

func TestBucketsHaveTheirOwnNamesAndRanges(t *testing.T) {
	bucket := func(name string, low, high int) BucketSettings {
		return BucketSettings{Name: name, InputLengthMin: low, InputLengthMax: &high, NumInstances: 1}
	}
	rest := BucketSettings{Name: "rest", InputLengthMin: 10, Decode: &PoolSettings{}}

	for want, buckets := range map[string][]BucketSettings{
		"":                                 {rest, bucket("a", 0, 0), bucket("b", 1, 9)},
		"an empty list":                    nil,
		"at the prompt lengths 10..10":     {bucket("a", 0, 10), rest},
		"buckets[0] already has that name": {bucket("a", 0, 1), bucket("a", 2, 3)},
		"not of dots alone":                {bucket("..", 0, 1)},
		"input_length_min must be from 0 to 2,147,483,647, but is -1":        {bucket("a", -1, 1)},
		"input_length_max must be from 0 to 2,147,483,646 tokens, but is -1": {bucket("a", 0, -1)},
		"at most 1, the input_length_max of bucket a":                        {bucket("a", 2, 1)},
		"buckets.0.num_instances":                                            {{Name: "a"}},
	} {
		expect.Says(t, "buckets", CheckBuckets(buckets), want)
	}

	_, ranges := ByLength([]BucketSettings{rest, bucket("a", 0, 9)})
	expect.Same(t, "sorted", fmt.Sprintln(ranges[1].ID, ranges[1].Name, Range(ranges[0].Min, ranges[0].Max), Range(ranges[1].Min, ranges[1].Max)), "1 rest 0..9 10..\n")
}

func TestAStageWorksOnOnePassAtATime(t *testing.T) {
	p := pipeline{freeBeforeEndMs: make([]float64, 2)}
	expect.Near(t, "alone", p.add(0, 20, 0), 20)
	expect.Near(t, "a short pass waits at both stages", p.add(0, 4, 20), 22)
	expect.Near(t, "a long one starts at 12", p.add(0, 40, 22), 52)
	expect.Near(t, "after a pause", p.add(100, 10, 52), 110)
}

func TestLoadsOverlapWithTheirPass(t *testing.T) {
	var loads passLoads
	expect.Same(t, "earlier loads of each rank", []float64{loads.add(1, 30), loads.add(0, 5), loads.add(1, 20)}, []float64{0, 0, 30})
	expect.Same(t, "longer than the pass", loads.stall(latency.Duration{PrefillMs: 10, DecodeMs: 15}), latency.Duration{PrefillMs: 35, DecodeMs: 15})

	loads.add(0, 5)
	expect.Same(t, "shorter", loads.stall(latency.Duration{PrefillMs: 10}), latency.Duration{PrefillMs: 10})
}

// byPairs takes 100 ms for a prefill, and 1 for each token and each of its own or earlier ones.
type byPairs struct{ latency.Fixed }

func (byPairs) Cost(p *latency.Pass) (latency.Duration, error) {
	return latency.Duration{PrefillMs: float64(100 + p.PrefillPairs)}, nil
}

func TestAPromptIsPricedInPassesOfTheBudget(t *testing.T) {
	price := Price(byPairs{}, 4)
	for _, tokens := range []int64{9, 0, 3, 4, 17, 8} {
		ms, ok := price(tokens)
		expect.Same(t, tokens, fmt.Sprint(ms, ok), fmt.Sprint(100*((tokens+3)/4)+tokens*(tokens+1)/2, true))
	}
}

func TestARetryContinuesAfterTheDeliveredTokens(t *testing.T) {
	c := routedRequest{request: engine.Request{
		Prompt:      token.IDs([]uint32{1, 2}),
		Output:      token.IDs([]uint32{3, 4, 5, 6, 7, 8}),
		InputTokens: 2,
		MaxTokens:   6,
		ClientLimit: 9,
		Accepted:    []int32{1, 2, 3},
	}}

	for _, step := range []struct {
		n    int32
		want string
	}{{0, "2 2 6 6 9 [1 2 3]"}, {3, "5 5 3 3 6 [3]"}, {1, "6 6 2 2 5 [2]"}} {
		c.moveOutputToPrompt(step.n)

		e := &c.request
		expect.Same(t, step.n, fmt.Sprint(e.InputTokens, e.Prompt.Len(), e.MaxTokens, e.Output.Len(), e.ClientLimit, e.Accepted), step.want)
	}
}

func TestOnlyBlocksThatARequestHasPrefetchedCountAsTheStores(t *testing.T) {
	// The request found blocks 0 and 1 on its GPU, and 2 to 6 in the host memory.
	for read, want := range map[[2]int32]int32{{2, 5}: 5, {3, 2}: 2, {0, 3}: 1, {5, 9}: 2, {8, 1}: 0} {
		all := &cacheTiers{stores: &sharedStores{prefetchedByRow: map[int32]kvcache.Source{7: {From: read[0], Blocks: read[1]}}}}
		counts := metrics.Tiers{L0: 2, L1: 5}

		all.creditStore(7, &counts)

		expect.Same(t, read, fmt.Sprint(counts.Storage, counts.L1), fmt.Sprint(want, 5-want))
	}
}
