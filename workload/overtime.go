package workload

// FinishTasks keeps up the load of a [Profile] beyond its duration, until the tasks that started within
// it have ended. Tasks that a snapshot or a population resumes are not waited for.
func FinishTasks() Option { return func(d *Driver) { d.overtime = &overtime{} } }

// overtime counts the running tasks that started within a profile's duration. While there is one, the profile goes on
// starting tasks, so that each of them ends under the full load.
type overtime struct{ awaited int }

// await makes the profile wait for a task that starts at startMs, if it has to.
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

// stopAwaiting records the end of a task.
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
