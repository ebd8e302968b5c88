package sweep

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/plan/launch"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/workload/frommetrics"
	"github.com/reprise-sim/reprise/internal/workload/repeats"
)

// TrialFiles holds the configuration files of a sweep's best trial.
type TrialFiles struct {
	// BestTrial has the length and the seed that the user asked for.
	BestTrial []byte
	// LongerRun repeats the longer run that confirmed its load. It is nil unless keys can describe such a run.
	LongerRun []byte
}

// FilesOf returns the configuration files of a row's trial, with paths relative to dir.
func (tb *TrialBuilder) FilesOf(base *config.Base, row *study.Row, dir string) (files TrialFiles, err error) {
	var assignments []keys.Assignment
	if base.Written().SLA != nil {
		assignments = append(assignments, newAssignment(Attain, tb.Target.Attain))
	}
	varied, err := base.With(append(assignments, assignmentsOf(row)...)...)
	if err != nil {
		return files, err
	}

	stored, _ := tb.repetitionsByDigest.Load(row.Digest)
	repetition, _ := stored.(Repetition)
	numCopies := 1
	if row.Longer {
		numCopies = repetition.Copies
	}

	fileOf := func(traffic Repetition, comment string) ([]byte, error) {
		point, err := traffic.Point(tb, varied)
		if err != nil {
			return nil, err
		}

		file := point.Base
		if tb.isSweepSearch && traffic.Copies == 0 {
			file = SearchLengths{Kind: LoadSearch, Asked: varied}.ForFile(file, row.Trial, numCopies)
		}
		return append([]byte(comment), point.fileWithOwnTrace(file, dir)...), nil
	}

	// Keys can lengthen an endless load, but cannot repeat a log.
	comment := ""
	switch _, needsRepeats := tb.needsRepeatsByDigest.Load(row.Digest); {
	case needsRepeats:
		varied = withRepeatKey(varied)
		comment = launch.Comment("The trace is too short for this load, so " + repeats.Key +
			" plays it several times in a row. The sweep's run was longer still, so its figures differ a little.")
	case row.Longer && repetition.endless:
		comment = launch.Comment("The sweep's figures for this load come from a longer run with the next seed, which " +
			study.LongerRunFile + " repeats. Those of this file differ a little.")
		files.LongerRun, err = fileOf(repetition, "")
	case row.Longer:
		comment = launch.Comment("The sweep ran this load on copies of the trace, end to end. The run of this file is shorter, so its figures differ a little.")
	}

	if err == nil {
		files.BestTrial, err = fileOf(Repetition{}, comment)
	}
	return files, err
}

// assignmentsOf returns what a row has changed in the configuration of its sweep.
func assignmentsOf(row *study.Row) (assignments []keys.Assignment) {
	for _, setting := range row.Settings {
		assignments = append(assignments, newAssignment(setting.Key, string(setting.Value)).As(keys.Varied))
	}
	return assignments
}

// ConfigFile returns a configuration of the point as a file for a study's folder. It names the user's own trace, unless
// the traffic was rebuilt from a server's metrics, or was repeated from a pipe.
func (p *Point) ConfigFile(file *config.Base, dir string) []byte {
	if p.Repeats > 0 && slices.ContainsFunc(file.Written().Trace.Path, isReadOnce) {
		return p.fileWithStoredRepeats(file, dir, "Your trace came from a pipe, so give its file to replay its prompts.")
	}
	return p.fileWithOwnTrace(file, dir)
}

// fileWithOwnTrace is [Point.ConfigFile] for a folder that stores no repeats.
func (p *Point) fileWithOwnTrace(file *config.Base, dir string) []byte {
	file, comments := p.withServerKeys(file)
	if p.mayRepeat {
		file = withRepeatKey(file)
	}
	if p.Repeats > 0 {
		comments += launch.Comment(fmt.Sprintf(
			"Your trace was too short for this load, so the search played it %d times in a row. With %s, each run repeats the current trace as often as its load needs.",
			p.Repeats, repeats.Key))
	}

	if p.trace != nil && p.trace.Header().Format == frommetrics.Format {
		file = p.withStoredTrace(file, rebuiltTracePath(dir, p.trace))
	}
	return append([]byte(comments), file.YAML(dir)...)
}

