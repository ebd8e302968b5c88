package ranking

import (
	"cmp"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// columnsByHeading has short headings for the tables of the tests.
var columnsByHeading = map[string]string{
	"clients": "arrival.concurrency", "users": "arrival.users", "rate": "arrival.rate", "scale": "arrival.scale",
	"in": summarykey.TotalInputTokens, "out": summarykey.TotalOutputTokens,
	"$/h": "usd_per_hour", "$/M": study.PriceColumn, "$": summarykey.USD,
	"tok/s": summarykey.OutputThroughput, "tok/s/GPU": study.PerGPUColumn,
	"TTFT": summarykey.MeanTTFTMs, "p99": "p99_ttft_ms", "TPOT": summarykey.MeanTPOTMs, "E2E": summarykey.MeanE2EMs,
	"end": summarykey.DurationMs, "sent": summarykey.NumRequests, "done": study.CompletedColumn,
}

// rank reads a table of trials, whose first line has the headings, and ranks them. The leading columns are the axes.
// Unless the table says otherwise, a trial passes on one GPU. A dash is an empty cell.
func rank(s study.Sweep, table string) (*study.Sweep, *Ranking) {
	lines := strings.Split(strings.TrimSpace(table), "\n")
	var columns []string
	for _, heading := range strings.Fields(lines[0]) {
		column := cmp.Or(columnsByHeading[heading], heading)
		columns = append(columns, column)
		if column == "setup" || column == study.SeedAxis || study.IsLoadAxis(column) {
			s.Axes = append(s.Axes, column)
		}
	}

	var records []study.DetailedRecord
	for _, line := range lines[1:] {
		record := study.Record{"status": "ok", "gpus": "1", "meets": "true"}
		for i, cell := range strings.Fields(line) {
			record[columns[i]] = strings.TrimPrefix(cell, "-")
		}

		detailed := study.DetailedRecord{Record: record}
		for code := range strings.SplitSeq(record["findings"], ",") {
			finding := metrics.Finding{Code: code, Weight: metrics.Weight(record["weight"])}
			finding.Advice.Key, finding.Advice.Value = tunable.MaxModelLen, record["context"]
			detailed.Findings = append(detailed.Findings, finding)
		}
		records = append(records, detailed)
	}
	return &s, Of(&s, records)
}

// nameOf joins a trial's labels, or returns "" for nil.
func nameOf(s *study.Sweep, t *Trial) string {
	if t == nil {
		return ""
	}

	var labels []string
	for _, axis := range s.Axes {
		labels = append(labels, t.Record[axis])
	}
	return strings.Join(labels, " ")
}

func withSLO(s study.Sweep, sla metrics.SLA) study.Sweep {
	s.Target = study.Target{SLA: &sla, Attain: 0.99}
	return s
}

var (
	fixedClients = study.Sweep{Load: &metrics.Load{Concurrency: new(32)}}
	burstJob     = study.Sweep{Job: true, Load: &metrics.Load{SingleCalls: true}}
	clientsJob   = study.Sweep{Job: true, Load: &metrics.Load{SingleCalls: true, Concurrency: new(32)}}
	limitOnTTFT  = metrics.SLA{TTFTMs: new(1000.0)}
	limitOnTPOT  = metrics.SLA{ITLMs: new(50.0)}
)

type rankingCase struct {
	name                   string
	sweep                  study.Sweep
	trials                 string
	wantChosen, wantLeader string // the leader in speed is checked only if it is set
}

func checkCases(t *testing.T, cases []rankingCase) {
	t.Helper()
	for _, c := range cases {
		s, k := rank(c.sweep, c.trials)

		expect.Equal(t, c.name, nameOf(s, k.Chosen()), c.wantChosen)
		if c.wantLeader != "" {
			expect.Equal(t, c.name+": the leader", nameOf(s, k.Speed.Leader()), c.wantLeader)
		}
	}
}

// Each case fails under a rule that is simpler than the steps, and whose choice a user would regret.
func TestNoSimplerRuleDecides(t *testing.T) {
	checkCases(t, []rankingCase{
		{
			name:  "clients open with the fastest setup, and not with the cheapest token",
			sweep: fixedClients,
			trials: `
				setup gpus tok/s tok/s/GPU
				TP1   1    135   135
				TP2   2    210   105
				TP4   4    300   75`,
			wantChosen: "TP1",
			wantLeader: "TP4",
		},
		{
			name: "a long queue does not hide the peak",
			trials: `
				clients tok/s meets findings
				1       135   true
				512     2222  false overload`,
			wantChosen: "1",
			wantLeader: "512",
		},
		{
			name: "a limit that holds back the arrivals of a rate is no peak",
			trials: `
				clients tok/s findings
				5       501   concurrency_cap
				64      501   load_not_reached`,
			wantChosen: "64",
		},
		{
			name: "also if arrivals wait only at a limit that fails",
			trials: `
				clients tok/s meets findings
				4       400   false overload,concurrency_cap
				11      501   true  load_not_reached
				64      501   true  load_not_reached`,
			wantChosen: "64",
		},
		{
			name: "also if arrivals wait only with the seed of the lower TTFT",
			trials: `
				seed clients tok/s TTFT findings
				1    11      501   50   load_not_reached
				1    64      501   50   load_not_reached
				2    11      520   48   concurrency_cap
				2    64      520   49   load_not_reached`,
			wantChosen: "1 64",
		},
		{
			name: "the load decides before the cost of a token",
			trials: `
				setup users $/h $/M  tok/s E2E   meets findings
				h100  150   2.8 0.70 1100  2000  true
				h100  500   2.8 0.25 3100  5000  true
				a40   150   0.5 0.20 700   30000 true
				a40   500   0.5 0.19 730   90000 false overload`,
			wantChosen: "h100 500",
		},
		{
			name: "only a passing trial at the same load excuses a queue",
			trials: `
				setup clients tok/s TTFT  meets findings
				slow  64      300   9000  true
				slow  512     310   90000 false overload
				fast  64      2000  200   true
				fast  512     2200  7000  false overload`,
			wantChosen: "fast 64",
		},
		{
			name: "a small gain in E2E does not outweigh a large loss in TTFT",
			trials: `
				setup TTFT E2E
				a     137  9990
				b     100  10000`,
			wantChosen: "b",
			wantLeader: "b",
		},
		{
			name:  "nor does a small gain in throughput",
			sweep: fixedClients,
			trials: `
				setup tok/s TTFT E2E
				a     1001  137  9990
				b     1000  100  10000`,
			wantChosen: "b",
			wantLeader: "a",
		},
		{
			name:  "requests that the end of a timed run cancels are not lost",
			sweep: withSLO(study.Sweep{}, limitOnTTFT),
			trials: `
				setup users sent done p99
				a     10    100  100  50
				a     500   5000 4950 100
				b     500   5000 5000 200`,
			wantChosen: "a 500",
		},
		{
			name:  "the load decides before the complete work",
			sweep: withSLO(study.Sweep{}, limitOnTTFT),
			trials: `
				clients attainment findings
				4       1
				64      0.995      rejected`,
			wantChosen: "64",
		},
	})
}

func TestClientsGetTheMostForTheirMoney(t *testing.T) {
	checkCases(t, []rankingCase{
		{
			name:  "a token counts, and not an hour",
			sweep: fixedClients,
			trials: `
				setup $/h $/M   E2E
				l4    0.5 0.524 1000
				h100  3   0.327 2500`,
			wantChosen: "h100",
		},
		{
			name:  "a faster fleet may cost 5 % more",
			sweep: fixedClients,
			trials: `
				setup $/h $/M   E2E
				a     1   1     9000
				b     2   1.049 4500
				c     4   1.051 2300`,
			wantChosen: "b",
		},
		{
			name:  "without a price for each, the GPUs count",
			sweep: fixedClients,
			trials: `
				setup gpus tok/s tok/s/GPU $/h $/M
				a     2    1500  750       1   0.2
				b     1    1000  1000`,
			wantChosen: "b",
		},
		{
			name:  "on real servers, the throughput counts",
			sweep: fixedClients,
			trials: `
				setup gpus tok/s TTFT
				a     -    1000  100
				b     -    1500  200`,
			wantChosen: "b",
		},
		{
			name:  "a queue that is shorter than a passing one is excused",
			sweep: fixedClients,
			trials: `
				setup tok/s TTFT  meets findings
				h100  4548  22000 false overload
				h20   1316  61000 true`,
			wantChosen: "h100",
		},
		{
			name:  "also with several seeds",
			sweep: fixedClients,
			trials: `
				setup seed tok/s TTFT  meets findings
				h100  1    4548  22000 false overload
				h100  2    4500  23000 false overload
				h20   1    1316  61000 true
				h20   2    1300  62000 true`,
			wantChosen: "h100 1",
		},
		{
			name:  "but not a longer one",
			sweep: fixedClients,
			trials: `
				setup tok/s TTFT  meets findings
				h100  4548  62000 false overload
				h20   1316  61000 true`,
			wantChosen: "h20",
			wantLeader: "h100",
		},
		{
			name:  "nor one with lost requests",
			sweep: fixedClients,
			trials: `
				setup tok/s TTFT  meets findings
				h100  4548  22000 false overload,rejected
				h20   1316  61000 true`,
			wantChosen: "h20",
			wantLeader: "h20",
		},
		{
			name: "nor at a rate",
			trials: `
				setup TTFT  meets findings
				a     22000 false overload
				b     61000 true`,
			wantChosen: "b",
		},
		{
			name: "the setup moves to the lowest load of its peak",
			trials: `
				users tok/s
				4     60
				8     100
				16    100.2
				32    19`,
			wantChosen: "8",
			wantLeader: "8",
		},
		{
			name:  "but not under an SLO",
			sweep: withSLO(study.Sweep{}, limitOnTTFT),
			trials: `
				users tok/s
				8     100
				32    19`,
			wantChosen: "32",
		},
	})
}

func TestAJobIsRankedByItsTotalCostForTheSameWork(t *testing.T) {
	const trials = `
		setup $/h $    end   findings
		less  2   0.02 30000 rejected
		slow  1   0.09 90000
		fast  2   0.07 40000`

	checkCases(t, []rankingCase{
		{name: "a burst", sweep: burstJob, trials: trials, wantChosen: "fast", wantLeader: "less"},
		{name: "clients without an SLO", sweep: clientsJob, trials: trials, wantChosen: "fast"},
		{name: "clients with a deadline", sweep: withSLO(clientsJob, metrics.SLA{E2EMs: new(9e4)}), trials: trials, wantChosen: "fast"},
		{name: "clients with another SLO", sweep: withSLO(clientsJob, limitOnTTFT), trials: trials, wantChosen: "slow"},
		{
			name:  "a smaller job is not a cheaper one",
			sweep: burstJob,
			trials: `
				setup sent $/h $
				small 100  2   1
				large 400  1   2`,
			wantChosen: "large",
		},
	})
}

func TestTheStepsKeepTheirOrder(t *testing.T) {
	const times = `
		setup attainment p99 TTFT E2E
		a     1          100 100  1101
		b     1          200 200  1099
		c     1          300 300  1000`
	forClass := metrics.SLA{Classes: &[]metrics.ClassSLA{{Name: "chat", E2EMs: new(5000.0)}}}

	checkCases(t, []rankingCase{
		{name: "E2E within 10 %, and then TTFT", trials: times, wantChosen: "b", wantLeader: "c"},
		{name: "the same under a limit on TPOT", sweep: withSLO(study.Sweep{}, limitOnTPOT), trials: times, wantChosen: "b"},
		{name: "a limit on TTFT skips E2E", sweep: withSLO(study.Sweep{}, limitOnTTFT), trials: times, wantChosen: "a"},
		{name: "so do limits for classes", sweep: withSLO(study.Sweep{}, forClass), trials: times, wantChosen: "a"},
		{
			name:  "the complete work comes before the price of an hour",
			sweep: withSLO(study.Sweep{}, limitOnTTFT),
			trials: `
				setup $/h attainment in  out findings
				a     2   1          900 100
				b     1   0.995      800 100 rejected`,
			wantChosen: "a",
		},
		{
			name:  "the complete work comes before the attainment",
			sweep: withSLO(study.Sweep{}, limitOnTTFT),
			trials: `
				setup attainment findings
				a     1          clipped
				b     0.995`,
			wantChosen: "b",
		},
		{
			name:  "90 misses of 100 that are allowed come before E2E",
			sweep: withSLO(study.Sweep{}, limitOnTPOT),
			trials: `
				setup sent  attainment E2E
				a     10000 0.991      1000
				b     10000 1          2000`,
			wantChosen: "b",
		},
		{
			name:  "but not 40",
			sweep: withSLO(study.Sweep{}, limitOnTPOT),
			trials: `
				setup sent  attainment E2E
				a     10000 0.996      1000
				b     10000 1          2000`,
			wantChosen: "a",
		},
		{
			name:  "nor two of two",
			sweep: withSLO(study.Sweep{}, limitOnTPOT),
			trials: `
				setup sent attainment E2E
				a     200  0.99       1000
				b     200  1          2000`,
			wantChosen: "a",
		},
		{
			name:  "drafts are ranked by E2E, even under a limit on TTFT",
			sweep: withSLO(study.Sweep{VariesDrafts: true}, limitOnTTFT),
			trials: `
				setup p99 E2E  TPOT
				a     100 1010 5
				b     200 1000 9`,
			wantChosen: "b",
		},
	})
}

func TestTheLoadIsTheProductOfItsAxes(t *testing.T) {
	checkCases(t, []rankingCase{
		{
			name: "the rate is last",
			trials: `
				scale rate
				1     2
				1     8
				2     2
				2     8`,
			wantChosen: "2 8",
		},
		{
			name: "the scale is last",
			trials: `
				rate scale meets
				2    1     true
				2    2     true
				8    1     true
				8    2     false`,
			wantChosen: "8 1",
		},
	})
}

func TestTheLongerRunIsChosenEvenIfTheShortOneDidBetter(t *testing.T) {
	search := withSLO(study.Sweep{}, limitOnTTFT)
	search.Knees = []study.Knee{{Meets: new(8.0), Searched: true}}

	_, k := rank(search, `
		rate attainment
		8    1
		8    0.995`)

	expect.Equal(t, "the chosen row", k.Chosen().Index, 1)
}

func TestALongerRunIsNoRivalOfItsOwnSetup(t *testing.T) {
	search := withSLO(study.Sweep{}, limitOnTTFT)
	search.Knees = []study.Knee{{Meets: new(8.0), Searched: true}}

	s, k := rank(search, `
		rate attainment
		4    1
		16   1
		8    1
		8    0.995`)

	expect.Equal(t, "the load that the longer run confirmed", nameOf(s, k.Chosen()), "8")
	expect.Equal(t, "decisions", k.Choice.Decisions, []Decision{{Figure: Load}})
	expect.Equal(t, "rivals", len(k.Choice.Rivals), 1)
	expect.Equal(t, "the row of the knee", k.Knees[0].Trial.Index, 3)
}

func TestTheChosenSetupLeadsEqualKneesAlthoughTwoLoadsVary(t *testing.T) {
	grid := withSLO(study.Sweep{}, limitOnTPOT)
	grid.Knees = []study.Knee{
		{Labels: []string{"slow", "64"}, Meets: new(6.0)},
		{Labels: []string{"fast", "64"}, Meets: new(6.0)},
	}

	s, k := rank(grid, `
		setup clients rate attainment E2E
		slow  64      2    1          4900
		slow  64      6    1          5900
		fast  64      2    1          1400
		fast  64      6    1          1700`)

	expect.Equal(t, "the chosen setup", k.Chosen().Record["setup"], "fast")
	expect.Equal(t, "the first knee", nameOf(s, k.Knees[0].Trial), "fast 64 6")
}

func TestTheClosestTrialMayLackAVerdict(t *testing.T) {
	s, k := rank(withSLO(study.Sweep{}, limitOnTTFT), `
		setup attainment p99  meets
		a     0.9        1500 false
		b     1          600  -
		c     1          500  -`)

	expect.Equal(t, "chosen", nameOf(s, k.Chosen()), "")
	expect.Equal(t, "closest", nameOf(s, k.Closest), "c")
}

func TestOnlySetupsRankAJobWithoutPricesByItsGPUHours(t *testing.T) {
	s, ofSweep := rank(burstJob, `
		setup gpus gpu_hours
		small 1    3
		quick 2    2`)
	records := []study.DetailedRecord{ofSweep.Trials[0].DetailedRecord, ofSweep.Trials[1].DetailedRecord}

	expect.Equal(t, "a sweep", nameOf(s, ofSweep.Chosen()), "small")
	expect.Equal(t, "setups", nameOf(s, OfSetups(s, records).Chosen()), "quick")
}
