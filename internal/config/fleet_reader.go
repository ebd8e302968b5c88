package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/policy"
)

const (
	numInstancesKey = "cluster.num_instances"
	rulesKey        = "engine.rules"
	cacheBytesKey   = "engine.kv_cache_memory_bytes"
	tokenBudgetKey  = "engine.max_num_batched_tokens"
	cudaGraphKey    = "latency.max_cudagraph_capture_size"
)

// fleetReader turns the servers of a script or a deployment into keys.
type fleetReader struct {
	config     *Config
	sourceName string
	fleet      *fleetcmd.Fleet
	// finalConfig is config with the later arguments applied. The meaning of some flags depends on the engine, GPU
	// and model that the run ends up with.
	finalConfig *Config
	// locationOf returns the file and line of a word, or "".
	locationOf func(script.Word) string

	settingsByPool [][]servercmd.Setting // under their common keys; Flag names the origin
	gaps           []servercmd.Gap       // settings that cannot be read
	record         rundir.ServerCommand

	sites          []*manifest.Site // of each pool; nil unless the fleet comes from manifests
	assumedVersion string           // the result of [fleetReader.assumeVersion], if some pool has one

	sharesAutoscaler bool // one autoscaler sizes all pools
}

func (s serverKeySync) newFleetReader(sources *Sources, sourceName string, fleet *fleetcmd.Fleet) *fleetReader {
	s.unsetCommandKeys()

	final := new(keys.Copy(*s.config))
	final.keyTracker = s.config.keyTracker.Fork(final)
	first := fleet.Pools[0].Command()
	final.Engine.Backend = first.Engine()
	model, _ := s.config.modelOf(first)
	final.Latency.ModelName = cmp.Or(model, final.Latency.ModelName)
	final.applyArguments(sources)

	return &fleetReader{
		config:         s.config,
		sourceName:     sourceName,
		fleet:          fleet,
		finalConfig:    final,
		locationOf:     func(script.Word) string { return "" },
		settingsByPool: make([][]servercmd.Setting, len(fleet.Pools)),
	}
}

// poolKey returns the key that overrides a common key for the pool of a role, such as cluster.decode.engine.dp_size for
// engine.dp_size. It returns the common key if there is no such override.
func poolKey(role, common string) string {
	if role == "" {
		return common
	}
	if common == numInstancesKey {
		return "cluster." + role + ".num_instances"
	}
	for _, s := range overridableSections {
		if rest, ok := strings.CutPrefix(common, s[1]+"."); ok {
			return "cluster." + role + "." + s[0] + "." + rest
		}
	}
	return common
}

// isOverridden reports whether an argument sets a key, or one below it.
func (r *fleetReader) isOverridden(key string) bool {
	return slices.ContainsFunc(r.finalConfig.keyTracker.Overrides(), func(other string) bool {
		return keys.Within(other, key)
	})
}

// addGaps records the gaps of a pool that no argument fills.
func (r *fleetReader) addGaps(role string, gaps ...servercmd.Gap) {
	for _, g := range gaps {
		if !r.isOverridden(g.Key) && !r.isOverridden(poolKey(role, g.Key)) {
			r.gaps = append(r.gaps, g)
		}
	}
}

// addNote records an assumption. The note is dropped if an argument overrides key,
// unless key is "" or a scaling policy.
func (r *fleetReader) addNote(key, format string, args ...any) {
	if r.record.Notes == nil {
		r.record.Notes = map[string][]string{}
	}
	if text := r.config.userServers.formatNote(format, args...); !slices.Contains(r.record.Notes[key], text) {
		r.record.Notes[key] = append(r.record.Notes[key], text)
	}
}

// addRoutineNote is [fleetReader.addNote] for an assumption that is no reason for caution.
func (r *fleetReader) addRoutineNote(key, format string, args ...any) {
	r.addNote(key, format, args...)
	r.record.Routine = sortedSet(append(r.record.Routine, fmt.Sprintf(format, args...)))
}

