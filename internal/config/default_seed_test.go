package config_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/internal/trace"
)

// generatedSources returns traffic from means, with more settings that spaces separate.
func generatedSources(set string) config.Sources {
	return config.Sources{Set: strings.Fields("trace.input=2000 trace.output=200 " + set)}
}

func TestOnlyVariedLengthsAtARateHaveTheirOwnSeed(t *testing.T) {
	for set, want := range map[string]int64{
		"arrival.rate=2":                                    5,
		"arrival.rate=2 trace.spread=0.3":                   5,
		"arrival.rate=2 arrival.concurrency=8":              5,
		"arrival.rate=2 engine.rules=aisimulate":            5,
		"arrival.rate=2 arrival.process=gamma arrival.cv=2": 5,

		"arrival.rate=2 seed=42":                                 42,
		"arrival.rate=2 seed=0":                                  0,
		"arrival.rate=2 trace.spread=0":                          42,
		"arrival.users=8":                                        42,
		"arrival.concurrency=8":                                  42,
		"arrival.process=burst limits.requests=9 trace.spread=1": 42,
	} {
		base, err := config.LoadBase(generatedSources(set))
		expect.NoError(t, err)

		expect.Equal(t, set+": as written", base.Seed(), want)
		expect.Equal(t, set+": resolved", mustLoad(t, generatedSources(set)).Plan().Seed, want)
	}

	log := sourcesWithPrompts(t, "arrival.rate=2", 1000)
	expect.Equal(t, "a log at a rate", mustLoad(t, log).Seed, 42)
}

func TestTheDefaultSeedFollowsAChangeInCode(t *testing.T) {
	atRate := mustLoad(t, generatedSources("arrival.rate=2"))

	equalLengths, err := atRate.With("trace.spread=0")
	expect.NoError(t, err)
	atRate.Seed = 42
	expect.NoError(t, atRate.Resolve())

	expect.Equal(t, "equal lengths", equalLengths.Seed, 42)
	expect.Equal(t, "an assigned seed", atRate.Seed, 42)
}

func TestAStoredRunAndItsFilesKeepItsSeed(t *testing.T) {
	for set, want := range map[string]int64{"": 5, "seed=42": 42} {
		sources := generatedSources("arrival.rate=2 limits.requests=20 " + set)
		sources.Out = filepath.Join(t.TempDir(), "run")
		first := mustSimulate(t, sources, config.Options{})
		stored := config.Sources{File: filepath.Join(first.Dir, rundir.InfoFile)}

		base, err := config.LoadBase(stored)
		expect.NoError(t, err)
		file := writeFile(t, first.Dir, "config.yaml", string(base.YAML(first.Dir)))

		expect.Equal(t, set+": stored", first.Info.Seed, want)
		expect.Equal(t, set+": derived", slices.Contains(first.Info.Derived, "seed"), false)
		expect.Equal(t, set+": repeated", mustLoad(t, stored).Seed, want)
		expect.Equal(t, set+": from its file", mustLoad(t, config.Sources{File: file}).Seed, want)
	}
}

// shareOfMean returns a figure of the default seed, divided by its mean under other seeds. measure gets the setting of
// a seed, or "".
func shareOfMean(numSeeds int, measure func(seed string) float64) float64 {
	sum := 0.0
	for i := range numSeeds {
		sum += measure(fmt.Sprint(" seed=", 100+i))
	}
	return measure("") / (sum / float64(numSeeds))
}

func TestTheDefaultSampleHasATypicalNumberOfLongPrompts(t *testing.T) {
	const veryLongTokens = 6 * 2000

	share := shareOfMean(30, func(seed string) (count float64) {
		base, err := config.LoadBase(generatedSources("arrival.rate=1" + seed))
		expect.NoError(t, err)
		sample, err := base.OpenTrace()
		expect.NoError(t, err)

		expect.NoError(t, trace.Each(sample, func(task *trace.Task) error {
			if task.Nodes[0].InputTokens > veryLongTokens {
				count++
			}
			return nil
		}))
		return count
	})

	// A count with a mean of 16 has a standard deviation of a quarter of that. The seed 42 has 0.7 times the mean.
	if share < 0.8 || share > 1.25 {
		t.Errorf("the default sample has %.2f times the very long prompts of other seeds", share)
	}
}

func TestTheDefaultSampleHasTypicalMissesNearTheLimit(t *testing.T) {
	slow.Skip(t)

	loads := []string{
		"latency.model_name=qwen3-14b latency.gpu=a100 arrival.rate=1 sla.ttft_ms=2000 sla.tpot_ms=60",
		"latency.model_name=llama-3.1-8b latency.gpu=h100 arrival.rate=7 sla.ttft_ms=500 sla.tpot_ms=30",
		"latency.model_name=llama-3.1-8b latency.gpu=l40s arrival.rate=1.2 sla.ttft_ms=1500 sla.tpot_ms=80",
	}
	for _, load := range loads {
		share := shareOfMean(12, func(seed string) float64 {
			measured := mustSimulate(t, generatedSources(load+seed), config.Options{}).Summary.Measured
			return float64(measured.Calls - measured.Good)
		})

		// A sample that is too easy passes loads that miss, so the lower bound is the tighter one.
		t.Logf("%s: %.2f", load, share)
		if !(share >= 0.85 && share <= 1.35) {
			t.Errorf("%s: the default sample has %.2f times the misses of other seeds", load, share)
		}
	}
}
