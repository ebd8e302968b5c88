package study

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestEachAxisIsWordedWithItsUnitAndPreposition(t *testing.T) {
	for _, c := range []struct{ axis, label, want string }{
		{tunable.GPU, "l4", "on l4"},
		{tunable.Instances, "1", "with 1 instance"},
		{"cluster.prefill.num_instances", "2", "with 2 prefill instances"},
		{tunable.MaxLoRAs, "1", "with max_loras 1"},
		{tunable.Weights, "fp8", "with fp8 weights"},
		{"trace.input", "4000", "with 4,000 input tokens"},
		{tunable.HostGiB, "2048", "with 2,048 GiB of CPU offload"},
		{"variant", "strict", "with variant strict"},
		{"arrival.users", "1", "at 1 user"},
		{"arrival.users", "1200", "at 1,200 users"},
		{"arrival.rate", "0.015", "at 0.015 requests/s"},
		{"arrival.scale", "1", "at 1 × the traffic"},
		{"arrival.concurrency", "8", "at concurrency 8"},
		{tunable.GPU, "", ""},
	} {
		place := Place{Axes: []string{c.axis}, Labels: []string{c.label}, IsGenerated: true}

		expect.Equal(t, c.axis, place.Where(), c.want)
	}
}

func TestAPlaceNamesItsGPUFirstAndItsLoadLast(t *testing.T) {
	place := Place{
		Axes:   []string{"arrival.rate", tunable.TensorParallel, tunable.GPU, tunable.Router},
		Labels: []string{"2", "4", "l4", "random"},
	}

	expect.Equal(t, "where", place.Where(), "on l4 with TP4 and router random at 2 arrivals/s")
}

func TestAnArrivalProcessIsWorded(t *testing.T) {
	for process, want := range map[string]string{"burst": "with all requests sent at once", "gamma": "with gamma arrivals"} {
		place := Place{Axes: []string{"arrival.process"}, Labels: []string{process}}

		expect.Equal(t, process, place.Where(), want)
	}
}
