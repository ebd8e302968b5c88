package studypage

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestACloseLeadIsDoubtedInWhicheverFigureChoseTheWinner(t *testing.T) {
	const tokenCosts = `
		latency.gpu resolved_gpu meets output_throughput_tok_s usd_per_hour usd_per_million_output_tokens request_throughput_rps mean_e2e_latency_ms
		a           a            true  2000                    3            0.343                         4                      500
		b           b            true  1000                    1            0.321                         2                      1000`

	for _, c := range []struct {
		name   string
		sweep  study.Sweep
		trials string
		want   string // "" if nothing is in doubt
	}{
		{
			name:  "a time that breaks a tie in price",
			sweep: study.Sweep{Target: ttftWithinOneSecond},
			trials: `
				latency.gpu resolved_gpu meets attainment usd_per_hour p99_ttft_ms
				a           a            true  1          10           630
				b           b            true  1          10           518`,
			want: "In p99 TTFT, the lead of b over a is within the prediction error.",
		},
		{
			name:  "the price of an hour is no prediction",
			sweep: study.Sweep{Target: ttftWithinOneSecond},
			trials: `
				latency.gpu resolved_gpu meets attainment usd_per_hour p99_ttft_ms
				a           a            true  1          11           630
				b           b            true  1          10           518`,
		},
		{
			name:  "unless the fleets scale",
			sweep: study.Sweep{Target: ttftWithinOneSecond},
			trials: `
				latency.gpu resolved_gpu meets attainment usd_per_hour gpus
				a           a            true  1          11           2.2
				b           b            true  1          10           2.5`,
			want: "In cost per hour, the lead of b over a is within the prediction error.",
		},
		{
			name:   "the cost of a token for two clients, who always wait",
			sweep:  study.Sweep{Load: &metrics.Load{Concurrency: new(2)}},
			trials: tokenCosts,
			want:   "In cost per token, the lead of b over a is within the prediction error.",
		},
		{
			name:   "but not for twenty users, who wait a tenth of their time",
			sweep:  study.Sweep{Load: &metrics.Load{Users: new(20)}},
			trials: tokenCosts,
		},
	} {
		c.sweep.Axes = []string{tunable.GPU}

		answer := viewOfRecords(&c.sweep, recordsOf(c.trials)).Screen(false)[0].Title

		expect.Equal(t, c.name+": "+answer, strings.Contains(answer, "prediction error"), c.want != "")
		wantAll(t, answer, c.want)
	}
}

func TestACloseLeadNamesTheVariedSettingsThatItsPairShares(t *testing.T) {
	s := &study.Sweep{Target: ttftWithinOneSecond, Axes: []string{tunable.GPU, "cluster.num_instances", "engine.max_num_seqs"}}
	records := recordsOf(`
		latency.gpu resolved_gpu cluster.num_instances engine.max_num_seqs meets attainment usd_per_hour p99_ttft_ms
		a           a            1                     8                   false 0.5        5            3000
		a           a            2                     8                   true  1          10           630
		b           b            1                     8                   false 0.5        5            2000
		b           b            2                     8                   true  1          10           518`)

	answer := viewOfRecords(s, records).Screen(false)[0].Title

	wantAll(t, answer, "the lead of b over a (both with 2 instances) is within the prediction error.")
}

func TestADoubtOfDraftsNamesItsLoadOnce(t *testing.T) {
	s, records := draftSweep("0,1,10,true 2,1,5,true 0,8,20,true 2,8,21,true")

	answer := viewOfRecords(s, records).Screen(false)[0].Title

	wantAll(t, answer, ". The lead of 0 drafts over 2 drafts (both at concurrency 8) is within the prediction error.")
}

func TestARecommendationDoubtsACloseLeadInAPredictedFigure(t *testing.T) {
	fleetOn := func(gpu string, jobUSD float64) *study.Fleet {
		return &study.Fleet{
			GPUs:        1,
			Instances:   1,
			Deployments: []metrics.Deployment{{GPU: gpu, Instances: 1}},
			Job:         &study.Job{EndMs: 1e6, USD: &jobUSD},
		}
	}

	for rivalUSD, isClose := range map[float64]bool{12: true, 13: false} {
		r := &study.Recommendation{Best: fleetOn("a", 10), JobChoice: &study.JobChoice{CheapestByHour: fleetOn("b", rivalUSD)}}

		expect.Equal(t, rivalUSD, strings.Contains(describeJobChoice(r), "within the prediction error"), isClose)
	}

	for rivalLoad, isClose := range map[float64]bool{9: true, 7: false} {
		r := &study.Recommendation{Best: fleetOn("a", 10), MaxLoad: new(10.0)}
		r.Comparisons = []study.Comparison{{MaxLoad: &rivalLoad, AtMaxLoad: fleetOn("b", 10)}}

		expect.Equal(t, rivalLoad, doubtMaxLoad(r) != "", isClose)
	}
}
