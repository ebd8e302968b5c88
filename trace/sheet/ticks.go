package sheet

import (
	"cmp"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// The steps of the coarse clocks that logs have.
const (
	secondMs = 1000
	minuteMs = 60 * secondMs
)

// ticks counts the rows of each whole second.
type ticks map[float64]int

// fileTicks holds the ticks of each file, during validation. They are nil once a row has a finer time, or none.
type fileTicks map[*fileLayout]ticks

func (all fileTicks) add(f *fileLayout, ms float64) {
	switch t, seen := all[f]; {
	case seen && t == nil:
	case math.Mod(ms, secondMs) != 0:
		all[f] = nil
	case seen:
		t[ms]++
	default:
		all[f] = ticks{ms: 1}
	}
}

// zeroMs returns what a file's clock shows at time 0 of the trace.
func (f *format) zeroMs(one *fileLayout) float64 {
	if !one.clock.date {
		return 0
	}
	return float64(f.firstDate.Add(f.origin).UnixMicro()) / 1e3
}

// stepMs returns the step to which a clock has cut the times, or 0 if the rows of one time came together.
// Under a coarse clock many ticks follow each other directly, and a tenth of the rows share theirs with the row
// before. Bursts of one size are deliberate, unless they may be a steady rate: inSeconds says that the log
// has a wall clock which it writes without fractions.
func (t ticks) stepMs(inSeconds bool) float64 {
	const fewestSeconds, fewestMinutes = 10, 2 // ticks that follow another
	times := slices.Sorted(maps.Keys(t))
	stepMs, fewest := float64(minuteMs), fewestMinutes
	if slices.ContainsFunc(times, func(ms float64) bool { return math.Mod(ms, minuteMs) != 0 }) {
		stepMs = secondMs
		fewest = fewestSeconds
	}
	rows := 0
	following := 0
	alike := 0
	for _, ms := range times {
		rows += t[ms]
		if t[ms-stepMs] > 0 {
			following++
		}
		if t[ms-stepMs] == t[ms] {
			alike++
		}
	}
	isDense := following >= fewest && 10*(rows-len(times)) >= rows
	mayBeSteady := inSeconds && stepMs == secondMs
	isDeliberate := 4*alike >= 3*following && !mayBeSteady
	if !isDense || isDeliberate {
		return 0
	}
	return stepMs
}

// spreading moves groups of consecutive arrivals to random times, and keeps their order. The zero value moves none.
type spreading struct {
	widthMs     float64 // the rows of one time are spread over so long
	stepMs      float64 // the time between two ticks of the clock
	phaseMs     float64 // how long after a tick the trace begins
	newestFirst bool    // the log lists the rows of one time from the last to the first
}

// fraction matches a time that is written with parts of a second.
var fraction = regexp.MustCompile(`(^\d+|:\d\d)[.,]\d`)

// chooseSpreading returns the spreading that undoes a coarse clock. Published traces keep their times, and so do the
// results of runs.
func (f *format) chooseSpreading(all fileTicks, report *trace.Report) spreading {
	var one *fileLayout // the first with whole seconds
	t := ticks{}
	for _, in := range f.inputs {
		for ms, rows := range all[f.files[in]] {
			one = cmp.Or(one, f.files[in])
			t[ms] += rows
		}
	}
	if one == nil || one.id >= 0 || !f.options.guesses() || f.options.Seconds {
		return spreading{}
	}
	isWallClock := one.clock.date || one.clock.unix
	isFine := fraction.MatchString(one.first) || one.clock.unix && one.clock.unit != seconds
	stepMs := t.stepMs(isWallClock && !isFine)
	isMooncake := f.options.Milliseconds && !isWallClock
	if stepMs == 0 || isMooncake {
		return spreading{}
	}
	stepsBack := report.OutOfOrder // a log that is sorted from its end has one for each tick
	newestFirst := 2*stepsBack > len(t) && stepsBack < len(t)
	return spreading{widthMs: stepMs, stepMs: stepMs, phaseMs: math.Mod(f.zeroMs(one), stepMs), newestFirst: newestFirst}
}

// tick returns the number of the last tick at or before a task's time, and whether that is its time. Only a file
// with a finer clock has rows between the ticks.
func (s spreading) tick(task *trace.Task) (number float64, exact bool) {
	const roundingMs = 0.01
	ms := task.ReleaseMs + s.phaseMs + roundingMs
	return math.Floor(ms / s.stepMs), math.Mod(ms, s.stepMs) < 2*roundingMs
}

// spreader is a source with a [spreading].
type spreader struct {
	trace.Source
	spreading
	group []*trace.Task // moved, and not yet returned
	ahead *trace.Task   // the first of the next group
	ended bool
	draws uint64
}

func (s *spreader) Next() (*trace.Task, error) {
	if len(s.group) == 0 {
		if err := s.readGroup(); err != nil {
			return nil, err
		}
		s.moveGroup()
	}
	task := s.group[0]
	s.group = s.group[1:]
	return task, nil
}

// readGroup reads at least one task, or returns an error.
func (s *spreader) readGroup() (err error) {
	for !s.ended {
		if s.ahead != nil {
			s.group = append(s.group, s.ahead)
		}
		s.ahead, err = s.Source.Next()
		switch {
		case err == io.EOF:
			s.ended = true
		case err != nil:
			return err
		case s.isComplete():
			return nil
		}
	}
	if len(s.group) == 0 {
		return io.EOF
	}
	return nil
}

func (s *spreader) isComplete() bool {
	if len(s.group) == 0 {
		return false
	}
	current, _ := s.tick(s.group[0])
	next, _ := s.tick(s.ahead)
	return next != current
}

// moveGroup draws whole milliseconds. The draws have no seed, so that all commands read a log alike.
func (s *spreader) moveGroup() {
	fromMs := s.group[0].ReleaseMs
	moved := s.group
	for len(moved) > 0 {
		if _, isCoarse := s.tick(moved[len(moved)-1]); isCoarse {
			break
		}
		moved = moved[:len(moved)-1]
	}
	if s.newestFirst {
		slices.Reverse(moved)
	}
	times := make([]float64, len(moved))
	for i := range times {
		s.draws++
		times[i] = fromMs + float64(uint64(token.Chain(1, s.draws))%max(1, uint64(s.widthMs)))
	}
	slices.Sort(times)
	for i, task := range moved {
		tasks.Move(task, times[i]-task.ReleaseMs)
		task.ReleaseMs = times[i] // Move rounds, which could swap equal times
	}
	slices.SortStableFunc(s.group, func(a, b *trace.Task) int { return cmp.Compare(a.ReleaseMs, b.ReleaseMs) })
}
