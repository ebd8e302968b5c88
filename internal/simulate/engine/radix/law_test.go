package radix

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

var worlds = flag.Uint64("worlds", 500, "random workloads of TestLaws")

// Over random settings and workloads with windows, states, groups, drafts, hand-offs,
// loads and cancellations: every request ends once with its tokens, no page is lost, block events
// describe the tree, and stretches change nothing.
func TestLaws(t *testing.T) {
	slow.Skip(t)
	skipped := 0
	for seed := range *worlds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			single, fast := newWorld(t, seed), newWorld(t, seed)

			planEveryPass(single.engine)
			single.run(false)
			fast.run(true)
			skipped += fast.skipped

			for _, same := range []bool{
				slices.Equal(single.events, fast.events),
				slices.Equal(single.costs, fast.costs),
				slices.Equal(single.sortedEvictions(), fast.sortedEvictions()),
				reflect.DeepEqual(single.rankOf(0).State(), fast.rankOf(0).State()),
			} {
				if !same {
					t.Fatalf("stretches change the run under %+v:\n%v\n%v", single.settings, single.events, fast.events)
				}
			}
		})
	}

	if skipped == 0 {
		t.Error("no stretch was taken")
	}
}

func pickRandom[T any](r *rand.Rand, values ...T) T {
	return values[r.IntN(len(values))]
}

func randomSettings(r *rand.Rand, hybrid bool) engine.Settings {
	rules := pickRandom(r, "sglang", "sglang-1.0.1", "sglang-0.5", "aisimulate")
	if hybrid && rules == "aisimulate" { // it has no second pool
		rules = "sglang"
	}

	// Draw until the settings are valid together.
	for {
		s := engine.Defaults()
		s.Backend, s.Rules = "sglang", rules
		s.BlockSize = pickRandom(r, 1, 3, 4)
		s.DPSize = pickRandom(r, 1, 1, 2)
		s.NumGPUBlocks = pickRandom(r, 100, 160, 600) / s.BlockSize
		s.MaxNumSeqs = pickRandom(r, 1, 3, 16)
		s.EnablePrefixCaching = r.IntN(8) > 0
		s.MaxModelLen = pickRandom(r, nil, nil, new(70))
		s.Speculative = pickRandom(r, nil, nil, nil, &engine.Speculative{Method: "eagle", NumTokens: 2})
		s.PricedWindow = int64(7 * s.BlockSize)

		sglang := &s.SGLang
		sglang.SchedulePolicy = pickRandom(r, "fcfs", "fcfs", "lpm", "dfs-weight", "lof", "hrrn", "shortest-prefill-first")
		sglang.ChunkedPrefillSize = pickRandom(r, -1, 12, 48, 480)
		sglang.Conservativeness = pickRandom(r, 0.02, 1)
		sglang.PrefillDecodeInterval = pickRandom(r, 0, 0, 5)
		if rules != "aisimulate" {
			sglang.DisableOverlap = r.IntN(3) == 0
			sglang.MixedChunk = r.IntN(3) == 0
			sglang.Priorities = r.IntN(3) == 0
			sglang.IgnoreEOS = r.IntN(4) == 0
			sglang.SyncAfterPrefill = r.IntN(5) == 0
			sglang.IntervalMinBatch = r.IntN(3)
			sglang.ReservedDecode = pickRandom(r, 0, 8, 512)
			sglang.MaxQueuedRequests = pickRandom(r, nil, nil, new(3))
			sglang.MinFreeSlotsDelay = pickRandom(r, nil, nil, new(2))
			sglang.MaxNewTokens = pickRandom(r, nil, new(40))
			sglang.EvictionPolicy = pickRandom(r, "lru", "lru", "lfu", "priority", "tlru")
			sglang.TLRUThreshold = 24
		}

		if hybrid {
			s.NumGPUBlocks *= 5
			sglang.WindowRatio = pickRandom(r, 0.2, 0.4, 1)
			sglang.TrackInterval = 24
			s.Layout = &capacity.Layout{
				Layers: []capacity.Layers{{
					Kind:   pickRandom(r, capacity.Window, capacity.Window, capacity.State),
					Window: pickRandom(r, 2, 16, 50),
				}},
				States: pickRandom(r, 5, 16, 60), StateChunk: pickRandom(r, 12, 48),
			}
		}

		if Resolve(&s) == nil {
			return s
		}
	}
}