// addSetting gives a pool a setting that was read at a word of a command.
func (r *fleetReader) addSetting(poolIndex int, word script.Word, s servercmd.Setting) {
	s.Flag = strings.Join(strings.Fields(r.locationOf(word)+" "+s.Flag), " ")
	r.settingsByPool[poolIndex] = append(r.settingsByPool[poolIndex], s)
}

// applyKeys reads all pools and sets their keys in the configuration.
func (r *fleetReader) applyKeys() error {
	for i := range r.fleet.Pools {
		if err := r.readPool(i); err != nil {
			return err
		}
	}

	if err := r.gapError(); err != nil {
		return r.addFootprintToGaps(err)
	}
	if r.finalConfig.namesGPU() && r.finalConfig.Latency.ModelName == "" {
		noModel := usererr.New("the command names no model, or names it only by a variable").
			Advise(tunable.Model, "Add --model MODEL.")
		return r.errorAt(r.fleet.Pools[0].Command().Start(), noModel)
	}

	// The configuration file's values are read before the servers' settings replace them.
	fileSettings := r.configFileSettings()
	for i, settings := range r.settingsByPool {
		for _, s := range settings {
			r.applySetting(i, s)
		}
	}

	r.record.Keys = sortedSet(r.record.Keys)
	r.record.Unmodelled = sortedSet(r.record.Unmodelled)
	r.record.Tuning = sortedSet(r.record.Tuning)
	r.record.OfImages = sortedSet(r.record.OfImages)

	r.config.userServers.sourceName = r.sourceName
	r.config.userServers.sourceKind = keys.Server
	r.config.userServers.Engine = r.fleet.Pools[0].Command().Engine()
	r.config.userServers.Version = cmp.Or(r.assumedVersion, r.fleet.Pools[0].Command().Version)
	r.config.userServers.hasAssumedVersion = r.assumedVersion != ""
	r.config.userServers.Adapters = r.fleet.Pools[0].Command().Adapters()
	r.config.yieldServedModels(r.fleet.Pools[0].Command())
	r.config.userServers.commandRecord = &r.record
	r.config.userServers.fleet = r.fleet
	r.noteConfigFileSettings(fileSettings)
	return nil
}

func (r *fleetReader) errorAt(word script.Word, err error) error {
	if where := r.locationOf(word); where != "" {
		return fmt.Errorf("%s: %w", where, err)
	}
	return err
}

// readPool collects the settings of a pool's servers, their number and their router.
func (r *fleetReader) readPool(poolIndex int) error {
	serverPool := &r.fleet.Pools[poolIndex]
	command := serverPool.Command()
	modelName := r.finalConfig.Latency.ModelName
	if !r.isOverridden("latency.model_name") {
		commandModel, _ := r.config.modelOf(command)
		modelName = cmp.Or(commandModel, modelName)
	}
	model, _ := r.config.loader.Model(modelName) // Resolve reports an unknown model
	translation, err := serverPool.Translate(model)
	if err != nil {
		return r.errorAt(command.Start(), err)
	}

	r.inferModel(command, translation)
	r.inferWeights(command, model, translation)
	r.readCheckpoint(command, model, translation)
	r.addGaps(serverPool.Role, command.Gaps()...)
	r.shareStore(translation, command)
	r.assumeDisk(translation)

	r.record.Unmodelled = append(r.record.Unmodelled, translation.Unmodelled...)
	r.record.Tuning = append(r.record.Tuning, translation.Tuning...)
	r.record.OfImages = append(r.record.OfImages, command.UnmodelledForImages()...)
	if r.assumesSingleNode(command) {
		r.addNote("", "The run assumes that the %d GPUs of a server are in one node, but --nnodes spreads a tensor-parallel group over the network: expect slower forward passes.",
			command.GPUs())
	}
	r.checkDtype(command, model)
	r.checkQuantization(command, model)
	r.noteAssumedRank(command)

	// A flag counts as unmodelled if the configuration has no use for its key.
	for _, s := range translation.Settings {
		turnsGraphsOff := s.Key == cudaGraphKey && command.GraphsOffSpelling() != "" && s.Flag != "--enforce-eager"
		switch {
		case turnsGraphsOff && (r.finalConfig.fittedWithoutGraphs() || !r.finalConfig.acceptsKey(s.Key, command.Engine())):
			r.record.Unmodelled = append(r.record.Unmodelled, s.Flag)
		case r.finalConfig.acceptsKey(s.Key, command.Engine()):
			word := command.Start()
			if words := command.Argument(strings.TrimPrefix(s.Flag, "--")).Words; words != nil {
				word = words[0]
			}
			r.addSetting(poolIndex, word, s)
		case servercmd.TunesGraphs(s.Flag): // the latency model has times of its own
			r.record.Tuning = append(r.record.Tuning, s.Flag)
		case s.Key != "latency.model_name": // a run without a GPU already says that it models no real hardware
			r.record.Unmodelled = append(r.record.Unmodelled, s.Flag)
		}
	}

	r.readDefaults(poolIndex, append(translation.Defaults, r.readVersion(poolIndex, model)...))
	r.readCount(poolIndex, translation.Replicas)
	r.readRouter(poolIndex, translation.Replicas)
	return nil
}

