package workload

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/metrics"
)

// IdleCaps shorten long pauses, such as a user's night, like tree_idle_cap_seconds and
// global_idle_cap_seconds of AISimulate 0.13.
type IdleCaps struct {
	TaskS   *float64 `yaml:"task_s,omitempty" json:"task_s,omitempty" doc:"limit on each pause between a task's calls"`
	GlobalS *float64 `yaml:"global_s,omitempty" json:"global_s,omitempty" doc:"mode concurrency: limit on each period in which no call is running"`
}

// idleCaps returns the caps that apply. A profile has AISimulate's defaults, and users have only that for
// tasks, since a quiet moment is part of their load.
func (s Settings) idleCaps() *IdleCaps {
	caps := *cmp.Or(s.IdleCaps, &IdleCaps{})
	if s.Profile != nil || s.Users != nil {
		caps.TaskS = cmp.Or(caps.TaskS, new(defaultTaskIdleS))
	}
	if s.Profile != nil && s.Users == nil {
		caps.GlobalS = cmp.Or(caps.GlobalS, new(defaultGlobalIdleS))
	}
	return &caps
}

// capMs converts a cap to ms. An unset cap is +Inf.
func capMs(seconds *float64) float64 {
	if seconds == nil {
		return math.Inf(1)
	}
	return float64(*seconds * 1000)
}

// gap is a time interval removed from a task's schedule.
type gap struct{ fromMs, toMs float64 }

// moved returns the time that ms maps to once the gap is removed.
func (g gap) moved(ms float64) float64 {
	if ms <= g.fromMs {
		return ms
	}
	return g.fromMs + max(0, ms-g.toMs)
}

// capTaskIdle shortens the pause of a task run that has been idle since sinceMs. A trailing pause is queued,
// so that capGlobalIdle can shorten it too.
func (d *Driver) capTaskIdle(p *taskRun, sinceMs float64) {
	if d.caps == nil || d.halted() || p.running > 0 {
		return
	}
	if p.finished() && p.endMs > sinceMs {
		d.queue.push(queuedCall{atMs: p.endMs, order: p.order, run: p, node: none})
		p.unreleased++
		d.waiting++
	}
	sinceMs = max(sinceMs, p.busyMs)
	g := gap{sinceMs + capMs(d.caps.TaskS), p.nextMs()}
	if g.toMs > g.fromMs && !p.finished() {
		d.countShift(g, p)
		d.alone.skip(sinceMs, g)
		d.queue.bringForward(p, g)
		p.removeGap(g)
	}
}

// nextMs returns when the first queued node of a task run is due, or else when the task ends.
func (p *taskRun) nextMs() float64 {
	if p.queued == 0 {
		return p.endMs
	}
	ms := math.Inf(1)
	for i := range p.nodes {
		if n := &p.nodes[i]; n.queued {
			ms = min(ms, n.readyMs)
		}
	}
	return ms
}

// capGlobalIdle shortens the pauses of all tasks while nothing is in flight, and reports whether it did.
func (d *Driver) capGlobalIdle() bool {
	if d.caps == nil || d.running > 0 || len(d.queue) == 0 {
		return false
	}
	g := gap{max(d.nowMs, d.idleMs+capMs(d.caps.GlobalS)), d.queueMs()}
	if g.toMs <= g.fromMs || d.nextStartMs(d.nowMs) <= g.fromMs {
		return false
	}
	d.removeGapFromAll(g)
	return true
}

// removeGapFromAll removes a gap from all tasks.
func (d *Driver) removeGapFromAll(g gap) {
	d.countShift(g, nil)
	queued := d.queue
	moved := map[*taskRun]bool{}
	d.queue = d.queue[:0]
	for _, q := range queued {
		q.atMs = g.moved(q.atMs)
		moved[q.run] = true
		d.queue.push(q)
	}
	for p := range moved {
		p.removeGap(g)
	}
}

// removeGap moves the times of the task's nodes, tools and end. The caller moves its entries in the queue.
func (p *taskRun) removeGap(g gap) {
	p.endMs = g.moved(p.endMs)
	for i := range p.nodes {
		p.nodes[i].readyMs = g.moved(p.nodes[i].readyMs)
	}
	if p.result == nil {
		return
	}
	for i, s := range p.result.Tools {
		if endMs := s.StartMs + s.Ms; endMs > g.fromMs {
			p.result.Tools[i] = metrics.Span{StartMs: g.moved(s.StartMs), Ms: g.moved(endMs) - g.moved(s.StartMs)}
		}
	}
}
