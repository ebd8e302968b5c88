package cluster

import (
	"flag"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/cluster/internal/refsim"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/paged"
	"github.com/reprise-sim/reprise/internal/simulate/kvcache"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// A few hundred cases take about a second; -rapid.checks overrides the number.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.checks", "300"); err != nil {
		panic(err)
	}
	m.Run()
}

// drawnFleet is a random bucketed service with its workload.
type drawnFleet struct {
	refsim.Settings
	calls   []refsim.Call
	outputs []*token.Seq // by call; nil if the output is not reusable
}

// drawFleet draws tight limits, shared prefixes and many simultaneous events.
func drawFleet(t *rapid.T) *drawnFleet {
	f := &drawnFleet{Settings: refsim.Settings{
		Engine: drawScarcity(t),
		Seed:   uint64(rapid.IntRange(0, 3).Draw(t, "seed")),
	}}
	price := rapid.SampledFrom([]float64{0, 1, 2, 4, 0.1, 1.7})
	if rapid.IntRange(0, 3).Draw(t, "model") == 0 {
		f.Model = latency.Polynomial{}
	} else {
		f.Model = latency.Fixed{PrefillMs: price.Draw(t, "prefill ms"), DecodeMs: price.Draw(t, "decode ms")}
	}
	f.Model = DrawLaunches(t, f.Model)
	f.HostMs = rapid.SampledFrom([]float64{0, 0, 0.25}).Draw(t, "host ms")

	f.drawTiers(t)
	f.drawRouters(t)
	f.drawBuckets(t)
	f.drawCalls(t)
	t.Log(f)
	return f
}

func drawScarcity(t *rapid.T) engine.Settings {
	s := engine.Defaults()
	s.Rules = "vllm-0.32" // the rules that the reference knows
	s.BlockSize = rapid.IntRange(1, 6).Draw(t, "block size")
	s.NumGPUBlocks = rapid.IntRange(4, 20).Draw(t, "blocks")
	s.MaxNumSeqs = rapid.IntRange(1, 4).Draw(t, "seqs")
	s.MaxNumBatchedTokens = rapid.IntRange(1, 30).Draw(t, "budget")
	s.EnableChunkedPrefill = rapid.IntRange(0, 3).Draw(t, "chunking") > 0
	if rapid.IntRange(0, 3).Draw(t, "limited") == 0 {
		n := rapid.IntRange(4, 40).Draw(t, "model length")
		s.MaxModelLen = &n
		s.EnableChunkedPrefill = s.EnableChunkedPrefill || s.MaxNumBatchedTokens < n
	}

	s.VLLM.AsyncScheduling = rapid.Bool().Draw(t, "async")
	s.VLLM.Watermark = rapid.SampledFrom([]float64{0, 0, 0.1, 0.3}).Draw(t, "watermark")
	s.VLLM.ReserveFullISL = rapid.IntRange(0, 2).Draw(t, "reserve") > 0
	s.VLLM.Policy = rapid.SampledFrom([]string{"fcfs", "fcfs", "priority"}).Draw(t, "policy")
	if rapid.IntRange(0, 3).Draw(t, "long prefills") == 0 {
		s.VLLM.LongPrefillTokenThreshold = rapid.IntRange(1, 4).Draw(t, "threshold")
		s.VLLM.LongPrefillAdaptive = rapid.Bool().Draw(t, "adaptive")
	}
	if rapid.IntRange(0, 3).Draw(t, "lower caps") == 0 {
		s.VLLM.MaxNumActiveSeqs = new(rapid.IntRange(1, s.MaxNumSeqs).Draw(t, "active"))
		s.VLLM.MaxNumScheduledTokens = new(rapid.IntRange(1, s.MaxNumBatchedTokens).Draw(t, "scheduled tokens"))
	}

	if err := paged.Resolve(&s); err != nil {
		t.Fatal(err)
	}
	return s
}