// readDefaults gives a pool the defaults of its server, for the keys that the user has not set.
func (r *fleetReader) readDefaults(poolIndex int, defaults []servercmd.Setting) {
	command := r.fleet.Pools[poolIndex].Command()
	var assumed []string
	for _, s := range defaults {
		if r.finalConfig.Engine.Backend == command.Engine() &&
			r.finalConfig.acceptsKey(s.Key, command.Engine()) &&
			r.isUnset(poolIndex, s.Key) {
			r.addSetting(poolIndex, command.Start(), s)
			assumed = append(assumed, s.Key+"="+s.Value)
		}
	}

	if assumed != nil && command.UnreadOptions() {
		r.addNote("", "The run assumes the server's defaults, although its unread options may change them: %s. %s.",
			strings.Join(assumed, ", "), optionsAdvice)
	}
}

// isUnset reports whether neither the user nor the servers of a pool set a key.
func (r *fleetReader) isUnset(poolIndex int, key string) bool {
	return !r.finalConfig.keyTracker.Mentions(key) &&
		!slices.ContainsFunc(r.settingsByPool[poolIndex], func(s servercmd.Setting) bool { return s.Key == key })
}

// assumesSingleNode reports whether the command spreads a tensor-parallel group over several nodes, while the run
// simulates it in one. An interconnect domain of more than eight GPUs really spans nodes, so it is exempt.
func (r *fleetReader) assumesSingleNode(command *servercmd.Command) bool {
	if !command.SplitsRanks() {
		return false
	}
	gpu, err := r.config.loader.GPU(r.finalConfig.Latency.GPU)
	return err == nil && command.GPUs() <= gpu.Domain && gpu.Domain <= 8
}

// checkDtype adds a note if vLLM rejects the command's --dtype for the GPU or the model (check_if_supports_dtype,
// _check_valid_dtype). No key holds that flag. The model may be nil.
func (r *fleetReader) checkDtype(command *servercmd.Command, model *arch.Model) {
	if command.Engine() != "vllm" {
		return
	}

	switch dtype := command.Value("dtype"); dtype {
	case "bfloat16":
		if gpu, err := r.config.loader.GPU(r.finalConfig.Latency.GPU); err == nil && support.OnlyFloat16(&gpu) {
			r.addNote("", "vLLM does not start with --dtype bfloat16 on %s, which lacks that format, so the run assumes --dtype auto: leave the flag out.",
				gpu.Name)
		}
	case "half", "float16":
		if model != nil && support.OverflowsFloat16(model) {
			r.addNote("", "vLLM does not start %s with --dtype %s, in which it overflows, so the run assumes --dtype auto: leave the flag out.",
				model.Name, dtype)
		}
	}
}

