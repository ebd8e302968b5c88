package fleet_test

import (
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/fleet"
)

// PerRate keeps one instance for every so many requests per second. The pool keeps it between min and max.
type PerRate struct {
	IntervalMs float64
	Keys
}

// Keys are the policy's own keys, as in --set policy.rate=8.
type Keys struct {
	Rate float64 `yaml:"rate"`
}

func (p PerRate) FirstMs() float64 { return p.IntervalMs }

func (p PerRate) Tick(s *fleet.Snapshot, targets []int) float64 {
	rate := float64(s.Traffic.Offered) / (s.WindowMs / 1000)
	targets[0] = int(math.Ceil(rate / p.Rate))
	return s.AtMs + p.IntervalMs
}

func init() {
	fleet.Register(fleet.Builder{
		Name: "per_rate", Doc: "one instance for policy.rate requests/s", Keys: []string{"interval_ms"}, Parameters: Keys{Rate: 5},
		New: func(s fleet.Setup) (fleet.Policy, error) {
			return PerRate{s.IntervalMs, s.Parameters.(Keys)}, nil
		},
	})
}

func ExamplePolicy() {
	policy, _ := fleet.New("per_rate", fleet.Setup{Settings: fleet.Defaults()})
	targets := []int{1}

	// 120 requests in 10 s are 12 a second, and an instance takes 5.
	snapshot := &fleet.Snapshot{AtMs: 10_000, WindowMs: 10_000, Traffic: fleet.Traffic{Offered: 120}}
	next := policy.Tick(snapshot, targets)

	fmt.Println(targets, next)
	// Output: [3] 20000
}