// drawTiers draws host memory, a network, both or neither; a block is 1 MB, so that
// 1 GB/s is a block a ms.
func (f *drawnFleet) drawTiers(t *rapid.T) {
	inf := math.Inf(1)
	rate := rapid.SampledFrom([]float64{inf, 0.1, 0.5, 1, 2})
	f.BlockBytes = 1e6
	if rapid.IntRange(0, 3).Draw(t, "host") > 0 {
		f.HostBlocks = rapid.IntRange(1, 24).Draw(t, "host blocks")
		f.HostGBps = rate.Draw(t, "host GB/s")
	}
	if rapid.IntRange(0, 3).Draw(t, "remote") > 0 {
		f.RemoteGBps = rate.Draw(t, "remote GB/s")
		f.RemoteLatencyUs = rapid.SampledFrom([]float64{0, 10, 500, 2000}).Draw(t, "remote µs")
	}
	if f.HostBlocks == 0 && f.RemoteGBps == 0 {
		f.Engine.EnablePrefixCaching = rapid.Bool().Draw(t, "caching")
	}

	f.Cheaper = rapid.IntRange(0, 3).Draw(t, "cheaper") == 0
	f.TTLMs = rapid.SampledFrom([]float64{inf, inf, 3, 10, 40}).Draw(t, "ttl ms")
	f.WithdrawMs = rapid.SampledFrom([]float64{inf, 0, 0, 5}).Draw(t, "withdraw ms")
}

func (f *drawnFleet) drawRouters(t *rapid.T) {
	// The reference has no gauges.
	local := slices.DeleteFunc(routing.Policies(), func(p routing.LocalPolicy) bool {
		return p.Mode == "llm_d" || p.Mode == routing.VLLMDP
	})
	global := routing.GlobalPolicies()

	f.Local = routing.Defaults()
	localIndex := rapid.IntRange(0, len(local)-1).Draw(t, "local")
	f.Local.Mode = local[localIndex].Mode
	f.Local.PrefixK = rapid.IntRange(1, 3).Draw(t, "prefix k")
	f.Local.PreciseProbeTopK = rapid.IntRange(1, 3).Draw(t, "probes")
	f.Local.PreciseProbeLatencyUs = rapid.SampledFrom([]float64{0, 10, 500}).Draw(t, "probe µs")
	weight := rapid.SampledFrom([]float64{0, 0.1, 0.5, 1})
	f.Local.AffinityFanOut = rapid.IntRange(0, 3).Draw(t, "fan-out")
	f.Local.LoadAlpha = weight.Draw(t, "load alpha")
	f.Local.ScoreAlpha = weight.Draw(t, "alpha")
	f.Local.ScoreBeta = weight.Draw(t, "beta")

	f.Global = routing.GlobalDefaults()
	f.Global.LengthPenaltyWeight = weight.Draw(t, "length weight")
	f.Global.LoadWeight = weight.Draw(t, "load weight")
	f.Global.CacheWeight = weight.Draw(t, "cache weight")
	globalIndex := rapid.IntRange(0, len(global)-1).Draw(t, "global")
	f.Global.Mode = global[globalIndex].Mode
	f.Global.SpillLoad = rapid.SampledFrom([]float64{0, 0.5, 1}).Draw(t, "spill load")
	f.Global.ViewDelayMs = rapid.SampledFrom([]float64{0, 0, 1, 7.5}).Draw(t, "view delay")
}

func (f *drawnFleet) drawBuckets(t *rapid.T) {
	low := int32(0)
	for id := range rapid.IntRange(1, 3).Draw(t, "buckets") {
		low += int32(rapid.IntRange(0, 2).Draw(t, "gap"))
		b := routing.Bucket{
			ID:        int32(id),
			Name:      fmt.Sprint("b", id),
			Min:       low,
			Max:       low + int32(rapid.IntRange(3, 20).Draw(t, "width")),
			MaxSeqs:   int32(f.Engine.MaxNumSeqs),
			BlockSize: int32(f.Engine.BlockSize),
		}
		low = b.Max + 1
		f.Buckets = append(f.Buckets, b)
		f.Sizes = append(f.Sizes, rapid.IntRange(1, 4).Draw(t, "instances"))
	}

	if rapid.Bool().Draw(t, "unlimited") {
		f.Buckets[len(f.Buckets)-1].Max = routing.Unlimited
	}
}

// randomCall holds the draws from which addCall makes a call.
type randomCall struct {
	gapMs          float64
	session        int
	prompt, output []uint64 // ids; each prompt id covers a fixed number of tokens
	cut            int      // tokens missing from the last id
	priority       int
	known          int // 0: nothing; 1: the prompt; 2: the output too
}