// engineDriver drives an engine as an instance does. Time is counted in complete passes, and
// jumps while the engine is idle.
type engineDriver struct {
	*testing.T
	settings engine.Settings
	engine   engine.Rank
	requests []engine.Request
	agenda   []scheduledAction
	fx       engine.Effects

	now, flying, skipped, continued int
	numYields                       int
	tokens, ends                    map[int32]int32
	cached                          map[rankPage]bool
	evicted                         []int // pass of each evicted page
	found                           int32 // by the latest Find
	events                          []engine.Event
	costs                           []latency.Pass
}

type scheduledAction struct {
	at  int
	row int32
	do  func()
}

type rankPage struct {
	rank int32
	key  token.Key
}

func newWorld(t *testing.T, seed uint64) *engineDriver {
	r := rand.New(rand.NewPCG(seed, 12))
	hybrid := seed%2 == 1
	scale := 1
	if hybrid { // long enough to leave windows and to save states
		scale = 6
	}
	w := &engineDriver{
		T:        t,
		settings: randomSettings(r, hybrid),
		tokens:   map[int32]int32{},
		ends:     map[int32]int32{},
		cached:   map[rankPage]bool{},
	}
	w.engine = engine.New(&w.settings)

	job := pickRandom(r, "whole", "whole", "prefill", "decode")
	spread := scale * pickRandom(r, 1, 60, 400)
	if lower := pickRandom[engine.Lower](r, nil, w); r.IntN(2) == 0 {
		for _, rank := range engine.Ranks(w.engine) {
			rank.(*Rank).Attach(lower)
		}
	}

	for row := range int32(20) {
		prompt := token.Stream(100+r.Uint64N(3), r.IntN(45*scale))
		if row > 0 && r.IntN(3) == 0 {
			turn := pickRandom(r, w.requests...)
			prompt = turn.Prompt.Extend(turn.Prompt.Len(), turn.Output)
		}
		ownTokens := pickRandom(r, 0, r.IntN(20*scale))
		prompt = prompt.Extend(prompt.Len(), token.Stream(200+uint64(row), ownTokens))

		e := engine.Request{
			Row:         row,
			ID:          fmt.Sprint(row),
			Prompt:      prompt,
			InputTokens: int32(prompt.Len()),
			MaxTokens:   r.Int32N(50 * int32(scale)),
			Priority:    20 * r.Int32N(3),
			Rank:        r.Int32N(int32(w.settings.DPSize)),
			Hold:        job == "prefill",
		}
		if e.Hold {
			e.MaxTokens = 1
		}
		e.Output = pickRandom(r, nil, token.Stream(300, int(e.MaxTokens)))
		w.requests = append(w.requests, e)

		at := r.IntN(spread)
		w.scheduleAfter(at, row, func() { w.submitRequest(&e, job) })
		if r.IntN(8) == 0 {
			w.scheduleAfter(at+r.IntN(40), row, func() { w.cancelRequest(row) })
		}
	}
	return w
}

func (w *engineDriver) rankOf(row int32) *Rank {
	return engine.Ranks(w.engine)[w.requests[row].Rank].(*Rank)
}

func (w *engineDriver) scheduleAfter(passes int, row int32, do func()) {
	w.agenda = append(w.agenda, scheduledAction{w.now + passes, row, do})
	slices.SortStableFunc(w.agenda, func(a, b scheduledAction) int { return a.at - b.at })
}

func (w *engineDriver) submitRequest(e *engine.Request, job string) {
	switch r := w.rankOf(e.Row); {
	case r.Refuse(e) != "", job == "decode" && r.Hopeless(e) != "":
		w.ends[e.Row]++
	case job == "decode":
		r.Reserve(e, &w.fx)
	default:
		r.Submit(e)
	}
}

