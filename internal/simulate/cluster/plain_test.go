package cluster

import (
	"math"

	"pgregory.net/rapid"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/engine/paged"
)

// referenceInstance is a naive reference for Instance. It schedules and completes one pass at a time, in the
// order of docs/design/schedulers.md 5.
type referenceInstance struct {
	t     *rapid.T
	world *instanceScenario
	rank  *paged.Rank
	rows  []plainRow
	left  []timedRequest
	ends  []float64 // of passes
	done  int       // passes complete

	sharesByPass    [][]engine.Share
	nowMs           float64
	emptyStepQueued bool // an empty step follows the pass in flight
	fx              engine.Effects
}

// plainRow is the reference's result for a request.
type plainRow struct {
	status      metrics.Status
	admitMs     float64
	endMs       float64
	tokenMs     []float64
	preemptions int32
	cached      int32
}

func (w *instanceScenario) newReference(t *rapid.T) *referenceInstance {
	p := &referenceInstance{
		t:     t,
		world: w,
		rank:  paged.New(&w.settings),
		rows:  make([]plainRow, len(w.calls)),
		left:  w.calls,
	}
	for i := range p.rows {
		p.rows[i].admitMs = math.NaN()
	}
	return p
}

// run simulates until no event is left.
func (p *referenceInstance) run() {
	for range 1 << 16 {
		p.submitArrivals()
		for !p.emptyStepQueued && len(p.ends)-p.done < p.rank.Depth() {
			if !p.schedulePass() {
				break
			}
			p.submitArrivals() // those during the launch
		}

		switch {
		case p.done < len(p.ends):
			p.completeOldestPass()
		case p.failStuckRequest():
		case len(p.left) > 0:
			p.nowMs = p.left[0].atMs
		default:
			return
		}
	}
	p.t.Fatal("it does not come to an end")
}

func (p *referenceInstance) submitArrivals() {
	for len(p.left) > 0 && p.left[0].atMs <= p.nowMs {
		c := p.left[0]
		p.left = p.left[1:]
		if p.rank.Refuse(&c.request) != "" {
			p.markRowEnded(c.request.Row, metrics.Rejected, c.atMs)
			continue
		}
		p.rank.Submit(&c.request)
	}
}

func (p *referenceInstance) markRowEnded(row int32, s metrics.Status, atMs float64) {
	p.rows[row].status = s
	p.rows[row].endMs = atMs
}

// schedulePass schedules one pass and reports whether there was work.
func (p *referenceInstance) schedulePass() bool {
	var pass engine.Pass
	p.fx.Events = p.fx.Events[:0]
	decision := p.rank.Schedule(&pass, &p.fx)
	for _, e := range p.fx.Events {
		r := &p.rows[e.Row]
		switch e.Kind {
		case engine.Admitted:
			if !e.Again {
				r.admitMs = p.nowMs
				r.cached = e.N
			}
		case engine.Preempted:
			r.preemptions++
		}
	}

	if decision != engine.Decided {
		p.emptyStepQueued = p.done < len(p.ends)
		return decision == engine.Changed
	}

	cost, err := p.world.model.Cost(&pass.Cost)
	if err != nil {
		p.t.Fatal(err)
	}
	end := p.nowMs
	if n := len(p.ends); n > 0 {
		end = max(end, p.ends[n-1])
	}
	end += cost.PrefillMs - cost.WaitMs
	end += cost.DecodeMs
	end += p.world.hostMs
	aloneEnd := p.nowMs + cost.PrefillMs + cost.DecodeMs + p.world.hostMs
	p.ends = append(p.ends, max(end, aloneEnd))
	p.sharesByPass = append(p.sharesByPass, p.rank.Shares(nil))

	p.nowMs += cost.LaunchMs
	return true
}

// completeOldestPass waits for the end of the oldest pass.
func (p *referenceInstance) completeOldestPass() {
	p.nowMs = max(p.nowMs, p.ends[p.done])
	p.ends[p.done] = p.nowMs
	for _, sh := range p.sharesByPass[p.done] {
		if sh.Yields {
			p.rows[sh.Row].tokenMs = append(p.rows[sh.Row].tokenMs, p.nowMs)
		}
	}

	p.emptyStepQueued = false
	p.done++

	p.fx.Events = p.fx.Events[:0]
	p.rank.Complete(1, &p.fx)
	for _, e := range p.fx.Events {
		switch e.Kind {
		case engine.Finished:
			p.markRowEnded(e.Row, metrics.Completed, p.nowMs)
		case engine.Rejected:
			p.markRowEnded(e.Row, metrics.Rejected, p.nowMs)
		}
	}
}

// failStuckRequest ends requests that can never be admitted.
func (p *referenceInstance) failStuckRequest() bool {
	row, _, ok := p.rank.Stuck()
	if !ok {
		return false
	}

	p.fx.Events = p.fx.Events[:0]
	p.rank.Cancel(row, &p.fx)
	p.markRowEnded(row, metrics.Failed, p.nowMs)
	return true
}