// checkQuantization adds a note if --quantization contradicts the format of the model, which may be nil. An unquantized
// model that the user names in place of the command's gets no note, because the server may run a quantized copy of it.
func (r *fleetReader) checkQuantization(command *servercmd.Command, model *arch.Model) {
	if model == nil || r.isOverridden("latency.weights") || !command.Contradicts(model) {
		return
	}

	stored := model.Weights[arch.Experts]
	if stored.Bytes < 2 || !r.isOverridden("latency.model_name") {
		r.addNote("", "The weights of %s are in %s, and the server does not convert them for --quantization %s: it refuses to start, or ignores the flag. "+
			"So this run may have another format than your server: leave the flag out, or name the checkpoint that has its format.",
			model.Name, stored.Name, command.Value("quantization"))
	}
}

// shareStore sets how many instances share a per-node KV store, unless the user has set that number.
func (r *fleetReader) shareStore(translation *servercmd.Translation, command *servercmd.Command) {
	const key = servercmd.StoreKey + ".shared_by"
	storeIndex := slices.IndexFunc(translation.Settings, func(s servercmd.Setting) bool {
		return s.Key == servercmd.StoreKey
	})
	if !translation.StorePerNode || r.finalConfig.keyTracker.Mentions(key) {
		return
	}

	gpusPerNode := deploy.NodeGPUs(nil)
	if gpu, err := r.config.loader.GPU(r.finalConfig.Latency.GPU); err == nil { // Resolve reports an unknown GPU
		gpusPerNode = deploy.NodeGPUs(&gpu)
	}

	instances := max(1, gpusPerNode*translation.Replicas/command.GPUs())
	translation.Settings = append(translation.Settings, servercmd.Setting{
		Flag:  translation.Settings[storeIndex].Flag,
		Key:   key,
		Value: fmt.Sprint(instances),
	})
	r.addNote(key,
		"Each node has its own store, so the run lets %s share one: set %s if the nodes hold another number.",
		human.Counted(instances, "instance"), key)
}

// assumeDisk gives a store in a folder the speed of one disk, unless the user states another.
func (r *fleetReader) assumeDisk(translation *servercmd.Translation) {
	const key = servercmd.StoreKey + ".gbps"
	const gbps = "6.5" // sequential reads of a PCIe 4.0 data-centre SSD, as Samsung announced them for its PM9A3 in 2020
	if !translation.StoreOnDisk || r.finalConfig.keyTracker.Mentions(key) {
		return
	}

	storeIndex := slices.IndexFunc(translation.Settings, func(s servercmd.Setting) bool {
		return s.Key == servercmd.StoreKey
	})
	translation.Settings = append(translation.Settings, servercmd.Setting{
		Flag:  translation.Settings[storeIndex].Flag,
		Key:   key,
		Value: gbps,
	})
	r.addNote(key, "The KV store is a folder, so the run reads it at the %s GB/s of one PCIe 4.0 NVMe disk: set %s for other storage.",
		gbps, key)
}

// readCount sets the number of a pool's instances.
func (r *fleetReader) readCount(poolIndex, enginesPerServer int) {
	serverPool := &r.fleet.Pools[poolIndex]
	clusterCfg := &r.finalConfig.Cluster

	// If the configuration splits an aggregated fleet into pools, those have their own counts.
	configHasPools := serverPool.Role == "" && (clusterCfg.Buckets != nil || clusterCfg.isDisaggregated())

	switch {
	case configHasPools && enginesPerServer > 1:
		r.record.Replicas = enginesPerServer
	case configHasPools:
	case serverPool.Uncounted:
		r.addGaps(serverPool.Role, servercmd.Gap{
			Key:     poolKey(serverPool.Role, numInstancesKey),
			Subject: "the number of servers",
			Cause:   "it is 0 or not stated",
			Word:    serverPool.Command().Start(),
		})
		r.addSetting(poolIndex, script.Word{}, servercmd.Setting{Key: numInstancesKey, Value: "1"})
	case serverPool.Servers > 0 || serverPool.Role != "":
		r.addSetting(poolIndex, script.Word{}, servercmd.Setting{
			Key:   numInstancesKey,
			Value: fmt.Sprint(serverPool.Servers * enginesPerServer),
		})
	case enginesPerServer > 1:
		r.record.Replicas = enginesPerServer
		if clusterCfg.NumInstances == nil {
			r.addSetting(poolIndex, script.Word{}, servercmd.Setting{
				Flag:  "--data-parallel-size",
				Key:   numInstancesKey,
				Value: fmt.Sprint(enginesPerServer),
			})
		}
	}
}