func (w *engineDriver) cancelRequest(row int32) {
	w.ends[row]++
	if !w.engine.Cancel(row, &w.fx) {
		w.Fatalf("open request %d is unknown", row)
	}
}

// Find, Begin and Forget fake a lower tier that holds half of every prompt and sometimes loses a page.
func (w *engineDriver) Find(_ int32, _ []uint64, from, limit int32) int32 {
	w.found = (from + limit) / 2
	return w.found - from
}

func (w *engineDriver) Begin(row int32) {
	blocks := w.found - row%2
	w.scheduleAfter(3, row, func() {
		r := w.rankOf(row)
		r.Loaded(row, blocks)
		r.Look(&w.fx)
		w.fx.Blocks = append(w.fx.Blocks, engine.BlockEvent{
			Kind:  engine.Stored,
			Words: r.cache.blockHashes(r.requests.find(row)),
			To:    blocks,
		})
	})
}

func (w *engineDriver) Forget(int32) {}

func (w *engineDriver) run(stretches bool) {
	for turns := 0; ; turns++ {
		for len(w.agenda) > 0 && w.agenda[0].at <= w.now {
			e := w.agenda[0]
			w.agenda = w.agenda[1:]
			if w.ends[e.row] == 0 {
				e.do()
				w.fx.MarkRank(0, int(w.requests[e.row].Rank))
				w.observeEffects()
			}
		}

		d := w.decidePass(stretches)
		row, _, stuck := w.engine.Stuck()
		switch {
		case turns > 100_000:
			w.Fatalf("no termination: decision %d in %+v", d, w.rankOf(0).State())
		case d == engine.Died && w.settings.Rules == "sglang-0.5":
			return
		case w.flying == w.engine.Depth() || (w.flying > 0 && d != engine.Decided):
			w.completePasses(1)
		case d != engine.Idle:
		case stuck:
			w.cancelRequest(row)
			w.observeEffects()
		case len(w.agenda) > 0:
			w.now = w.agenda[0].at
		default:
			w.checkFinalState()
			return
		}
	}
}

func (w *engineDriver) decidePass(stretches bool) engine.Decision {
	limit := 256
	if len(w.agenda) > 0 {
		limit = w.agenda[0].at - w.now
	}

	var s engine.Stretch
	if stretches && w.engine.Stretch(limit, &s) {
		w.engine.Skip(s.Passes)
		for i := range s.Passes {
			for _, c := range append([]latency.Pass{s.First}, s.Peers...) {
				c.Advance(int64(i))
				w.costs = append(w.costs, c)
			}
		}

		w.flying += s.Passes
		w.skipped += s.Passes
		w.continued += s.Passes * s.Continued
		if n := w.flying - w.engine.Depth(); n > 0 {
			w.completePasses(n)
		}
		return engine.Decided
	}

	var p engine.Pass
	d := w.engine.Schedule(&p, &w.fx)
	if d == engine.Decided {
		w.costs = append(append(w.costs, p.Cost), p.Peers...)
		w.flying++
		w.continued += p.Continued
		if c := &p.Cost; c.Sampled > c.PrefillSeqs+c.DecodeSeqs { // a draft model runs once for each
			w.Fatalf("a pass samples more sequences than it has: %+v", c)
		}
	}
	w.observeEffects()
	return d
}

func (w *engineDriver) completePasses(n int) {
	next, announced := w.engine.NextEffect(true)
	w.engine.Complete(n, &w.fx)

	for _, e := range w.fx.Events {
		isEffect := e.Kind != engine.Tokens && e.Kind != engine.Burst
		if isEffect && (!announced || next >= w.rankOf(0).passes.numDone) {
			w.Fatalf("NextEffect did not announce %+v", e)
		}
	}

	w.now += n
	w.flying -= n
	w.observeEffects()
}