// drawCalls draws calls from a few ids, so that their prompts share prefixes.
func (f *drawnFleet) drawCalls(t *rapid.T) {
	tokensPerID := rapid.IntRange(1, 7).Draw(t, "tokens of an id")
	hash := rapid.SampledFrom([]uint64{1, 1, 1, 1, 1, 1, 2})
	call := rapid.Custom(func(t *rapid.T) randomCall {
		return randomCall{
			gapMs:    rapid.SampledFrom([]float64{0, 0, 0.5, 1, 2, 4, 7, 30.3}).Draw(t, "gap ms"),
			session:  rapid.IntRange(0, 3).Draw(t, "session"),
			prompt:   rapid.SliceOfN(hash, 0, 40/tokensPerID).Draw(t, "prompt"),
			output:   rapid.SliceOfN(hash, 0, 12).Draw(t, "output"),
			cut:      rapid.IntRange(0, tokensPerID-1).Draw(t, "cut"),
			priority: rapid.IntRange(0, 2).Draw(t, "priority"),
			known:    rapid.SampledFrom([]int{1, 1, 2, 0}).Draw(t, "known"),
		}
	})

	at := 0.0
	ties := rapid.IntRange(1, 2).Draw(t, "ties")
	for row, d := range rapid.SliceOfN(call, 1, 24).Draw(t, "calls") {
		at += d.gapMs
		f.addCall(row, d, tokensPerID, at)
		f.calls[row].Arrival = float64(row / ties)
	}
}

// addCall adds a call that has been drawn.
func (f *drawnFleet) addCall(row int, d randomCall, tokensPerID int, atMs float64) {
	n := max(0, len(d.prompt)*tokensPerID-d.cut)
	c := refsim.Call{
		Row:      row,
		ID:       fmt.Sprint("r", row),
		AtMs:     atMs,
		Session:  fmt.Sprint("s", d.session),
		Priority: d.priority,
		Prompt:   n,
		Output:   len(d.output),
	}

	var output *token.Seq
	if d.known > 0 {
		c.Content = token.Blocks(d.prompt, tokensPerID, n, 0)
		c.Tokens = expandToTokens(d.prompt, tokensPerID, n)
	}
	if d.known > 1 {
		output = token.Blocks(d.output, 1, c.Output, 0)
		c.Tokens = append(c.Tokens, d.output...)
	}

	f.calls = append(f.calls, c)
	f.outputs = append(f.outputs, output)
}

// expandToTokens expands ids into tokens.
func expandToTokens(ids []uint64, tokensPerID, n int) []uint64 {
	tokens := make([]uint64, n)
	for i := range tokens {
		tokens[i] = ids[i/tokensPerID]
	}
	return tokens
}

func (f *drawnFleet) String() string {
	var b strings.Builder
	e := &f.Engine
	fmt.Fprintf(&b, "bs %d blocks %d seqs %d budget %d chunked %v len %v async %v wm %v reserve %v; %s host %v\n",
		e.BlockSize, e.NumGPUBlocks, e.MaxNumSeqs, e.MaxNumBatchedTokens,
		e.EnableChunkedPrefill, e.MaxModelLen != nil, e.VLLM.AsyncScheduling,
		e.VLLM.Watermark, e.VLLM.ReserveFullISL, f.Model.Name(), f.HostMs)
	fmt.Fprintf(&b, "L1 %d at %v, remote %v after %v us, cheaper %v, ttl %v withdraw %v; %s %s delay %v seed %d\n",
		f.HostBlocks, f.HostGBps, f.RemoteGBps, f.RemoteLatencyUs,
		f.Cheaper, f.TTLMs, f.WithdrawMs,
		f.Global.Mode, f.Local.Mode, f.Global.ViewDelayMs, f.Seed)

	for i, bucket := range f.Buckets {
		fmt.Fprintf(&b, "%d..%d x%d  ", bucket.Min, bucket.Max, f.Sizes[i])
	}
	fmt.Fprintf(&b, "; %+v", e.VLLM)

	for i := range f.calls {
		c := &f.calls[i]
		fmt.Fprintf(&b, "\n%s at %v: %d/%d priority %d, %v",
			c.ID, c.AtMs, c.Prompt, c.Output, c.Priority, c.Tokens)
	}
	return b.String()
}

