package workload

import (
	"fmt"
	"io"

	"github.com/reprise-sim/reprise/trace"
)

// This file moves a task through the driver. read fetches the task, start admits it when the start policy allows, and
// begin queues its first calls. send releases each call when it is due, and finishIfDone ends the task.

// read fetches and validates the next task, and keeps it in d.nextTask until it starts.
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
		if d.announce != nil { // a live replay prepares its requests ahead of time
			d.announceStart(t, d.starts.earliest(d.nowMs))
		}
	case io.EOF:
	default:
		d.err = fmt.Errorf("trace: %w", err)
	}
}

// start admits the next task at startMs and queues its first calls. As a shortcut, a task of a single call needs no
// taskRun and no queue, and its call goes straight into buf.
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
	// The shortcut does not apply if something needs the end of each task: a profile that waits for its tasks
	// (overtime), or a run that measures task times (alone). Nor does it if the queue must sort simultaneous calls.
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

// begin creates the taskRun of a task, and queues its first calls. order is the task's position in the run.
func (d *Driver) begin(t *trace.Task, order int64, startMs float64) {
	p := newTaskRun(t, order, startMs, d.speedup, &d.queue, d.runsTool)
	p.announce = d.announce
	p.byID = d.aisimulate // AISimulate releases simultaneous calls in the order of their ids
	p.startMs = startMs
	if c, ok := d.resumePoints[t]; ok { // t is the rest of a task that a snapshot or a population has cut
		delete(d.resumePoints, t)
		p.resumed = true
		p.recordedMs = c.recordedMs
		p.busyMs = startMs + c.busyMs
	}
	d.reportStart(p, startMs)
	d.await(p, startMs) // with [FinishTasks], the profile lasts until this task has ended
	d.alone.begin(startMs)
	if d.recordedTurns != nil { // turns: recorded, where calls start at their recorded times and ignore their edges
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
	if q.node == none { // not a call, but the end of a task's last pause, which capTaskIdle has queued
		q.run.unreleased--
		d.finishIfDone(q.run, q.atMs)
		return buf
	}
	waiter := q.run    // the task run that is told of the call's end
	if d.independent { // no release depends on an outcome, so Done need not find the task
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
	if t.Nodes[node].Kind == trace.LLM { // a tool that the loop runs also gets a row, but is not counted
		d.counts.Offered++
		d.counts.InFlight++
		d.meter.recordSend(dueMs)
		if d.profiling() {
			d.profile.Send(dueMs)
		}
	}
	return Call{Row: d.rows.add(f), Task: t, Node: node, DueMs: d.starts.arrivalMs(dueMs, d.nowMs), ReadyMs: dueMs}
}

// finishIfDone is called after each change of a task run at atMs. It shortens the task's next pause if an idle cap
// applies, and ends the task if no call is left.
func (d *Driver) finishIfDone(p *taskRun, atMs float64) {
	d.capTaskIdle(p, atMs)
	if !p.finished() {
		return
	}
	if p.endMs <= max(d.nowMs, d.cutOffMs()) { // a task whose last tool outlasts the profile stays unfinished
		d.reportEnd(p)
	}
	d.stopAwaiting(p)
	d.alone.end(p)
	if d.primingSlots > 0 { // p was a task of priming calls, which holds no slot
		d.primed()
	} else {
		d.starts.taskEnds(p.endMs)
	}
}
