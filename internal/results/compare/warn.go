package compare

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/human"
	"github.com/reprise-sim/reprise/internal/results/runs"
	"github.com/reprise-sim/reprise/internal/results/stats"
)

var sideNames = [2]string{"base", "new"}

// Caveats returns warnings about the reliability of a run's figures.
func Caveats(r *runs.Run) (list []string) {
	if r.Info.Interrupted {
		list = append(list, r.Name+" was interrupted")
	}
	if faithful := r.Live.Get("faithful"); faithful.Exists() && !faithful.Bool() {
		list = append(list, r.Name+" is not faithful: calls failed or differ from the recording")
	}
	if n := r.Live.Get("warm_cache.calls").Int(); n > 0 {
		list = append(list, fmt.Sprintf("%s found the prompts of %s in a warm cache", r.Name, human.Plural(n, "call")))
	}
	if gone := r.Live.Get("failures.servers_gone.0"); gone.Exists() {
		list = append(list, fmt.Sprintf("%s lost the server %s", r.Name, gone))
	}
	if valid := r.Live.Get("valid"); valid.Exists() && !valid.Bool() {
		list = append(list, r.Name+" is invalid: the client did not keep up")
	} else if r.Live.Get("lag.degraded").Bool() {
		list = append(list, fmt.Sprintf("%s sent calls late: p99 lag %s", r.Name, human.Duration(r.Live.Get("lag.p99_ms").Num)))
	}
	return list
}

func (c *comparison) warn() {
	for _, r := range c.all {
		c.Warnings = append(c.Warnings, Caveats(r.Run)...)
	}
	for side := range c.sides {
		if c.Method == Repeats {
			c.warnOfOrder(side)
		}
		if c.sides[side][0].IsLive() {
			c.warnOfGroups(side)
		}
	}
}

func (c *comparison) warnOfOrder(side int) {
	byStart := func(a, b *run) int { return a.Info.Wall.Started.Compare(b.Info.Wall.Started) }
	if byStart(slices.MaxFunc(c.sides[side], byStart), slices.MinFunc(c.sides[1-side], byStart)) < 0 {
		c.Warnings = append(c.Warnings, fmt.Sprintf("all %s runs started before all %s runs, so a drift over time looks like a difference; "+
			"reprise replay --against interleaves the order", sideNames[side], sideNames[1-side]))
	}
}

func (c *comparison) warnOfGroups(side int) {
	for _, f := range c.Figures {
		if lower, found := stats.Groups(f.values[side]); f.Primary && found {
			x := stats.Sorted(f.values[side])
			c.Warnings = append(c.Warnings, fmt.Sprintf("the %s runs fall into two groups of %d and %d whose %s is %s apart; something changed between runs",
				sideNames[side], lower, len(x)-lower, f.Label, human.Percent(stats.Mean(x[lower:])/stats.Mean(x[:lower])-1)))
			return
		}
	}
}
