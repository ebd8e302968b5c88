package measurement

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/workload"
)

func loadStartingAt(startsMs ...float64) *Load {
	var tasks []*trace.Task
	for _, ms := range startsMs {
		tasks = append(tasks, &trace.Task{ReleaseMs: ms, Nodes: []trace.Node{{Extends: -1}}})
	}
	return &Load{Parts: []Part{{Trace: trace.Of(trace.Header{}, tasks...), Arrival: workload.Defaults()}}}
}

func TestClientsStartAsGraduallyAsTheyDid(t *testing.T) {
	load := loadStartingAt(100, 150, 200, 900, 950)

	load.SendAsClients(3, 0)

	arrival := load.Parts[0].Arrival
	expect.Equal(t, "mode", arrival.Mode, workload.ModeConcurrency)
	expect.Equal(t, "clients", *arrival.Concurrency, 3)
	expect.Near(t, "three gaps of 50 ms", arrival.RampS, 0.15)
}

func TestClientsWithARateStartAtEqualGaps(t *testing.T) {
	load := loadStartingAt(100, 150, 200)

	load.SendAsClients(2, 20)

	arrival := load.Parts[0].Arrival
	expect.Equal(t, "process", arrival.Process, "constant")
	expect.Equal(t, "rate", *arrival.Rate, 20)
	expect.Equal(t, "is capped", arrival.Capped(), true)
	expect.Equal(t, "ramp", arrival.RampS, 0)
}

func TestAForgottenTTFTIsComparedNowhere(t *testing.T) {
	times := Times{TTFTMs: 50, TPOTMs: 5, E2EMs: 100}
	load := &Load{Times: []Times{times}, Medians: times, timesByID: map[string]Times{"a": times}}

	load.ForgetTTFTs()

	byID, _ := load.Compares("a")
	for _, left := range []Times{load.Times[0], load.Medians, byID} {
		expect.Same(t, "times", left, Times{TTFTMs: math.NaN(), TPOTMs: 5, E2EMs: math.NaN()})
	}
}
