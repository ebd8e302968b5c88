package cluster

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/paged"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// instanceScenario holds an instance's settings and workload.
type instanceScenario struct {
	settings engine.Settings
	model    latency.Model
	hostMs   float64
	calls    []timedRequest     // in order of time
	cancels  []clientDisconnect // in order of time
}

type timedRequest struct {
	request engine.Request
	atMs    float64
}

// clientDisconnect cancels a row's request at a time.
type clientDisconnect struct {
	row  int32
	atMs float64
}

// drawWorld draws tight limits and many simultaneous events.
func drawWorld(t *rapid.T) *instanceScenario {
	w := &instanceScenario{settings: drawSettings(t)}
	price := rapid.SampledFrom([]float64{0, 0, 1, 2, 0.1, 1.7})
	if rapid.IntRange(0, 3).Draw(t, "model") == 0 {
		w.model = latency.Polynomial{}
	} else {
		w.model = latency.Fixed{PrefillMs: price.Draw(t, "prefill ms"), DecodeMs: price.Draw(t, "decode ms")}
	}
	w.model = DrawLaunches(t, w.model)
	w.hostMs = rapid.SampledFrom([]float64{0, 0, 0, 0.25, 0.1}).Draw(t, "host ms")

	gap := rapid.SampledFrom([]float64{0, 0, 0.5, 1, 2, 7, 30.3})
	at := 0.0
	for row := range rapid.IntRange(1, 16).Draw(t, "calls") {
		at += gap.Draw(t, "gap")
		r := engine.Request{
			Row:         int32(row),
			ID:          fmt.Sprint(row),
			Arrival:     float64(row),
			Priority:    int32(rapid.IntRange(0, 2).Draw(t, "priority")),
			InputTokens: int32(rapid.IntRange(0, 30).Draw(t, "prompt")),
			MaxTokens:   int32(rapid.IntRange(0, 30).Draw(t, "output")),
		}
		if rapid.IntRange(0, 2).Draw(t, "known") > 0 {
			r.Prompt = token.IDs(drawIDs(t, r.InputTokens))
			if rapid.Bool().Draw(t, "output known") {
				r.Output = token.IDs(drawIDs(t, r.MaxTokens))
			}
		}
		w.calls = append(w.calls, timedRequest{r, at})
	}
	return w
}

func (w *instanceScenario) drawCancels(t *rapid.T) {
	patienceMs := rapid.SampledFrom([]float64{0, 1, 2, 5, 10.5, 40})
	for _, c := range w.calls {
		if rapid.IntRange(0, 3).Draw(t, "impatient") == 0 {
			atMs := c.atMs + patienceMs.Draw(t, "patience")
			w.cancels = append(w.cancels, clientDisconnect{c.request.Row, atMs})
		}
	}

	slices.SortStableFunc(w.cancels, func(a, b clientDisconnect) int {
		return cmp.Compare(a.atMs, b.atMs)
	})
}

// drawIDs draws tokens from a tiny alphabet, so that prefixes are often shared.
func drawIDs(t *rapid.T, n int32) []uint32 {
	alphabet := rapid.Uint32Range(0, 1)
	return rapid.SliceOfN(alphabet, int(n), int(n)).Draw(t, "tokens")
}

func drawSettings(t *rapid.T) engine.Settings {
	s := engine.Defaults()
	s.BlockSize = rapid.IntRange(2, 6).Draw(t, "block size")
	s.NumGPUBlocks = rapid.IntRange(5, 24).Draw(t, "blocks")
	s.MaxNumSeqs = rapid.IntRange(1, 5).Draw(t, "seqs")
	s.MaxNumBatchedTokens = rapid.IntRange(max(s.MaxNumSeqs, 4), 30).Draw(t, "budget")
	s.EnablePrefixCaching = rapid.IntRange(0, 3).Draw(t, "caching") > 0
	s.EnableChunkedPrefill = rapid.IntRange(0, 3).Draw(t, "chunking") > 0

	s.Rules = rapid.SampledFrom([]string{"vllm", "vllm", "aisimulate"}).Draw(t, "rules")
	if s.Rules == "vllm" {
		s.VLLM.AsyncScheduling = rapid.Bool().Draw(t, "async")
		if s.VLLM.AsyncScheduling {
			s.VLLM.AsyncDepth = new(rapid.SampledFrom([]int{2, 2, 3}).Draw(t, "depth"))
		}
		s.VLLM.Policy = rapid.SampledFrom([]string{"fcfs", "priority"}).Draw(t, "policy")
		s.VLLM.Watermark = rapid.SampledFrom([]float64{0, 0.1}).Draw(t, "watermark")
		s.VLLM.ReserveFullISL = rapid.Bool().Draw(t, "reserve")
		s.VLLM.LongPrefillTokenThreshold = rapid.SampledFrom([]int{0, 0, 3}).Draw(t, "threshold")
	} else {
		s.AISimulate.PreemptionMode = rapid.SampledFrom([]string{"lifo", "fifo"}).Draw(t, "preemption")
	}

	if err := paged.Resolve(&s); err != nil {
		t.Fatal(err)
	}
	return s
}