// isReadOnce reports whether a path names standard input or a pipe, which a later run cannot open.
func isReadOnce(path string) bool { return path == "-" || input.IsPipe(path) }

// withServerKeys completes a configuration for a file, which has no server command. It adds keys for what the point
// knows from that command or from its traffic, and returns comments on what no key holds.
func (p *Point) withServerKeys(file *config.Base) (_ *config.Base, comments string) {
	file = p.withLoweredLimits(p.withInitialSize(file))
	file = withHostCopies(withScheduling(file, p), p)
	file, comments = withModelDefaults(file, p)

	if !p.behavesAsKeysOf(file) {
		comments += launch.Comment("No key holds the server's limit on images, its default priority, its padding of batches, its CUDA graphs for decodes, where it keeps n-gram tables, or that its adapters add no time: to simulate them, give --server-command or the earlier run again.")
	}
	if set, key := cacheSettings(file, p); set != nil {
		comments += launch.Comment("The server's version, attention backend or report gave the answer another KV cache than these keys would. So " + key +
			" is set here to give that cache on this GPU and layout. Do not start servers with this value.")
		file, _ = file.With(set...) // valid assignments
	}
	return p.withServedModels(file), comments
}

// withServedModels sets the names of the point's base model and LoRA adapters, if it has any.
func (p *Point) withServedModels(file *config.Base) *config.Base {
	if p.trace == nil {
		return file
	}

	if models := p.Plan.AdapterSettings().ServedModels(p.trace); models != nil {
		list, _ := json.Marshal(models)                                        // strings cannot fail
		file, _ = file.With(newAssignment(tunable.ServedModels, string(list))) // a valid assignment
	}
	return file
}

// behavesAsKeysOf reports whether the keys of a file alone make servers treat requests as those of the point do.
func (p *Point) behavesAsKeysOf(file *config.Base) bool {
	pools := poolsOfKeys(file, nil)
	for i := range p.Plan.Pools {
		facts := p.Plan.Pools[i].Facts
		ofKeys := deploy.Facts{Behaviour: deploy.Behaviour{Unpadded: facts.Unpadded}}
		if pools != nil { // the keys of a policy program resolve only with that program
			ofKeys = pools[i].Facts
		}

		if !reflect.DeepEqual(facts.Behaviour, ofKeys.Behaviour) || facts.UntimedAdapters != ofKeys.UntimedAdapters {
			return false
		}
	}
	return true
}

// withHostCopies gives each GPU its own host cache in a configuration file if vLLM's version or executor does so, because
// the file has no key for those.
func withHostCopies(file *config.Base, point *Point) *config.Base {
	pool := &point.Plan.Pools[0]
	if point.Plan.Cache.Host() && pool.LacksSharedHostRegion() && pool.HostCopies(true) > 1 {
		file, _ = file.With(newAssignment("cluster.cache.l1_per_gpu", true)) // a valid assignment
	}
	return file
}

// withScheduling sets async scheduling explicitly in a configuration file wherever it follows from the version of a
// vLLM server, because the file has no key for that version.
func withScheduling(file *config.Base, point *Point) *config.Base {
	for i, section := range point.Sections {
		pool := &point.Plan.Pools[i]
		versionDecides := support.SchedulesSynchronously(pool.Facts.Version, pool.Latency.Engine) !=
			support.SchedulesSynchronously("", pool.Latency.Engine)
		if versionDecides && pool.Engine.Backend == "vllm" {
			// This assignment is always valid.
			file, _ = file.With(newAssignment(tunable.PoolKey(section, deploy.AsyncKey), pool.Engine.VLLM.AsyncScheduling))
		}
	}
	return file
}