// buildService is the real service of a fleet.
func (f *drawnFleet) buildService(t *rapid.T, ledger *metrics.Ledger, log func(*routing.Decision) error, transfers func(bucket int, x *Transfer)) *Buckets {
	budget := f.Engine.MaxNumBatchedTokens
	var pools []*Cluster
	for id, n := range f.Sizes {
		tiers := &TierSettings{
			BlockSize: f.Engine.BlockSize, HostBlocks: f.HostBlocks, Remote: f.RemoteGBps > 0, Cheaper: f.Cheaper,
			Wires: Wires{
				BlockBytes:  f.BlockBytes,
				HostGBps:    f.HostGBps,
				RemoteGBps:  f.RemoteGBps,
				RemoteLatMs: f.RemoteLatencyUs / 1000,
			},
			Visibility: kvcache.Visibility{TTLMs: f.TTLMs, WithdrawMs: f.WithdrawMs},
		}

		var instances []*Instance
		for i := range n {
			instances = append(instances, NewInstance(int32(id), int32(i), Equipment{
				Rank:      paged.New(&f.Engine),
				BlockSize: f.Engine.BlockSize,
				Model:     f.Model,
				HostMs:    f.HostMs,
				Ledger:    ledger,
			}))
		}

		pool, err := NewBucket(instances, Setup{
			Placement: routing.New(f.Local, f.Seed),
			BlockSize: f.Engine.BlockSize,
			Tiers:     tiers,
			Ledger:    ledger,
			Price:     Price(f.Model, budget),
			Transfers: func(x *Transfer) { transfers(id, x) },
		})
		if err != nil {
			t.Fatal(err)
		}
		pools = append(pools, pool)
	}

	return NewBuckets(f.Buckets, pools, ServiceSetup{
		Router:      routing.NewGlobal(f.Global),
		Ledger:      ledger,
		ViewDelayMs: f.Global.ViewDelayMs,
		Log:         log,
		Modes:       [2]string{f.Global.Mode, f.Local.Mode},
		LoadAlpha:   f.Local.LoadAlpha,
	})
}

// serviceResults holds a service's results as text, with floats as bits.
type serviceResults struct {
	rows      []string
	decisions []string
	transfers [][]string // by bucket
	passes    []string   // by instance
}

// runRealService plays the calls on the real service.
func (f *drawnFleet) runRealService(t *rapid.T, relaxed bool) *serviceResults {
	results := &serviceResults{transfers: make([][]string, len(f.Sizes))}
	ledger := &metrics.Ledger{KeepTokens: true}
	service := f.buildService(t, ledger,
		func(d *routing.Decision) error {
			results.decisions = append(results.decisions, string(d.AppendJSON(nil)))
			return nil
		},
		func(bucket int, x *Transfer) {
			results.transfers[bucket] = append(results.transfers[bucket], tellTransfer(x))
		})
	service.Relax(relaxed)
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}

	left := f.calls
	now := 0.0
	for rounds := 0; ; rounds++ {
		next := service.NextMs()
		if len(left) > 0 {
			next = min(next, left[0].AtMs)
		}
		if math.IsInf(next, 1) {
			if !relaxed {
				break
			}
			relaxed = false // lagging instances catch up
			service.Relax(false)
			continue
		}
		if rounds > 1<<15 {
			t.Fatal("it does not come to an end")
		}

		now = max(now, next)
		must(service.Settle(now, func(Ended) {}))
		for len(left) > 0 && left[0].AtMs <= now {
			c := left[0]
			left = left[1:]
			label := metrics.Label{Request: c.ID}
			row := ledger.Open(label, now, int32(c.Prompt), int32(c.Output))
			must(service.Place(
				&routing.Request{
					Row:         row,
					ID:          c.ID,
					InputTokens: int32(c.Prompt),
					Session:     c.Session,
					Prompt:      c.Content,
					Rank:        -1,
				},
				&engine.Request{
					Row:         row,
					ID:          c.ID,
					Prompt:      c.Content,
					Output:      f.outputs[row],
					InputTokens: int32(c.Prompt),
					MaxTokens:   int32(c.Output),
					Priority:    int32(c.Priority),
					Arrival:     c.Arrival,
				},
				now))
		}
		must(service.Start(now))
	}

	for n := range ledger.Len() {
		results.rows = append(results.rows, tellRow(ledger.Row(int32(n))))
	}
	for _, in := range service.Instances() {
		results.passes = append(results.passes, tellPasses(in))
		if l := in.engine.Load(); l.BlocksUsed > 0 || l.Waiting+l.Running > 0 {
			t.Fatalf("all has ended, and instance %d of bucket %d has %+v", in.id, in.bucketID, l)
		}
	}
	return results
}

func tellTransfer(x *Transfer) string {
	return fmt.Sprintf("row %d instance %d host %v owner %d: %d blocks from %d, %d moved; %v %v %v",
		x.Row, x.Instance, x.Source.Host, x.Source.Owner,
		x.Source.Blocks, x.Source.From, x.Moved,
		x.AskedMs, x.StartMs, x.EndMs)
}

func tellPasses(in *Instance) string {
	var b strings.Builder
	for i := range in.timeline.passLog.Len() {
		fmt.Fprintf(&b, "%v ", in.timeline.passLog.End(i))
	}
	return b.String()
}

