package livefit

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
)

func TestALoadSpreadsItsLengthsEvenlyAroundTheirMeans(t *testing.T) {
	all, err := tasks.All(Load{Input: 1000, Output: 100, Requests: 2}.trace("run"))
	expect.NoError(t, err)

	first, second := all[0].Nodes[0], all[1].Nodes[0]
	// From 70 % to 130 %, the second lies at the fractions of 0.5 + 1.618 and of 0.5 + 1.414.
	expect.Same(t, "requests", fmt.Sprintln(first.ID, first.Line, first.Extends, second.InputTokens, second.OutputTokens), "run-1 1 -1 770 124\n")

	loads := []Load{
		{Input: 1, Clients: 2},
		{Input: 2, Clients: 9},
		{Input: 3, Clients: 9},
	}
	expect.Same(t, "warm-up", warmUpFor(loads),
		Load{Name: "warm-up", Input: 2, Output: 16, Clients: 9, Requests: 9})
	expect.Same(t, "at least eight", warmUpFor(loads[:1]).Requests, 8)
}

func TestLoadsGrowWithTheRanksAndShrinkWithTheContext(t *testing.T) {
	plan, err := planOf(baseOf(t, gpuSetting, modelSetting, "cluster.num_instances=3", "engine.dp_size=2", "engine.max_num_seqs=10"))
	expect.NoError(t, err)

	// With its spread and the shortest output, the longest load of 6,100 tokens fits half.
	loads, err := planLoads(plan, 3986, 0)
	expect.NoError(t, err)
	expect.Same(t, "loads", loads[:3], []Load{
		{"lone", 250, 50, 6, 18},
		{heavyLoad, 500, 100, 60, 180},
		{"long", 3000, 50, 24, 72},
	})

	for context, want := range map[int]string{128: "", 127: "at least 128 tokens"} {
		_, err = planLoads(plan, context, 0)
		expect.Says(t, context, err, want)
	}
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
		{0, 1, "false <nil>"},
		{3, 1, "false <nil>"},
		{6, 1, "false <nil>"},
		{1, 6, "true <nil>"},
		{2, 1, "false*has 2 replicas*configuration has 6"},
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
		expect.Same(t, "empty", IsFolder(dir), false)

		expect.NoError(t, (&runIndex{Server: Server{URL: "http://127.0.0.1"}, Runs: runs}).write(dir))
		expect.Same(t, "written", IsFolder(dir), true)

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
		{2052, 1042, 0, "|<nil>"}, {2000, 958, 0, "|<nil>"}, {2000, 957, 0, "|*counted only a part of the 1,000"},
		{2053, 990, 0, "served other requests with 53 prompt and 0 output"}, {1990, 1043, 0, "with 0 prompt and 43 output"},
		{2000, 1000, 1, "still running"},
	} {
		synctest.Test(t, func(t *testing.T) {
			const page = "vllm:num_requests_running %d\nvllm:prompt_tokens_total %d\nvllm:generation_tokens_total %d\n"
			s := newSite(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, page, c.running, 700+c.prompts, 300+c.outputs)
			}))
			server := newStatusClient("http://server", &s.options.Live)
			defer server.client.Close()
			p := Probe{Server: &Server{}, metricsCoverAllRanks: true}

			clause, _, err := p.otherTraffic(t.Context(), server, serverinfo.Activity{Known: true, Prompts: 700, Outputs: 300}, 2000, 1000)

			expect.Says(t, c, fmt.Sprint(clause, "|", err), c.want)
			expect.Same(t, c, clause == "", strings.HasPrefix(c.want, "|"))
		})
	}
}