// instanceRun is one run of an instance in a scenario, with its rows.
type instanceRun struct {
	t      *rapid.T
	in     *Instance
	ledger *metrics.Ledger
	left   []timedRequest // not yet submitted
	leave  []clientDisconnect
}

func (w *instanceScenario) newRun(t *rapid.T) *instanceRun {
	ledger := &metrics.Ledger{KeepTokens: true}
	for _, c := range w.calls {
		r := c.request
		ledger.Open(metrics.Label{Request: r.ID}, c.atMs, r.InputTokens, r.MaxTokens)
	}
	return &instanceRun{
		t:      t,
		in:     w.idleInstance(0, ledger),
		ledger: ledger,
		left:   w.calls,
		leave:  w.cancels,
	}
}

// idleInstance returns an idle instance.
func (w *instanceScenario) idleInstance(id int32, ledger *metrics.Ledger) *Instance {
	return NewInstance(0, id, Equipment{
		Rank:   paged.New(&w.settings),
		Model:  w.model,
		HostMs: w.hostMs,
		Ledger: ledger,
	})
}

func (l *instanceRun) expectNoError(err error) {
	if err != nil {
		l.t.Fatal(err)
	}
}

// nextMs returns when the next call arrives or is cancelled.
func (l *instanceRun) nextMs() float64 {
	next := math.Inf(1)
	if len(l.left) > 0 {
		next = l.left[0].atMs
	}
	if len(l.leave) > 0 {
		next = min(next, l.leave[0].atMs)
	}
	return next
}

// submitUntil submits the calls that arrive by untilMs.
func (l *instanceRun) submitUntil(untilMs float64) {
	for len(l.left) > 0 && l.left[0].atMs <= untilMs {
		c := l.left[0]
		l.in.Submit(&c.request, c.atMs)
		l.left = l.left[1:]
	}
}

// cancelUntil applies the cancellations that are due by nowMs.
func (l *instanceRun) cancelUntil(nowMs float64) {
	for len(l.leave) > 0 && l.leave[0].atMs <= nowMs {
		l.in.Cancel(l.leave[0].row, metrics.Cancelled, metrics.ClientCancelled, nowMs)
		l.leave = l.leave[1:]
	}
}

// runAtEvents advances the instance only at its own events and at arrivals.
func (l *instanceRun) runAtEvents() {
	for range 1 << 16 {
		t := min(l.nextMs(), l.in.NextMs())
		if math.IsInf(t, 1) {
			return
		}

		l.expectNoError(l.in.AdvanceTo(t))
		l.submitUntil(t)
		l.cancelUntil(t)
		l.expectNoError(l.in.Start(t))
	}
	l.t.Fatal("it does not come to an end")
}

// runAtRandomTimes advances the instance at random times, and submits some calls ahead of their arrival.
func (l *instanceRun) runAtRandomTimes() {
	step := rapid.SampledFrom([]float64{0, 0.1, 0.5, 1, 2, 3.3, 10, 50})
	var now, sampled, busy float64
	for range 400 {
		if math.IsInf(min(l.nextMs(), l.in.NextMs()), 1) {
			break
		}

		now = min(now+step.Draw(l.t, "step"), l.nextMs())
		l.expectNoError(l.in.AdvanceTo(now))
		l.submitUntil(now)
		l.cancelUntil(now)

		ahead := rapid.IntRange(-6, 2).Draw(l.t, "ahead")
		if ahead > 0 && len(l.left) > 0 {
			l.submitUntil(l.left[min(ahead, len(l.left))-1].atMs)
		}

		switch rapid.IntRange(0, 4).Draw(l.t, "look") {
		case 0:
			l.expectNoError(l.in.Start(now))
		case 1:
			s, err := l.in.Sample(now)
			l.expectNoError(err)
			if s.BusyFraction < 0 || s.BusyFraction > 1 {
				l.t.Fatalf("busy %v of the time from %v to %v ms", s.BusyFraction, sampled, now)
			}
			busy += s.BusyFraction * (now - sampled)
			sampled = now
		case 2:
			l.in.NextMs()
		case 3:
			if load := l.in.Load(now); load.BlocksUsed+load.BlocksCached > load.BlocksTotal {
				l.t.Fatalf("more blocks in use than there are: %+v", load)
			}
		}
	}

	l.runAtEvents()

	end := max(now, l.in.NowMs()) + 1
	s, err := l.in.Sample(end)
	l.expectNoError(err)
	busy += s.BusyFraction * (end - sampled)
	if math.Abs(busy-l.in.Use().BusyMs) > 1e-6 {
		l.t.Fatalf("samples say that %v ms were busy, the instance %v", busy, l.in.Use().BusyMs)
	}
}