// withModelDefaults states the defaults for a model that follow from the server's version or attention backend, for
// which a file has no keys. It returns a comment if even then the file describes another server.
func withModelDefaults(file *config.Base, point *Point) (_ *config.Base, comment string) {
	hostComment := ""
	for i, ofKeys := range poolsOfKeys(file, nil) {
		pool := &point.Plan.Pools[i]
		actual, assumed := pool.ModelDefaults(), ofKeys.ModelDefaults()
		stated := pool.Stated()

		stateIf := func(differs bool, key string, value any) {
			if differs {
				file, _ = file.With(newAssignment(tunable.PoolKey(point.Sections[i], key), value)) // a valid assignment
			}
		}
		stateIf(actual.BlockSize != assumed.BlockSize, tunable.BlockSize, stated.BlockSize)
		stateIf(actual.DisableHybridSWA != assumed.DisableHybridSWA,
			"engine.sglang.disable_hybrid_swa_memory", stated.SGLang.NoWindowPool)
		stateIf(actual.EvictionPolicy != assumed.EvictionPolicy,
			"engine.sglang.radix_eviction_policy", stated.SGLang.EvictionPolicy)
		stateIf(actual.PrefillDecodeInterval != assumed.PrefillDecodeInterval,
			"engine.sglang.prefill_decode_interval", stated.SGLang.PrefillDecodeInterval)
		stateIf(pool.FeaturesStayOnGPU() && !ofKeys.FeaturesStayOnGPU(), "latency.mm_feature_transport", "cuda_ipc")

		losesDraftModel := pool.NumDrafts() > 0 && ofKeys.MayLackDrafts() && !pool.MayLackDrafts()
		losesWindowPool := assumed.NoWindowPool && !actual.NoWindowPool
		if losesDraftModel || losesWindowPool {
			comment = launch.Comment("No key holds the server's separate draft model, or the sliding-window pool of its attention backend: to simulate them, give --server-command again.")
		}

		cache := &point.Plan.Cache
		if cache.L1GiB > 0 && actual.UnsplitHostCache && ofKeys.SplitsHostCache() {
			hostComment = launch.Comment("No key says that the server's version of SGLang gives each pool the whole of --hicache-size, so this file has another CPU offload cache: to simulate the server's, give --server-command again.")
		}
	}
	return file, comment + hostComment
}

// cacheSettings returns the assignments that a configuration file needs to reproduce the KV cache sizes of a point, or
// nil, and the main key that they set. It prefers a memory utilization to a block count, which would not adapt if the
// file were run with another GPU or layout.
func cacheSettings(file *config.Base, point *Point) (set []keys.Assignment, key string) {
	givesSameCaches := func(set []keys.Assignment) bool {
		return slices.EqualFunc(poolsOfKeys(file, set), point.Plan.Pools, func(a, b simulate.Pool) bool {
			return a.Engine.NumGPUBlocks == b.Engine.NumGPUBlocks
		})
	}

	var sizes, utilizations []keys.Assignment
	for i, section := range point.Sections {
		e := point.Plan.Pools[i].Stated()
		sizes = append(sizes, newAssignment(tunable.PoolKey(section, tunable.Blocks), e.NumGPUBlocks),
			newAssignment(tunable.PoolKey(section, tunable.BlockSize), e.BlockSize))
	}

	// Nothing is added if the file gives the same caches already, or if even explicit sizes would not.
	if givesSameCaches(nil) || !givesSameCaches(sizes) {
		return nil, ""
	}

	for i, pool := range poolsOfKeys(file, sizes) {
		if utilization, exists := pool.ShareFor(pool.Engine.NumGPUBlocks); exists {
			utilizations = append(utilizations,
				newAssignment(tunable.PoolKey(point.Sections[i], tunable.GPUMemoryUtilization), utilization))
		}
	}
	if givesSameCaches(utilizations) {
		return utilizations, tunable.GPUMemoryUtilization
	}
	return sizes, tunable.Blocks
}

// poolsOfKeys resolves the pools from a configuration's keys and the extra assignments alone, as if they were read from
// a file. It returns nil if the keys are invalid.
func poolsOfKeys(b *config.Base, extra []keys.Assignment) []simulate.Pool {
	b, _ = b.With(extra...) // valid assignments
	var sources config.Sources
	for _, l := range b.Leaves() {
		sources.Set = append(sources.Set, l.Path+"="+string(l.Value))
	}

	b, err := config.LoadBase(sources)
	if err != nil {
		return nil
	}
	point, err := b.Resolve()
	if err != nil {
		return nil
	}
	return point.Plan().Pools
}
