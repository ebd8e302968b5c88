package workload

import (
	"fmt"
	"io"

	"github.com/reprise-sim/reprise/trace"
)

// read fetches and validates the next task.
func (d *Driver) read() {
	t, err := d.source.Next()
	d.nextTask = nil
	d.nextOrder++
	if err == nil {
		err = d.starts.setNext(t)
	}
	if err == nil && !isSingleCall(t) {
		err = checkTask(t, d.speedup)
	}
	switch err {
	case nil:
		d.nextTask = t
		if d.announce != nil {
			d.announceStart(t, d.starts.earliest(d.nowMs))
		}
	case io.EOF:
	default:
		d.err = fmt.Errorf("trace: %w", err)
	}
}

// start admits the next task at startMs and queues its first calls. A single call bypasses the queue
// unless simultaneous calls need sorting.
func (d *Driver) start(startMs float64, buf []Call) []Call {
	t := d.nextTask
	order := d.nextOrder
	d.starts.taskStarts()
	d.meter.recordStart(t, startMs)
	d.counts.Tasks++
	d.read()
	if d.profile != nil {
		d.countProfileStart(t, int(order), startMs)
	}
	watchesEnds := d.overtime != nil || d.alone != nil
	if d.inTaskOrder() && isSingleCall(t) && !watchesEnds {
		d.reportSingleCall(t, startMs)
		c := d.call(t, sentCall{sentMs: startMs, taskMs: startMs})
		c.Last = true
		return append(buf, c)
	}
	d.begin(t, order, startMs)
	return buf
}

// begin queues the first calls of a task.
func (d *Driver) begin(t *trace.Task, order int64, startMs float64) {
	p := newTaskRun(t, order, startMs, d.speedup, &d.queue, d.runsTool)
	p.announce = d.announce
	p.byID = d.aisimulate
	p.startMs = startMs
	if c, ok := d.resumePoints[t]; ok {
		delete(d.resumePoints, t)
		p.resumed = true
		p.recordedMs = c.recordedMs
		p.busyMs = startMs + c.busyMs
	}
	d.reportStart(p, startMs)
	d.await(p, startMs)
	d.alone.begin(startMs)
	if d.recordedTurns != nil {
		p.startRecorded(d.recordedTurns)
	} else {
		p.start()
	}
	d.waiting += p.unreleased
	d.finishIfDone(p, startMs)
}

// send releases a queued call.
func (d *Driver) send(q queuedCall, buf []Call) []Call {
	d.waiting--
	if q.node == none { // the last pause of a task is over
		q.run.unreleased--
		d.finishIfDone(q.run, q.atMs)
		return buf
	}
	waiter := q.run // the task run that is told of the call's end
	if d.independent {
		waiter = nil
	}
	c := d.call(q.run.task, sentCall{run: waiter, node: q.node, sentMs: q.atMs, taskMs: q.run.startMs})
	q.run.release(q.node, c.DueMs)
	c.Last = q.run.calls == 0
	d.reportSend(q)
	return append(buf, c)
}

// call allocates the row of a call sent now.
func (d *Driver) call(t *trace.Task, f sentCall) Call {
	node := f.node
	dueMs := f.sentMs
	d.running++
	if t.Nodes[node].Kind == trace.LLM {
		d.counts.Offered++
		d.counts.InFlight++
		d.meter.recordSend(dueMs)
		if d.profiling() {
			d.profile.Send(dueMs)
		}
	}
	return Call{Row: d.rows.add(f), Task: t, Node: node, DueMs: d.starts.arrivalMs(dueMs, d.nowMs), ReadyMs: dueMs}
}

// finishIfDone applies the idle cap after a change at atMs, and ends the task if it is over.
func (d *Driver) finishIfDone(p *taskRun, atMs float64) {
	d.capTaskIdle(p, atMs)
	if !p.finished() {
		return
	}
	if p.endMs <= max(d.nowMs, d.cutOffMs()) { // else its last tool outlasts the profile
		d.reportEnd(p)
	}
	d.stopAwaiting(p)
	d.alone.end(p)
	if d.primingSlots > 0 {
		d.primed()
	} else {
		d.starts.taskEnds(p.endMs)
	}
}
