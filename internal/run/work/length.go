package work

import (
	"cmp"
	"math"

	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/workload"
)

// Length is how long a run sends requests, as far as its load decides that.
type Length struct {
	Ms       float64
	Requests int // 0 if the speed of the servers decides it
	Bound    Bound
}

// Bound says how the time of a [Length] relates to that of the run.
type Bound int

// The bounds of a length.
const (
	About   Bound = iota // the clock decides
	AtLeast              // calls wait for answers, whose times add to it
	AtMost               // a limit on requests may end the run sooner
)

// Length returns the duration of a timed closed loop. It replays any other load on a server that takes no time.
func (p *Prepared) Length() (Length, error) {
	limits := p.spec.Limits
	maxMs := *cmp.Or(limits.MaxSimTimeMs, new(math.Inf(1)))

	options := append([]workload.Option{workload.RecordedWorkers()}, p.DriverOptions...)
	driver, err := workload.New(p.Played, p.DriverArrival, limits, options...)
	if err != nil {
		return Length{}, err
	}
	defer driver.Close()

	var length Length
	if profile := driver.Profile(); profile != nil {
		length.Ms = min(maxMs, profile.CutOffMs-profile.StartMs)
		if limits.Requests != nil {
			length.Bound = AtMost
		}
		return length, nil
	}

	// Every call completes at the instant of its release.
	var calls []workload.Call
	for !driver.Drained() && driver.Next() < maxMs {
		length.Ms = max(length.Ms, driver.Next())
		calls = driver.Release(length.Ms, calls[:0])
		for _, call := range calls {
			outcome := workload.Outcome{
				Status:       metrics.Completed,
				OutputTokens: call.Task.Nodes[call.Node].OutputTokens,
			}
			driver.Done(call.Row, outcome, length.Ms)
		}
	}

	length.Requests = driver.Counts().Offered
	if !driver.Independent() {
		length.Bound = AtLeast
	}
	return length, driver.Err()
}
