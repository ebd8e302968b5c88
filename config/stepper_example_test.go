package config_test

import (
	"fmt"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/metrics"
	sim "github.com/reprise-sim/reprise/simulate"
	"github.com/reprise-sim/reprise/token"
)

// A controller under test drives a simulated service: the only instance crashes, and the
// controller starts another.
func ExampleServing_Stepper() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}

	c, err := config.Load(config.Sources{Served: true, Set: []string{
		"latency={model: fixed, prefill_ms: 100, decode_ms: 100}", "cluster.scaling.startup_ms=500",
	}})
	check(err)
	service, err := config.PrepareServing(c, config.Options{})
	check(err)

	s := service.Stepper(func(n sim.News) {
		fmt.Println("instance", n.State.Instance, "tokens at", n.TokenMs)
	})
	_, err = s.Submit(&sim.Offer{
		Label:     metrics.Label{Request: "a"},
		Prompt:    token.Stream(1, 100),
		MaxTokens: 4,
	})
	check(err)

	for ms := 0.0; s.Open() > 0; ms += 250 {
		check(s.Advance(ms))
		if len(s.Instances()) == 0 {
			check(s.Scale("", "", 1))
		}
		if ms == 250 {
			check(s.Fail(fleet.Fault{Kind: fleet.Crash, Instance: new(0)}))
		}
		check(s.Decide())
	}

	end, err := s.Close("")
	check(err)
	result, err := service.Finish(end)
	check(err)
	fmt.Println("resumed:", result.Summary.Faults.Resumed)
	// Output:
	// instance 0 tokens at [100 200]
	// instance 1 tokens at [1100 1200]
	// resumed: 1
}
