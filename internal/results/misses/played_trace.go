package misses

import (
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/workload"
)

// Played returns the trace t as the run played it, including the copies of tasks that scaling or repeating added. It
// needs no simulation.
func (r *Run) Played(t trace.Trace) (_ trace.Trace, err error) {
	if s := r.Summary.Tasks; s != nil && s.Profile != nil {
		return r.repeatedTasks(t, s.Profile.Users > 0)
	}

	var stored struct{ Arrival workload.Settings }
	if r.Live() || json.Unmarshal(r.Info.Config, &stored) != nil || stored.Arrival.Scale == nil {
		return t, nil
	}

	t, err = workload.Drawn(t, stored.Arrival.DrawnArrivals(), r.Info.Seed)
	if err != nil {
		return nil, err
	}
	return workload.Scaled(t, stored.Arrival, workload.Limits{}, r.Info.Seed)
}

// repeatedTasks returns the first round of a repeated trace,
// and the tasks of later rounds that have a completed call in the run.
func (r *Run) repeatedTasks(t trace.Trace, joinsSessions bool) (_ trace.Trace, err error) {
	if joinsSessions {
		t, err = transform.JoinSessions(t)
		if err != nil {
			return nil, err
		}
	}

	pool, err := transform.LoadForRounds(t, nil)
	if err != nil {
		return nil, err
	}
	positions := r.positionsIn(pool)

	return &tasks.Derived{
		Head:   t.Header(),
		Counts: *t.Report(),
		Open: func() (trace.Source, error) {
			next := 0
			return tasks.Func(func() (*trace.Task, error) {
				if next == len(positions) {
					return nil, io.EOF
				}
				next++
				return pool.Repeated(positions[next-1]), nil
			}), nil
		},
	}, nil
}

// positionsIn lists the positions, for [transform.Pool.Repeated],
// of the whole first round and of the run's tasks in later rounds.
func (r *Run) positionsIn(pool *transform.Pool) (positions []int) {
	indexByID := map[string]int{}
	for i := range pool.Len() {
		indexByID[pool.Repeated(i).ID] = i
		positions = append(positions, i)
	}

	// The id of a repeated task is the original id, the round mark and the number of the round.
	for _, c := range r.calls {
		name, number, _ := strings.Cut(c.Task, tasks.RoundMark)
		round, _ := strconv.ParseUint(number, 10, 31)
		if i, known := indexByID[name]; known && round > 1 {
			positions = append(positions, int(round-1)*pool.Len()+i)
		}
	}

	slices.Sort(positions)
	return slices.Compact(positions)
}