// readRouter sets the router of a pool, unless an argument or a program replaces it.
func (r *fleetReader) readRouter(poolIndex, enginesPerServer int) {
	serverPool, router := &r.fleet.Pools[poolIndex], r.fleet.Router
	byProgram := r.config.policyProgram != nil && r.config.policyProgram.Plays(policy.Router)

	if byProgram || r.replacesRouter(serverPool.Role) {
		return
	}

	r.record.Unmodelled = append(r.record.Unmodelled, router.OverridingVariables(serverPool.Command())...)
	switch {
	case router != nil:
		translation, gap := router.Translate(serverPool.Role)
		if gap != nil {
			r.addGaps(serverPool.Role, *gap)
		}
		for _, s := range translation.Settings {
			r.addSetting(poolIndex, router.Start(), s)
			if s.Key == servercmd.RouterKey {
				r.noteRouter(s.Value)
				r.noteReach(serverPool, s.Value)
			}
		}

		r.record.Unmodelled = append(r.record.Unmodelled, translation.Unmodelled...)
	case r.finalConfig.keyTracker.Mentions(servercmd.RouterKey):
	case serverPool.Command().BalancesRanks() && r.finalConfig.Engine.Backend == "vllm":
		for _, s := range serverPool.Command().Balancer(enginesPerServer) {
			r.addSetting(poolIndex, script.Word{}, s)
		}
		if n := r.finalConfig.Cluster.NumInstances; serverPool.Servers > 1 || (n != nil && *n > enginesPerServer) {
			r.addNote(servercmd.RouterKey,
				"No router was found, so the run picks a server at random, as a Kubernetes Service does, and vLLM picks its data-parallel rank%s.",
				routerAdvice.Tail())
		}
	case serverPool.Servers > 0:
		r.addSetting(poolIndex, script.Word{}, servercmd.Setting{Key: servercmd.RouterKey, Value: "random"})
		r.addNote(servercmd.RouterKey,
			"No router was found, so the run assumes \"random\", as a Kubernetes Service balances%s.",
			routerAdvice.Tail())
	}
}

// replacesRouter reports whether an argument gives the pool of a role a mode that the fleet's own router does not have.
func (r *fleetReader) replacesRouter(role string) bool {
	key := poolKey(role, servercmd.RouterKey)
	if !r.isOverridden(key) {
		key = servercmd.RouterKey
	}
	if !r.isOverridden(key) || r.fleet.Router == nil {
		return r.isOverridden(key)
	}

	mode, _ := keys.Lookup(r.finalConfig, key)
	translation, _ := r.fleet.Router.Translate(role)
	return !slices.ContainsFunc(translation.Settings, func(s servercmd.Setting) bool {
		return s.Key == servercmd.RouterKey && s.Value == mode.String()
	})
}

