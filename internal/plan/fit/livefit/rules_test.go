package livefit

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

func TestALoadSpreadsItsLengthsEvenlyAroundTheirMeans(t *testing.T) {
	all, err := tasks.All(Load{Input: 1000, Output: 100, Requests: 2}.trace("run"))
	expect.NoError(t, err)

	first, second := all[0].Nodes[0], all[1].Nodes[0]
	expect.Equal(t, "id", first.ID, "run-1")
	expect.Equal(t, "line", first.Line, 1)
	expect.Equal(t, "extends", first.Extends, -1)

	// From 70 % to 130 %, the second lies at the fractions of 0.5 + 1.618 and of 0.5 + 1.414.
	expect.Equal(t, "input tokens", second.InputTokens, 770)
	expect.Equal(t, "output tokens", second.OutputTokens, 124)
}

func TestACacheDiffersFromTheDescribedOneBeyond15Percent(t *testing.T) {
	for reported, want := range map[int]int{1149: 0, 1151: 1, 870: 0, 869: 1} {
		var p Probe
		p.compareCaches(1000, reported, "")
		expect.Same(t, reported, len(p.findings), want)
	}

	expect.Same(t, "a counter's slack", tokenTolerance(1000), 42)
}

func TestReplicasMustBeTheDescribedInstancesOrRanks(t *testing.T) {
	plan, err := planOf(baseOf(t, gpuSetting, modelSetting, "cluster.num_instances=3", "engine.dp_size=2"))
	expect.NoError(t, err)

	for _, c := range []struct {
		workers, ranks int
		want           string // whether its metrics cover all, and the error
	}{
		{workers: 0, ranks: 1, want: "false <nil>"},
		{workers: 3, ranks: 1, want: "false <nil>"},
		{workers: 6, ranks: 1, want: "false <nil>"},
		{workers: 1, ranks: 6, want: "true <nil>"},
		{workers: 2, ranks: 1, want: "false*has 2 replicas*configuration has 6"},
	} {
		p := Probe{Server: &Server{Workers: c.workers}}
		p.Server.Settings.Parallel.Data = c.ranks

		err := p.checkFleet(plan)
		expect.Says(t, c, fmt.Sprint(p.metricsCoverAllRanks, err), c.want)
	}
}

func TestOnlyAWholeIndexIsFittedWithoutItsServer(t *testing.T) {
	for want, runs := range map[string][]savedRun{
		"":                  slices.Repeat([]savedRun{{Load: Load{Name: "a", Clients: 1}}}, 5),
		"with 1 of 5 loads": {{Load: Load{Name: "a", Clients: 1}}},
		"of 0 clients":      {{Load: Load{Name: "a"}}},
		`run "../a"`:        {{Load: Load{Name: "../a", Clients: 1}}},
	} {
		dir := t.TempDir()
		expect.Same(t, "empty", stored.In(dir).Kind, stored.None)

		expect.NoError(t, (&runIndex{Server: Server{URL: "http://127.0.0.1"}, Runs: runs}).write(dir))
		expect.Same(t, "written", stored.In(dir).Kind, stored.FitRuns)

		_, err := Open(baseOf(t, gpuSetting, modelSetting), dir)
		expect.Says(t, len(runs), err, want)
	}
}

// A load of 2,000 prompt and 1,000 output tokens leaves the counters a slack of 52 and 42.
func TestCountersBeyondTheSlackOfALoadShowOtherTraffic(t *testing.T) {
	for _, c := range []struct {
		prompts, outputs, running int
		want                      string
	}{
		{prompts: 2052, outputs: 1042, running: 0, want: "|<nil>"},
		{prompts: 2000, outputs: 958, running: 0, want: "|<nil>"},
		{prompts: 2000, outputs: 957, running: 0, want: "|*counted only a part of the 1,000"},
		{prompts: 2053, outputs: 990, running: 0, want: "served other requests with 53 prompt and 0 output"},
		{prompts: 1990, outputs: 1043, running: 0, want: "with 0 prompt and 43 output"},
		{prompts: 2000, outputs: 1000, running: 1, want: "still running"},
	} {
		synctest.Test(t, func(t *testing.T) {
			const page = "vllm:num_requests_running %d\nvllm:prompt_tokens_total %d\nvllm:generation_tokens_total %d\n"
			s := newSite(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, page, c.running, 700+c.prompts, 300+c.outputs)
			}))
			server := newStatusClient("http://server", &s.options.Live)
			defer server.client.Close()
			p := Probe{Server: &Server{}, metricsCoverAllRanks: true}

			before := serverinfo.Activity{Known: true, Prompts: 700, Outputs: 300}
			clause, _, err := p.otherTraffic(t.Context(), server, before, 2000, 1000)

			expect.Says(t, c, fmt.Sprint(clause, "|", err), c.want)
			expect.Same(t, c, clause == "", strings.HasPrefix(c.want, "|"))
		})
	}
}
