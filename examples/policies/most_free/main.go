// Command most_free is reprise with one more router. It has every command and flag:
//
//	go run ./examples/policies/most_free simulate examples/mooncake.yaml --router most_free
package main

import (
	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/cmd/cli"
	"github.com/reprise-sim/reprise/routing"
)

// mostFree picks the instance with the most free KV blocks.
type mostFree struct{ loadAlpha float64 }

func (p mostFree) RouteInstance(r *routing.Request, v routing.View, _ float64) (routing.Choice, error) {
	best := routing.NewBest(v, p.loadAlpha)
	for i := range routing.Candidates(v) {
		l := v.Load(i)
		score := float64(l.BlocksUsed - l.BlocksTotal)
		r.Decision.Score(i, score)
		best.Offer(i, score)
	}
	return best.Choice(r, "most_free_blocks")
}

func main() {
	routing.Register(routing.LocalPolicy{
		Mode: "most_free",
		Doc:  "the instance with the most free KV blocks",
		Keys: []string{"load_alpha"},
		New: func(s routing.Settings, _ *arrival.Rand) routing.Placement {
			// With routing.Gauges, `reprise replay` rejects this router, since a client cannot see KV blocks.
			return routing.Immediate(mostFree{s.LoadAlpha}, routing.Views|routing.Gauges)
		},
	})
	cli.Main()
}
