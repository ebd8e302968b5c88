package compare

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAGateAcrossReleasesNeedsTheSameMeasuring(t *testing.T) {
	const (
		whole        = `{"assumed": {}, "warm_up_s": null, "window_s": null}`
		coldWindow   = `{"assumed": {}, "warm_up_s": 0, "window_s": 60}`
		warmWindow   = `{"assumed": {}, "warm_up_s": 15, "window_s": 45}`
		longerWindow = `{"assumed": {}, "warm_up_s": 20, "window_s": 70}`
		log          = `{"warm_up_s": null}`
	)
	run := func(version, load string, seed int) runFixture {
		return runFixture{version: version, load: load, seed: seed, windowed: load != whole && load != log}
	}

	for name, test := range map[string]struct {
		base, new runFixture
		reason    string // "" if the gate is decided
	}{
		"a new warm-up": {
			base: run("0.18.0", whole, 42), new: run("0.19.0", warmWindow, 42),
			reason: "*0.18.0 and 0.19.0, and only one has a warm-up. Run the baseline again",
		},
		"a new window": {
			base: run("0.18.0", whole, 42), new: run("0.19.0", coldWindow, 42),
			reason: "*only one is measured in a window. Run the baseline again",
		},
		"a new seed": {
			base: run("0.19.0", warmWindow, 42), new: run("0.20.0", warmWindow, 5),
			reason: "*different seeds. Run the baseline again*--seed 42",
		},
		"windows of other lengths": {base: run("0.19.0", warmWindow, 42), new: run("0.20.0", longerWindow, 42)},
		"a log with another seed":  {base: run("0.19.0", log, 42), new: run("0.20.0", log, 5)},
		"one release":              {base: run("0.20.0", whole, 42), new: run("0.20.0", warmWindow, 5)},
	} {
		for scale, decided := range map[float64]Outcome{1: Passed, 2: Failed} {
			test.new.scale = scale
			gate := Options{Gates: []Gate{{Key: "p90_ttft", Limit: 0.1}}}

			simulated, err := compareFixturePair(t, test.base, test.new, gate)
			expect.NoError(t, err)
			replayed, err := compareFixtures(t, liveRepeats(5, test.base), liveRepeats(5, test.new), gate)
			expect.NoError(t, err)

			for _, result := range []*Result{simulated, replayed} {
				if test.reason == "" {
					expect.Equal(t, name, result.StaleBaseline, "")
					continue
				}
				expect.Equal(t, name, result.GateOutcome(), Undecided)
				expect.Says(t, name, result.Unchecked[0], "no gate can be decided"+test.reason)
			}
			if test.reason == "" {
				expect.Equal(t, name, simulated.GateOutcome(), decided)
			}
		}
	}
}

func TestSeveralSeedsAreGatedAcrossReleasesIfBothSidesHaveThem(t *testing.T) {
	side := func(version string, seeds ...int) (fixtures []runFixture) {
		for _, seed := range seeds {
			fixtures = append(fixtures, runFixture{version: version, seed: seed, load: `{"assumed": {}}`})
		}
		return fixtures
	}
	gate := Options{Gates: []Gate{{Key: "p90_ttft", Limit: 0.1}}}

	same, err := compareFixtures(t, side("0.19.0", 1, 2, 3), side("0.20.0", 3, 1, 2), gate)
	expect.NoError(t, err)
	other, err := compareFixtures(t, side("0.19.0", 1, 2, 3), side("0.20.0", 4, 5, 6), gate)
	expect.NoError(t, err)

	expect.Equal(t, "the same seeds", same.GateOutcome(), Passed)
	expect.Equal(t, "other seeds", other.GateOutcome(), Undecided)
}

func TestAPilotedStartIsNotGatedAgainstAnotherReleasesColdStart(t *testing.T) {
	run := func(version string, instances int, isPiloted bool) runFixture {
		return runFixture{
			version: version,
			config:  `{"cluster": {"scaling": {"policy": "slo", "startup_ms": 180000}}}`,
			pool:    &metrics.Deployment{Instances: instances, InstancesAssumed: isPiloted},
		}
	}
	piloted := run("0.20.0", 4, true)
	gate := Options{Gates: []Gate{{Key: "p90_ttft", Limit: 0.1}}}

	for name, test := range map[string]struct {
		base runFixture
		want Outcome
	}{
		"a cold start":         {run("0.19.0", 1, false), Undecided},
		"the same size":        {run("0.19.0", 4, false), Passed},
		"another piloted size": {run("0.21.0", 3, true), Passed},
		"one release":          {run("0.20.0", 1, false), Passed},
	} {
		result, err := compareFixturePair(t, test.base, piloted, gate)

		expect.NoError(t, err)
		expect.Equal(t, name, result.GateOutcome(), test.want)
	}
}

func TestAPoolsOwnStartupTimeMakesAColdBaselineStaleToo(t *testing.T) {
	for _, config := range []string{
		`{"cluster": {"decode": {"scaling": {"policy": "slo", "startup_ms": 60000}}}}`,
		`{"cluster": {"buckets": [{"scaling": {"policy": "slo", "startup_ms": 60000}}]}}`,
	} {
		cold := runFixture{version: "0.19.0", config: config, pool: &metrics.Deployment{Instances: 1}}
		piloted := runFixture{version: "0.20.0", config: config, pool: &metrics.Deployment{Instances: 4, InstancesAssumed: true}}

		result, err := compareFixturePair(t, cold, piloted, Options{Gates: []Gate{{Key: "p90_ttft", Limit: 0.1}}})

		expect.NoError(t, err)
		expect.Equal(t, config, result.GateOutcome(), Undecided)
	}
}