func tellRow(r *metrics.Row) string {
	reason, _ := metrics.Code(r.Reason)
	if r.Status == metrics.Failed || reason == metrics.ContextClipped {
		reason = ""
	}

	t := &r.Tiers
	return fmt.Sprintf("%v %s at %d/%d: submit %v admit %v end %v, %d/%d cached, %d preemptions, predicted %d, blocks %d %d %d %d, %d stale, waited %v, tokens %v",
		r.Status, reason, r.Bucket, r.Instance,
		r.SubmitMs, r.AdmitMs, r.EndMs,
		r.CachedTokens, r.CachedMax, r.Preemptions,
		t.PredictedPrefix, t.L0, t.L1, t.Remote, t.Miss,
		t.RemoteStale, t.LoadWaitMs, r.TokenMs)
}

// playPlainly runs the calls on the reference implementation.
func (f *drawnFleet) playPlainly(t *rapid.T) *serviceResults {
	reference := refsim.New(&f.Settings)
	if err := reference.Run(f.calls); err != nil {
		t.Fatal(err)
	}

	results := &serviceResults{decisions: reference.Decisions}
	for i := range reference.Rows {
		r := &reference.Rows[i]
		if r.Status == "" {
			t.Fatalf("%s has no end", f.calls[i].ID)
		}
		results.rows = append(results.rows, fmt.Sprintf("%v %s at %d/%d: submit %v admit %v end %v, %d/%d cached, %d preemptions, predicted %d, blocks %d %d %d %d, %d stale, waited %v, tokens %v",
			r.Status, r.Reason, r.Bucket, r.Instance,
			r.SubmitMs, r.AdmitMs, r.EndMs,
			r.Cached, r.CachedMax, r.Preemptions,
			r.Predicted, r.L0, r.L1, r.Remote, r.Miss,
			r.RemoteStale, r.LoadWaitMs, r.TokenMs))
	}

	for _, b := range reference.Accounts() {
		var transfers []string
		for _, x := range b.Transfers {
			transfers = append(transfers, fmt.Sprintf("row %d instance %d host %v owner %d: %d blocks from %d, %d moved; %v %v %v",
				x.Row, x.Instance, x.Host, x.Owner,
				x.Blocks, x.From, x.Moved,
				x.AskedMs, x.StartMs, x.EndMs))
		}
		results.transfers = append(results.transfers, transfers)

		for _, ends := range b.Passes {
			var text strings.Builder
			for _, ms := range ends {
				fmt.Fprintf(&text, "%v ", ms)
			}
			results.passes = append(results.passes, text.String())
		}
	}
	return results
}

// expectEqual reports the first difference.
func (a *serviceResults) expectEqual(t *rapid.T, want *serviceResults) {
	same := func(what string, got, want []string) {
		for i := range max(len(got), len(want)) {
			switch {
			case i >= len(got):
				t.Fatalf("%s %d is missing:\nwant %s", what, i, want[i])
			case i >= len(want):
				t.Fatalf("%s %d is too many:\n got %s", what, i, got[i])
			case got[i] != want[i]:
				t.Fatalf("%s %d:\n got %s\nwant %s", what, i, got[i], want[i])
			}
		}
	}

	for b := range want.transfers {
		same(fmt.Sprintf("bucket %d, transfer", b), a.transfers[b], want.transfers[b])
	}
	same("decision", a.decisions, want.decisions)
	same("row", a.rows, want.rows)
	same("passes of instance", a.passes, want.passes)
}

// Requests, routing decisions and transfers match the reference implementation in package refsim.
func TestTheServiceMatchesTheReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := drawFleet(t)
		want := f.playPlainly(t)

		f.runRealService(t, false).expectEqual(t, want)
		f.runRealService(t, true).expectEqual(t, want)
	})
}

// For rule sets without a reference implementation, lazy advancing changes no result and leaks no
// blocks.
func TestLazyAdvancingChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := drawFleet(t)
		e := &f.Engine
		e.Rules = "aisimulate"
		e.VLLM = engine.Defaults().VLLM
		e.BlockSize = max(e.BlockSize, 2)
		e.AISimulate.PreemptionMode = rapid.SampledFrom([]string{"lifo", "fifo"}).Draw(t, "victim")
		if err := paged.Resolve(e); err != nil {
			t.Fatal(err)
		}
		for i := range f.Buckets {
			f.Buckets[i].BlockSize = int32(e.BlockSize)
		}

		f.runRealService(t, true).expectEqual(t, f.runRealService(t, false))
	})
}