// applySetting applies a pool's setting: to the common key if all pools agree, and otherwise to the pool's own.
func (r *fleetReader) applySetting(poolIndex int, s servercmd.Setting) {
	key := s.Key
	switch perPoolKey := poolKey(r.fleet.Pools[poolIndex].Role, key); {
	case key == numInstancesKey, keys.Within(key, "cluster.scaling") && !r.sharesAutoscaler:
		key = perPoolKey
	case !r.poolsDifferIn(s), r.isOverridden(key):
	case perPoolKey != key:
		key = perPoolKey
	case poolIndex == 0 && keys.Within(key, servercmd.StoreKey): // only the prefill pool uses a store
	case poolIndex == 0 && keys.Within(key, "cluster.cache") && !r.setsCache(len(r.settingsByPool)-1):
		if r.finalConfig.Engine.Backend == "vllm" {
			r.addNote("", "Only the prefill servers offload KV, but the run gives the decode pool a CPU offload cache too, from which it reloads preempted requests.")
		}
	default: // the key cannot differ by pool, so the prefill pool's value wins: its cache saves the work
		r.record.Unmodelled = append(r.record.Unmodelled, s.Flag[strings.LastIndexByte(s.Flag, ' ')+1:])
		if poolIndex > 0 {
			return
		}
	}

	r.config.keyTracker.SetAs(keys.Server, strings.TrimSpace(r.sourceName+" "+s.Flag), key+"="+s.Value)
	r.record.Keys = append(r.record.Keys, key)
}

// poolsDifferIn reports whether some pool lacks a setting.
func (r *fleetReader) poolsDifferIn(s servercmd.Setting) bool {
	return slices.ContainsFunc(r.settingsByPool, func(settings []servercmd.Setting) bool {
		return !slices.ContainsFunc(settings, func(other servercmd.Setting) bool {
			return other.Key == s.Key && other.Value == s.Value
		})
	})
}

// setsCache reports whether the servers of a pool have a cache tier.
func (r *fleetReader) setsCache(poolIndex int) bool {
	return slices.ContainsFunc(r.settingsByPool[poolIndex], func(s servercmd.Setting) bool {
		return keys.Within(s.Key, "cluster.cache")
	})
}

// gapError reports the settings that cannot be read, and says how to give each.
func (r *fleetReader) gapError() error {
	var gapErrors []error
	for _, gap := range r.gaps {
		err := gapMessage(gap).At(r.locationOf(gap.Word))
		if !slices.ContainsFunc(gapErrors, func(other error) bool { return other.Error() == err.Error() }) {
			gapErrors = append(gapErrors, err)
		}
	}

	hasVariables := slices.ContainsFunc(r.gaps, func(gap servercmd.Gap) bool { return gap.Variables != nil })
	if hasVariables && r.sourceName == deploymentFlag {
		// The remedy for all variables is a separate, last error, so that programs that read the errors get its advice
		// as a problem of its own.
		fillVariables := usererr.New(
			`To fill in the variables, give the output of "kustomize build" or "docker compose config"`).
			Advise("", "Or add the ConfigMap as another --deployment.")
		gapErrors = append(gapErrors, fillVariables)
	}

	if len(gapErrors) < 2 {
		return cmp.Or(gapErrors...)
	}
	return usererr.New("%s", usererr.List("some settings of the servers cannot be read", gapErrors, 0)).
		Wrap(errors.Join(gapErrors...))
}

// gapMessage says why a setting cannot be read, and which argument gives it.
func gapMessage(gap servercmd.Gap) *usererr.Error {
	argument := cmp.Or(tunable.FleetFlag(gap.Key), "--set "+gap.Key+"=VALUE")
	if gap.Key == "cluster.cache" || gap.Key == "engine.speculative" {
		argument = "--set and the keys under " + gap.Key
	}

	unknown := usererr.New("%s is unknown", gap.Subject)
	if gap.Variables != nil {
		return unknown.Because("%s has no value here", servercmd.NameVariables(gap.Variables)).
			Remedy("Write the value in its place.").
			Advise(gap.Key, "Or give it with %s.", argument)
	}
	if gap.Key == servercmd.RouterKey {
		return usererr.New("%s cannot be simulated", gap.Subject).Because("%s", gap.Cause).
			Advise(gap.Key, `Choose another router with %s, from those of "reprise catalog routers".`, argument)
	}
	return unknown.Because("%s", gap.Cause).Advise(gap.Key, "Give it with %s.", argument)
}
