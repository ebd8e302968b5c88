package config_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

const splitPools = "cluster.prefill.num_instances=1 cluster.decode.num_instances=1 "

// scheduledSources returns a run of ten minutes whose schedule asks for 3 instances after one minute, for 2 after a
// minute and a half, and for 5 after three minutes.
func scheduledSources(t *testing.T, set string) config.Sources {
	schedule := writeFile(t, t.TempDir(), "schedule.csv", "time_ms,target\n60000,3\n90000,2\n180000,5\n")
	set = "cluster.scaling.policy=schedule cluster.scaling.path=" + schedule + " " + set
	return sourcesWithPrompts(t, set, slices.Repeat([]int{1000}, 11)...)
}

// firstTimeWithReady returns when a run's first pool had that many ready instances, or -1.
func firstTimeWithReady(summary *metrics.Summary, instances int) float64 {
	for _, size := range summary.Scaling.Pools[0].Sizes {
		if size.Ready == instances {
			return size.TimeMs
		}
	}
	return -1
}

func TestOnlyAnAutoscalerOfRealServersAssumesAStartupTime(t *testing.T) {
	const policy = "cluster.scaling.policy=queue "
	for set, want := range map[string]string{
		qwenOnH100 + policy: "[180000]",
		qwenOnH100:          "[0]",
		policy:              "[0]",
		qwenOnH100 + policy + "cluster.scaling.startup_ms=0":                     "[0]",
		qwenOnH100 + splitPools + "cluster.decode.scaling.policy=queue":          "[0 180000]",
		qwenOnH100 + splitPools + policy + "cluster.decode.scaling.policy=none":  "[180000 0]",
		qwenOnH100 + splitPools + policy + "cluster.decode.scaling.startup_ms=7": "[180000 7]",
	} {
		var startupsMs []float64
		for _, pool := range mustLoad(t, sourcesWithPrompts(t, set, 1000)).Plan().Pools {
			startupsMs = append(startupsMs, pool.Scaling.StartupMs)
		}

		expect.Equal(t, set, fmt.Sprint(startupsMs), want)
	}
}

func TestAPoolWithAnAssumedStartupBeginsAtThePeakOfItsFirstTwoMinutes(t *testing.T) {
	for set, want := range map[string]struct {
		instances   int
		isAssumed   bool
		fiveReadyMs float64
	}{
		"":                                  {instances: 3, isAssumed: true, fiveReadyMs: 360_000},
		"cluster.num_instances=2":           {instances: 3, isAssumed: true, fiveReadyMs: 360_000},
		"cluster.num_instances=4":           {instances: 4, fiveReadyMs: 360_000},
		"cluster.scaling.startup_ms=180000": {instances: 1, fiveReadyMs: 360_000},
		"cluster.scaling.startup_ms=0":      {instances: 1, fiveReadyMs: 180_000},
	} {
		summary := mustSimulate(t, scheduledSources(t, qwenOnH100+set), config.Options{}).Summary

		pool := summary.Deployments[0]
		expect.Equal(t, set+": instances", pool.Instances, want.instances)
		expect.Equal(t, set+": size assumed", pool.InstancesAssumed, want.isAssumed)
		expect.Equal(t, set+": five ready", firstTimeWithReady(summary, 5), want.fiveReadyMs)
		expect.Equal(t, set+": time assumed", pool.AssumedStartupMs > 0, !strings.Contains(set, "startup_ms"))
		expect.Equal(t, set+": instant_startup", summary.Findings.Has("instant_startup"), strings.HasSuffix(set, "=0"))
	}
}

func TestOnlyAStatedSizeWithAStatedTimeGivesTheStart(t *testing.T) {
	const (
		policy = "cluster.scaling.policy=queue "
		time   = "cluster.scaling.startup_ms=30000 "
		size   = "cluster.num_instances=1 "
	)
	for set, want := range map[string]string{
		policy:               "[true]",
		policy + size:        "[true]",
		policy + time:        "[true]",
		policy + time + size: "[false]",
		time:                 "[false]",

		policy + "cluster.scaling.startup_ms=0":                                                   "[false]",
		policy + time + "engine.rules=aisimulate":                                                 "[true]",
		policy + time + "cluster.prefill.num_instances=1 cluster.decode.router.mode=least_loaded": "[false true]",
	} {
		var needsPilot []bool
		for _, pool := range mustLoad(t, sourcesWithPrompts(t, qwenOnH100+set, 1000)).Plan().Pools {
			needsPilot = append(needsPilot, pool.NeedsInstantPilot)
		}

		expect.Equal(t, set, fmt.Sprint(needsPilot), want)
	}
}

