package workload

// FinishTasks keeps up the load of a [Profile] beyond its duration, until all tasks that started within that duration
// have ended. Tasks that a snapshot or a population resumes in their middle are not waited for.
func FinishTasks() Option { return func(d *Driver) { d.overtime = &overtime{} } }

// overtime counts the awaited tasks: those that started within a profile's duration and are still running. While any is
// left, the profile goes on starting further tasks, so that every awaited task ends under the full load.
type overtime struct{ awaited int }

// await makes the profile wait for a task that starts at startMs, if [FinishTasks] applies to that task.
func (d *Driver) await(p *taskRun, startMs float64) {
	if d.overtime == nil || !d.profiling() {
		return
	}
	if startsWithin := !p.resumed && startMs < d.profile.CutOffMs; startsWithin {
		p.awaited = true
		d.overtime.awaited++
	}
}

// awaits reports whether the end of a profile depends on tasks that are still running.
func (d *Driver) awaits() bool { return d.overtime != nil && d.overtime.awaited > 0 }

// stopAwaiting records the end of a task. The last awaited task ends the overtime.
func (d *Driver) stopAwaiting(p *taskRun) {
	if !p.awaited {
		return
	}
	d.overtime.awaited--
	if !d.awaits() && !d.halted() {
		d.endOvertime()
	}
}

// endOvertime moves the deadlines of a profile that has outlasted its duration to the present.
func (d *Driver) endOvertime() {
	if lateMs := d.nowMs - d.profile.CutOffMs; lateMs > 0 {
		d.profile.OvertimeMs += lateMs
		d.profile.cutOffAt(d.nowMs)
	}
}