func (w *engineDriver) observeEffects() {
	for i, rank := range engine.Ranks(w.engine) {
		r := rank.(*Rank)
		from := len(w.fx.Blocks)
		r.Look(&w.fx)
		w.fx.MarkRank(from, i)

		lost := r.pool.Size() - r.pool.Available() - r.pool.Locked() - r.unsettled.claim.Held()
		for _, q := range r.requests.live {
			lost -= q.claim.Held() - q.claim.Shared()
		}
		if lost != 0 {
			w.Fatalf("%d tokens leaked from the pool", lost)
		}

		side := r.pool.Side()
		idle := len(r.requests.live) == 0
		if side != nil && (side.Free() < 0 || (idle && side.Available() != side.Size())) {
			w.Fatalf("of %d window tokens or states, %d are free and %d available", side.Size(), side.Free(), side.Available())
		}
	}

	for _, e := range w.fx.Blocks {
		for _, p := range pagesOf(e.Rank, e.Words)[e.From:e.To] {
			if e.Kind != engine.Used {
				w.cached[p] = e.Kind == engine.Stored
			}
			if e.Kind == engine.Evicted {
				w.evicted = append(w.evicted, e.Pass)
			}
		}
	}

	for _, y := range w.fx.Yields {
		w.handleYield(y)
	}
	for _, e := range w.fx.Events {
		w.handleEvent(e)
	}
	w.fx.Reset()
}

func (w *engineDriver) sortedEvictions() []int { return slices.Sorted(slices.Values(w.evicted)) }

func pagesOf(rank int32, hashes []uint64) (pages []rankPage) {
	var key token.Key
	for _, word := range hashes {
		key = token.Chain(key, word)
		pages = append(pages, rankPage{rank, key})
	}
	return pages
}

func (w *engineDriver) handleEvent(e engine.Event) {
	w.events = append(w.events, e)
	switch r := w.rankOf(e.Row); e.Kind {
	case engine.Tokens:
		w.tokens[e.Row] += e.N
		w.continued -= int(e.N) - 1
	case engine.Discarded:
		w.continued--
	case engine.Burst:
		w.tokens[e.Row] += e.N
	case engine.Reserved:
		w.scheduleAfter(int(1+e.Row%7), e.Row, func() {
			r.Activate(e.Row, &w.fx)
		})
	case engine.Held:
		w.scheduleAfter(int(1+e.Row%7), e.Row, func() {
			r.Release(e.Row, &w.fx)
			w.ends[e.Row]++
		})
	case engine.Rejected:
		w.ends[e.Row]++
	case engine.Finished:
		w.ends[e.Row]++
		q := request{
			Request:   w.requests[e.Row],
			promptLen: int(w.requests[e.Row].InputTokens),
		}
		r.planner.setLengths(&q)
		if int(w.tokens[e.Row]) != q.outputLen {
			w.Fatalf("request %d got %d tokens, want %d", e.Row, w.tokens[e.Row], q.outputLen)
		}
	}
}

func (w *engineDriver) checkFinalState() {
	l := w.engine.Load()
	isEmpty := l.Waiting == 0 && l.Running == 0 && l.BlocksUsed == 0 && l.PrefillTokens == 0
	if !isEmpty || w.continued != 0 {
		w.Errorf("left at the end: %+v and %d continued tokens", l, w.continued)
	}

	for _, e := range w.requests {
		if w.ends[e.Row] != 1 {
			w.Errorf("request %d ended %d times", e.Row, w.ends[e.Row])
		}

		r := w.rankOf(e.Row)
		seq := e.Prompt.Extend(e.Prompt.Len(), e.Output)
		usable := r.Resident(seq.Extend(seq.Len(), token.Stream(999, 1)))
		resident := r.pool.Peek(&r.cache.probe, seq.Len())
		if usable > resident || (usable < resident && r.pool.Side() == nil) {
			w.Fatalf("request %d can resume after %d of its %d cached tokens", e.Row, usable, resident)
		}

		for i, p := range pagesOf(e.Rank, seq.Words(nil, r.pageSize)) {
			if r.cache.reportsEvents && w.cached[p] != (i*r.pageSize < resident) {
				w.Fatalf("request %d has %d tokens cached, but events say %v of page %d", e.Row, resident, w.cached[p], i)
			}
		}
	}
}
