package fitting

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/metrics"
)

// busyPair returns the requests of two busy servers whose passes take 1.25 times as long as predicted.
func busyPair(t *testing.T) []logged {
	if testing.Short() {
		t.Skip("takes most of a second")
	}
	return served(t, 400, 30, small("latency.speedup=0.8", "latency.request_us=30000", "cluster.num_instances=2", "cluster.router.mode=round_robin"))
}

func changed(requests []logged, change func(i int, q *logged)) []logged {
	requests = slices.Clone(requests)
	for i := range requests {
		change(i, &requests[i])
	}
	return requests
}

func codesOf(found metrics.Findings) string {
	var codes []string
	for _, f := range found {
		codes = append(codes, f.Code)
	}
	return strings.Join(codes, " ")
}

func TestTheLogsOfGatewaysGiveTheFactorOfTheirServers(t *testing.T) {
	requests := busyPair(t)
	unstated, two := small()[:3], small("cluster.num_instances=2", "cluster.router.mode=round_robin")
	for _, c := range []struct {
		name       string
		change     func(i int, q *logged)
		set        []string
		codes      string
		unstreamed int
	}{
		{"sound", func(int, *logged) {}, unstated, "", 0},
		{"a Service's name", func(_ int, q *logged) { q.pod = 7 }, two, "", 0},
		{"more names than instances", func(i int, q *logged) { q.pod = i % 5 }, two, "description_in_doubt", 0},
		{"stamped at the end", func(_ int, q *logged) { q.atMs += q.e2eMs }, unstated, "trace_reading", 0},
		{"partly streamed", func(i int, q *logged) {
			if i%4 == 0 {
				q.ttftMs = q.e2eMs
			}
		}, unstated, "", 100},
	} {
		o := mustCorrect(t, logOf(t, changed(requests, c.change), "ttft_ms", "latency_ms", "pod"), c.set)
		if !near(o.Card.Weights[0], 1.25, 0.01) || codesOf(o.Findings) != c.codes || o.Loads[0].Unstreamed != c.unstreamed {
			t.Errorf("%s: factor %.3f, %d not streamed, %v", c.name, o.Card.Weights[0], o.Loads[0].Unstreamed, o.Findings)
		}
	}
}

func TestOneNameIsNoEvidenceOfOneInstance(t *testing.T) {
	log := logOf(t, served(t, 30, 4, small()), "ttft_ms", "latency_ms", "pod")
	if _, err := correct(t, log, small()[:3]); err == nil || !strings.Contains(err.Error(), "want --instances") {
		t.Errorf("got %v", err)
	}
}

func TestASimulationDoubtsStampsAtTheEnd(t *testing.T) {
	starts := busyPair(t)
	ends := changed(starts, func(_ int, q *logged) { q.atMs += q.e2eMs })
	doubted := func(requests []logged) bool {
		return simulate(t, logOf(t, requests, "ttft_ms", "latency_ms", "pod"), nil, small("cluster.num_instances=2")...).Findings.Has("trace_reading")
	}
	if doubted(starts) || !doubted(ends) {
		t.Errorf("starts are doubted: %v; ends: %v", doubted(starts), doubted(ends))
	}
}

func TestManyRowsWithoutCountsPutAFitInDoubt(t *testing.T) {
	requests := busyPair(t)
	for _, c := range []struct {
		every int
		codes string
	}{{50, ""}, {7, "rows_left_out"}} {
		lacking := changed(requests, func(i int, q *logged) {
			if i%c.every == 0 {
				q.output = 0
			}
		})
		o := mustCorrect(t, logOf(t, lacking, "ttft_ms", "latency_ms", "pod"), small()[:3])
		repeated := simulate(t, logOf(t, requests[:20]), nil, small(fittedBy(t, o)...)...).Findings.Has("rows_left_out")
		if codesOf(o.Findings) != c.codes || repeated != (c.codes != "") {
			t.Errorf("one row in %d: %v; repeated: %v", c.every, o.Findings, repeated)
		}
	}
}
