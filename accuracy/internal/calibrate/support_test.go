package main

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/models/calibration"
)

func TestATermOfOnePublisherStaysWithIt(t *testing.T) {
	p := &problem{data: &data{}}
	for _, run := range []struct {
		publisher, generation string
		share                 float64
	}{{"a", "hopper", 0.5}, {"b", "hopper", 0.5}, {"b", "ampere", 0.5}, {"a", "ada", 0.001}, {"b", "ada", 0.5}} {
		pool := timed{Cell: p.cell(cell{Scope: calibration.Scope{Generation: run.generation, Source: run.publisher}})}
		pool.Parts[0] = run.share
		p.used = append(p.used, &sample{SimulatedMs: 1, Pools: []timed{pool}})
	}
	want := map[string]string{"": "", "hopper": "", "ampere": "b", "ada": "b"}
	for generation := range want {
		p.unknowns = append(p.unknowns, unknown{scope: calibration.Scope{Generation: generation}})
	}
	p.confine(func(*unknown) bool { return true })
	for _, u := range p.unknowns {
		if u.scope.Source != want[u.scope.Generation] {
			t.Errorf("%+v, want the publisher %q", u.scope, want[u.scope.Generation])
		}
	}
}