func TestStatingTheAssumedStartupTimeChangesNoResult(t *testing.T) {
	const scaled = qwenOnH100 + "arrival.rate=12 limits.requests=900 cluster.scaling.policy=queue cluster.scaling.max=8 "
	startOf := func(set string) int {
		return mustSimulate(t, generatedSources(scaled+set), config.Options{}).Summary.Deployments[0].Instances
	}

	assumed := startOf("")

	expect.Equal(t, "the pilot raises the size", assumed > 1, true)
	expect.Equal(t, "a stated time", startOf("cluster.scaling.startup_ms=180000"), assumed)
	expect.Equal(t, "a stated start", startOf("cluster.scaling.startup_ms=180000 cluster.num_instances=1"), 1)
}

func TestABatchJobWaitsForTheServersThatItMakesStart(t *testing.T) {
	const atOnce = "timestamp_s,prompt_tokens,completion_tokens\n0,1000,9000\n0,1000,9000\n"
	burst := scheduledSources(t, qwenOnH100+"arrival.process=burst")
	logged := scheduledSources(t, qwenOnH100)
	logged.Trace = []string{writeFile(t, t.TempDir(), "job.csv", atOnce)}
	burst.Trace = []string{writeFile(t, t.TempDir(), "log.csv", atOnce+"30,1000,9000\n")}

	for name, sources := range map[string]config.Sources{"a burst": burst, "a log of one moment": logged} {
		summary := mustSimulate(t, sources, config.Options{}).Summary

		expect.Equal(t, name+": outlasts the first step", summary.Scaling.Pools[0].Sizes[1].TimeMs, 60_000)
		expect.Equal(t, name+": instances", summary.Deployments[0].Instances, 1)
	}
}

func TestAServerHasNoPilot(t *testing.T) {
	sources := scheduledSources(t, qwenOnH100)
	sources.Trace, sources.Served = nil, true

	serving, err := config.PrepareServing(mustLoad(t, sources), config.Options{})

	expect.NoError(t, err)
	defer serving.Abort()
	expect.Equal(t, "instances", len(serving.Ranks()), 1)
}

func TestAStoredRunDerivesItsStartupAndItsSizeAgain(t *testing.T) {
	for set, sizeWithoutPilot := range map[string]int{"": 1, "cluster.num_instances=2": 2} {
		sources := scheduledSources(t, qwenOnH100+set)
		sources.Out = filepath.Join(t.TempDir(), "run")
		first := mustSimulate(t, sources, config.Options{})
		repeatWith := func(changes ...string) *config.Result {
			return mustSimulate(t, config.Sources{File: filepath.Join(first.Dir, rundir.InfoFile), Set: changes}, config.Options{})
		}

		again := repeatWith()
		fixed := repeatWith("cluster.scaling.policy=none")

		stored := gjson.ParseBytes(first.Info.Config)
		expect.Equal(t, set+": stored size", stored.Get("cluster.num_instances").Int(), 3)
		expect.Equal(t, set+": stored time", stored.Get("cluster.scaling.startup_ms").Int(), 180_000)
		expect.Equal(t, set+": repeated sizes", fmt.Sprint(again.Summary.Scaling.Pools[0].Sizes), fmt.Sprint(first.Summary.Scaling.Pools[0].Sizes))
		expect.Equal(t, set+": fixed size", fixed.Summary.Deployments[0].Instances, sizeWithoutPilot)
		expect.Equal(t, set+": fixed time", gjson.GetBytes(fixed.Info.Config, "cluster.scaling.startup_ms").Int(), 0)
	}
}

func TestAStoredFixedFleetAssumesAStartupOnceItGetsAPolicy(t *testing.T) {
	sources := sourcesWithPrompts(t, qwenOnH100+splitPools, 1000)
	sources.Out = filepath.Join(t.TempDir(), "run")
	file := filepath.Join(mustSimulate(t, sources, config.Options{}).Dir, rundir.InfoFile)

	scaled := mustLoad(t, config.Sources{File: file, Set: []string{"cluster.decode.scaling.policy=queue"}})

	expect.Equal(t, "time", scaled.Plan().Pools[1].Scaling.StartupMs, 180_000)
}

func TestAFileFromAStoredRunStatesOnlyAStartupThatWasStated(t *testing.T) {
	for set, want := range map[string]bool{"": false, "cluster.scaling.startup_ms=0": true} {
		sources := scheduledSources(t, qwenOnH100+set)
		sources.Out = filepath.Join(t.TempDir(), "run")
		dir := mustSimulate(t, sources, config.Options{}).Dir

		base, err := config.LoadBase(config.Sources{File: filepath.Join(dir, rundir.InfoFile)})

		expect.NoError(t, err)
		expect.Equal(t, set+": in the file", strings.Contains(string(base.YAML(dir)), "startup_ms"), want)
		expect.Equal(t, set+": enough for tuning", base.Fixes("cluster.scaling.startup_ms"), false)
	}
}