// formatFinalState renders the final state as text, with floats as bits.
func (l *instanceRun) formatFinalState() (rows, passes []string) {
	for n := range l.ledger.Len() {
		r := l.ledger.Row(int32(n))
		eventsMs := []float64{r.SubmitMs, r.AdmitMs, r.FirstMs, r.SecondMs, r.LastMs, r.EndMs}
		var times []uint64
		for _, ms := range append(eventsMs, r.TokenMs...) {
			times = append(times, math.Float64bits(ms))
		}
		rows = append(rows, fmt.Sprintf("%s %v %s: %d tokens, %d/%d cached, %d admissions, %d preemptions, %x",
			r.Request, r.Status, r.Reason, r.OutputTokens,
			r.CachedTokens, r.CachedMax, r.Admissions, r.Preemptions, times))
	}

	for i := range l.in.timeline.passLog.Len() {
		endMs := l.in.timeline.passLog.End(i)
		passes = append(passes, fmt.Sprintf("%x", math.Float64bits(endMs)))
	}
	return rows, passes
}

// compareTrials compares two runs of one scenario.
func compareTrials(t *rapid.T, what string, a, b *instanceRun) {
	rowsA, passesA := a.formatFinalState()
	rowsB, passesB := b.formatFinalState()

	for i := range rowsA {
		if rowsA[i] != rowsB[i] {
			t.Fatalf("%s:\n%s\n%s", what, rowsA[i], rowsB[i])
		}
	}
	if !slices.Equal(passesA, passesB) {
		t.Fatalf("%s: passes end at\n%v\n%v", what, passesA, passesB)
	}

	gapsA := a.in.Fold(true).Moments()
	gapsB := b.in.Fold(true).Moments()
	if gapsA != gapsB {
		t.Fatalf("%s: gaps %+v, %+v", what, gapsA, gapsB)
	}
}

// Rows, tokens and pass times are bit-identical however often the instance is advanced and however
// early requests are submitted.
func TestAdvancingMoreOftenChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		w.drawCancels(t)
		a, b := w.newRun(t), w.newRun(t)

		a.runAtEvents()
		b.runAtRandomTimes()

		compareTrials(t, "looked at when due, and all the time", a, b)
		if x, y := a.in.Use().BusyMs, b.in.Use().BusyMs; x != y {
			t.Fatalf("busy %v, %v", x, y)
		}
	})
}

// Planning passes in bulk gives every request the same times and tokens as scheduling them one by
// one.
func TestPlansAreTheSameAsPassesOneByOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		planned := w.newRun(t)
		reference := w.newReference(t)

		planned.runAtEvents()
		reference.run()

		for n := range reference.rows {
			r, want := planned.ledger.Row(int32(n)), &reference.rows[n]
			sameTimes := sameBits(r.AdmitMs, want.admitMs) && sameBits(r.EndMs, want.endMs) &&
				slices.EqualFunc(r.TokenMs, want.tokenMs, sameBits)
			sameCounts := r.Preemptions == want.preemptions && r.CachedTokens == want.cached
			if r.Status != want.status || !sameTimes || !sameCounts {
				t.Fatalf("request %d:\n got %+v\nwant %+v", n, *r, *want)
			}
		}

		if planned.in.timeline.passLog.Len() != len(reference.ends) {
			t.Fatalf("%d passes, want %d", planned.in.timeline.passLog.Len(), len(reference.ends))
		}
		for i, end := range reference.ends {
			if !sameBits(planned.in.timeline.passLog.End(i), end) {
				t.Fatalf("pass %d ends at %v, want %v", i, planned.in.timeline.passLog.End(i), end)
			}
		}
	})
}

func sameBits(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) }
