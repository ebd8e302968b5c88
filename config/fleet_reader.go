package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/run/policy"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/rundir"
)

const (
	countKey  = "cluster.num_instances"
	rulesKey  = "engine.rules"
	bytesKey  = "engine.kv_cache_memory_bytes"
	budgetKey = "engine.max_num_batched_tokens"
	graphKey  = "latency.max_cudagraph_capture_size"
)

// fleetReader turns the servers of a script or a deployment into keys.
type fleetReader struct {
	config *Config
	flag   string
	fleet  *fleetcmd.Fleet
	// final is config with the later arguments applied. The meaning of some flags depends on the engine, GPU
	// and model that the run ends up with.
	final *Config
	// where returns the file and line of a word, or "".
	where func(script.Word) string

	settings [][]servercmd.Setting // server settings of each pool, by their common keys; Flag names the origin
	gaps     []servercmd.Gap
	record   rundir.ServerCommand

	sharesAutoscaler bool // otherwise each pool has its own
}

func (s serverKeySync) newFleetReader(given *Sources, flag string, fleet *fleetcmd.Fleet) *fleetReader {
	s.undo()
	final := new(keys.Copy(*s.config))
	final.keyTracker = s.config.keyTracker.Fork(final)
	first := fleet.Pools[0].Command()
	final.Engine.Backend = first.Engine()
	model, _ := s.config.modelOf(first)
	final.Latency.ModelName = cmp.Or(model, final.Latency.ModelName)
	final.applyArguments(given)
	return &fleetReader{
		config: s.config, flag: flag, fleet: fleet, final: final,
		where: func(script.Word) string { return "" }, settings: make([][]servercmd.Setting, len(fleet.Pools)),
	}
}

// poolKey returns the key under which the pool of a role has its own value of a common key.
func poolKey(role, common string) string {
	if role == "" {
		return common
	}
	if common == countKey {
		return "cluster." + role + ".num_instances"
	}
	for _, s := range sections {
		if rest, ok := strings.CutPrefix(common, s[1]+"."); ok {
			return "cluster." + role + "." + s[0] + "." + rest
		}
	}
	return common
}

// overridden reports whether an argument sets a key, or one below it.
func (r *fleetReader) overridden(key string) bool {
	return slices.ContainsFunc(r.final.keyTracker.Overrides(), func(other string) bool { return keys.Within(other, key) })
}

// miss records the gaps of a pool that no argument fills.
func (r *fleetReader) miss(role string, gaps ...servercmd.Gap) {
	for _, g := range gaps {
		if !r.overridden(g.Key) && !r.overridden(poolKey(role, g.Key)) {
			r.gaps = append(r.gaps, g)
		}
	}
}

// note records an assumption, which holds as long as the fleet's value of a key does, or always for "".
func (r *fleetReader) note(key, format string, args ...any) {
	if r.record.Notes == nil {
		r.record.Notes = map[string][]string{}
	}
	if text := r.config.serverText.wordNote(format, args...); !slices.Contains(r.record.Notes[key], text) {
		r.record.Notes[key] = append(r.record.Notes[key], text)
	}
}

// remark is [fleetReader.note] for what is routine.
func (r *fleetReader) remark(key, format string, args ...any) {
	r.note(key, format, args...)
	r.record.Routine = sortedSet(append(r.record.Routine, fmt.Sprintf(format, args...)))
}

// add gives a pool a setting that was read at a word.
func (r *fleetReader) add(pool int, at script.Word, s servercmd.Setting) {
	s.Flag = strings.Join(strings.Fields(r.where(at)+" "+s.Flag), " ")
	r.settings[pool] = append(r.settings[pool], s)
}

// apply sets the keys.
func (r *fleetReader) apply() error {
	for i := range r.fleet.Pools {
		if err := r.readPool(i); err != nil {
			return err
		}
	}
	if err := r.gapError(); err != nil {
		return r.sizeGaps(err)
	}
	if r.final.namesGPU() && r.final.Latency.ModelName == "" {
		noModel := usererr.New("the command names no model, or names it only by a variable").Advise(tunable.Model, "Add --model MODEL.")
		return r.located(r.fleet.Pools[0].Command().Start(), noModel)
	}
	configured := r.configured()
	for i, own := range r.settings {
		for _, s := range own {
			r.set(i, s)
		}
	}
	r.record.Keys = sortedSet(r.record.Keys)
	r.record.Unmodelled = sortedSet(r.record.Unmodelled)
	r.record.Tuning = sortedSet(r.record.Tuning)
	r.record.OfImages = sortedSet(r.record.OfImages)
	r.config.serverText.name = r.flag
	r.config.serverText.origin = keys.Server
	r.config.serverText.Engine = r.fleet.Pools[0].Command().Engine()
	r.config.serverText.Version = r.fleet.Pools[0].Command().Version
	r.config.serverText.command = &r.record
	r.config.serverText.fleet = r.fleet
	r.noteConfigured(configured)
	return nil
}

func (r *fleetReader) located(at script.Word, err error) error {
	if where := r.where(at); where != "" {
		return fmt.Errorf("%s: %w", where, err)
	}
	return err
}

// readPool collects the settings of a pool's servers, their number and their router.
func (r *fleetReader) readPool(i int) error {
	p := &r.fleet.Pools[i]
	command := p.Command()
	name := r.final.Latency.ModelName
	if !r.overridden("latency.model_name") {
		own, _ := r.config.modelOf(command)
		name = cmp.Or(own, name)
	}
	model, _ := r.config.loader.Model(name) // Resolve reports an unknown one
	t, err := p.Translate(model)
	if err != nil {
		return r.located(command.Start(), err)
	}
	r.inferModel(command, t)
	r.inferWeights(command, model, t)
	r.readCheckpoint(command, model, t)
	r.miss(p.Role, command.Gaps()...)
	r.shareStore(t, command)
	r.assumeDisk(t)
	r.record.Unmodelled = append(r.record.Unmodelled, t.Unmodelled...)
	r.record.Tuning = append(r.record.Tuning, t.Tuning...)
	r.record.OfImages = append(r.record.OfImages, command.UnmodelledForImages()...)
	if r.linksNodes(command) {
		r.note("", "The run assumes that the %d GPUs of a server are in one node, but --nnodes spreads a tensor-parallel group over the network: expect slower forward passes.", command.GPUs())
	}
	r.checkDtype(command, model)
	r.checkQuantization(command, model)
	for _, s := range t.Settings {
		switch {
		case r.final.takes(s.Key, command.Engine()):
			at := command.Start()
			if words := command.Argument(strings.TrimPrefix(s.Flag, "--")).Words; words != nil {
				at = words[0]
			}
			r.add(i, at, s)
		case s.Key != "latency.model_name": // without a GPU, the run says that it stands for none
			r.record.Unmodelled = append(r.record.Unmodelled, s.Flag)
		}
	}
	r.readDefaults(i, append(t.Defaults, r.readVersion(i, model)...))
	r.readCount(i, t.Replicas)
	r.readRouter(i, t.Replicas)
	return nil
}

// readDefaults gives a pool the defaults of its server, for the keys that the user has not set.
func (r *fleetReader) readDefaults(i int, defaults []servercmd.Setting) {
	command := r.fleet.Pools[i].Command()
	var assumed []string
	for _, s := range defaults {
		if r.final.Engine.Backend == command.Engine() && r.final.takes(s.Key, command.Engine()) && r.isOpen(i, s.Key) {
			r.add(i, command.Start(), s)
			assumed = append(assumed, s.Key+"="+s.Value)
		}
	}
	if assumed != nil && command.UnreadOptions() {
		r.note("", "The run assumes the server's defaults, although its unread options may change them: %s. %s.",
			strings.Join(assumed, ", "), giveOptions)
	}
}

// isOpen reports whether neither the user nor the servers of a pool set a key.
func (r *fleetReader) isOpen(i int, key string) bool {
	return !r.final.keyTracker.Mentions(key) && !slices.ContainsFunc(r.settings[i], func(s servercmd.Setting) bool { return s.Key == key })
}

// linksNodes reports whether the run takes a tensor-parallel group on several nodes for one on a single node.
// A domain of more than eight GPUs does link several nodes.
func (r *fleetReader) linksNodes(command *servercmd.Command) bool {
	if !command.SplitsRanks() {
		return false
	}
	gpu, err := r.config.loader.GPU(r.final.Latency.GPU)
	return err == nil && command.GPUs() <= gpu.Domain && gpu.Domain <= 8
}

// checkDtype notes a --dtype that vLLM refuses for the GPU or the model, which may be nil
// (check_if_supports_dtype, _check_valid_dtype). No key holds that flag.
func (r *fleetReader) checkDtype(command *servercmd.Command, model *arch.Model) {
	if command.Engine() != "vllm" {
		return
	}
	switch dtype := command.Value("dtype"); dtype {
	case "bfloat16":
		if gpu, err := r.config.loader.GPU(r.final.Latency.GPU); err == nil && support.OnlyFloat16(&gpu) {
			r.note("", "vLLM does not start with --dtype bfloat16 on %s, which lacks that format, so the run assumes --dtype auto: leave the flag out.", gpu.Name)
		}
	case "half", "float16":
		if model != nil && support.OverflowsFloat16(model) {
			r.note("", "vLLM does not start %s with --dtype %s, in which it overflows, so the run assumes --dtype auto: leave the flag out.", model.Name, dtype)
		}
	}
}

// checkQuantization notes a --quantization that the checkpoint, which may be nil, contradicts. A model that
// the user names in place of the command's may stand for a quantized copy of itself.
func (r *fleetReader) checkQuantization(command *servercmd.Command, model *arch.Model) {
	if model == nil || r.overridden("latency.weights") || !command.Contradicts(model) {
		return
	}
	stored := model.Weights[arch.Experts]
	if stored.Bytes < 2 || !r.overridden("latency.model_name") {
		r.note("", "The weights of %s are in %s, and the server does not convert them for --quantization %s: it refuses to start, or ignores the flag. "+
			"So this run may have another format than your server: leave the flag out, or name the checkpoint that has its format.", model.Name, stored.Name, command.Value("quantization"))
	}
}

// shareStore says which instances share a store that each node has, unless the user does.
func (r *fleetReader) shareStore(t *servercmd.Translation, command *servercmd.Command) {
	const key = servercmd.StoreKey + ".shared_by"
	at := slices.IndexFunc(t.Settings, func(s servercmd.Setting) bool { return s.Key == servercmd.StoreKey })
	if !t.StorePerNode || r.final.keyTracker.Mentions(key) {
		return
	}
	node := deploy.NodeGPUs(nil)
	if gpu, err := r.config.loader.GPU(r.final.Latency.GPU); err == nil { // Resolve reports an unknown one
		node = deploy.NodeGPUs(&gpu)
	}
	instances := max(1, node*t.Replicas/command.GPUs())
	t.Settings = append(t.Settings, servercmd.Setting{Flag: t.Settings[at].Flag, Key: key, Value: fmt.Sprint(instances)})
	r.note(key, "Each node has its own store, so the run lets %s share one: set %s if the nodes hold another number.", human.Plural(instances, "instance"), key)
}

// assumeDisk gives a store in a folder the speed of one disk, unless the user states another.
func (r *fleetReader) assumeDisk(t *servercmd.Translation) {
	const key = servercmd.StoreKey + ".gbps"
	const gbps = "6.5" // sequential reads of a PCIe 4.0 data-centre SSD, as Samsung announced them for its PM9A3 in 2020
	if !t.StoreOnDisk || r.final.keyTracker.Mentions(key) {
		return
	}
	at := slices.IndexFunc(t.Settings, func(s servercmd.Setting) bool { return s.Key == servercmd.StoreKey })
	t.Settings = append(t.Settings, servercmd.Setting{Flag: t.Settings[at].Flag, Key: key, Value: gbps})
	r.note(key, "The KV store is a folder, so the run reads it at the %s GB/s of one PCIe 4.0 NVMe disk: set %s for other storage.", gbps, key)
}

// readCount sets the number of a pool's instances. Each of its servers starts so many engines.
func (r *fleetReader) readCount(i, engines int) {
	p := &r.fleet.Pools[i]
	k := &r.final.Cluster
	ownPools := p.Role == "" && (k.Buckets != nil || k.paired()) // the configuration has its own counts
	switch {
	case ownPools && engines > 1:
		r.record.Replicas = engines
	case ownPools:
	case p.Uncounted:
		r.miss(p.Role, servercmd.Gap{Key: poolKey(p.Role, countKey), Subject: "the number of servers", Cause: "it is 0 or not stated", Word: p.Command().Start()})
		r.add(i, script.Word{}, servercmd.Setting{Key: countKey, Value: "1"})
	case p.Servers > 0 || p.Role != "":
		r.add(i, script.Word{}, servercmd.Setting{Key: countKey, Value: fmt.Sprint(p.Servers * engines)})
	case engines > 1:
		r.record.Replicas = engines
		if k.NumInstances == nil {
			r.add(i, script.Word{}, servercmd.Setting{Flag: "--data-parallel-size", Key: countKey, Value: fmt.Sprint(engines)})
		}
	}
}

// readRouter sets the router of a pool, unless an argument or a program replaces it. Each server
// starts so many engines.
func (r *fleetReader) readRouter(i, engines int) {
	p, router := &r.fleet.Pools[i], r.fleet.Router
	byProgram := r.config.program != nil && r.config.program.Plays(policy.Router)
	switch {
	case byProgram, r.replacesRouter(p.Role):
	case router != nil:
		t, gap := router.Translate(p.Role)
		if gap != nil {
			r.miss(p.Role, *gap)
		}
		for _, s := range t.Settings {
			r.add(i, router.Start(), s)
			if s.Key == servercmd.RouterKey {
				r.noteRouter(s.Value)
			}
		}
		r.record.Unmodelled = append(r.record.Unmodelled, t.Unmodelled...)
		if flag := router.RanksFlag(p.Command().Ranks()); flag != "" {
			r.note("", "The run lets the router choose among each server's data-parallel ranks, but %s does so only with %s: without it, expect fewer cache hits.", router.Name(), flag)
		}
	case r.final.keyTracker.Mentions(servercmd.RouterKey):
	case p.Command().BalancesRanks() && r.final.Engine.Backend == "vllm":
		for _, s := range p.Command().Balancer(engines) {
			r.add(i, script.Word{}, s)
		}
		if n := r.final.Cluster.NumInstances; p.Servers > 1 || n != nil && *n > engines {
			r.note(servercmd.RouterKey, "No router was found, so the run picks a server at random, as a Kubernetes Service does, and vLLM picks its data-parallel rank: %s.", nameRouter)
		}
	case p.Servers > 0:
		r.add(i, script.Word{}, servercmd.Setting{Key: servercmd.RouterKey, Value: "random"})
		r.note(servercmd.RouterKey, "No router was found, so the run assumes \"random\", as a Kubernetes Service balances: %s.", nameRouter)
	}
}

// replacesRouter reports whether an argument gives the pool of a role a mode that the fleet's own router does not have.
func (r *fleetReader) replacesRouter(role string) bool {
	key := poolKey(role, servercmd.RouterKey)
	if !r.overridden(key) {
		key = servercmd.RouterKey
	}
	if !r.overridden(key) || r.fleet.Router == nil {
		return r.overridden(key)
	}

	mode, _ := keys.Lookup(r.final, key)
	translation, _ := r.fleet.Router.Translate(role)
	return !slices.ContainsFunc(translation.Settings, func(s servercmd.Setting) bool {
		return s.Key == servercmd.RouterKey && s.Value == mode.String()
	})
}

// set applies a pool's setting: to the common key if all pools agree, and otherwise to the pool's own.
func (r *fleetReader) set(pool int, s servercmd.Setting) {
	differs := slices.ContainsFunc(r.settings, func(own []servercmd.Setting) bool {
		return !slices.ContainsFunc(own, func(other servercmd.Setting) bool { return other.Key == s.Key && other.Value == s.Value })
	})
	key := s.Key
	switch own := poolKey(r.fleet.Pools[pool].Role, key); {
	case key == countKey, keys.Within(key, "cluster.scaling") && !r.sharesAutoscaler:
		key = own
	case !differs, r.overridden(key):
	case own != key:
		key = own
	case pool == 0 && keys.Within(key, servercmd.StoreKey): // only the prefill pool uses a store
	case pool == 0 && keys.Within(key, "cluster.cache") && !r.setsCache(len(r.settings)-1):
		if r.final.Engine.Backend == "vllm" {
			r.note("", "Only the prefill servers offload KV, but the run gives the decode pool a CPU offload cache too, from which it reloads preempted requests.")
		}
	default: // the pools share it, and the prefill pool's cache is the one that saves work
		r.record.Unmodelled = append(r.record.Unmodelled, s.Flag[strings.LastIndexByte(s.Flag, ' ')+1:])
		if pool > 0 {
			return
		}
	}
	r.config.keyTracker.SetAs(keys.Server, strings.TrimSpace(r.flag+" "+s.Flag), key+"="+s.Value)
	r.record.Keys = append(r.record.Keys, key)
}

// setsCache reports whether the servers of a pool have a cache tier.
func (r *fleetReader) setsCache(pool int) bool {
	return slices.ContainsFunc(r.settings[pool], func(s servercmd.Setting) bool { return keys.Within(s.Key, "cluster.cache") })
}

// gapError refuses the settings that cannot be read, and says how to give each.
func (r *fleetReader) gapError() error {
	var gapErrors []error
	for _, gap := range r.gaps {
		err := gapMessage(gap).At(r.where(gap.Word))
		if !slices.ContainsFunc(gapErrors, func(other error) bool { return other.Error() == err.Error() }) {
			gapErrors = append(gapErrors, err)
		}
	}

	hasVariables := slices.ContainsFunc(r.gaps, func(gap servercmd.Gap) bool { return gap.Variables != nil })
	if hasVariables && r.flag == deploymentFlag {
		// The remedy for all variables is the list's last item, so that programs get its advice as a problem of its own.
		fillVariables := usererr.New(`To fill in the variables, give the output of "kustomize build" or "docker compose config"`).
			Advise("", "Or add the ConfigMap as another --deployment.")
		gapErrors = append(gapErrors, fillVariables)
	}

	if len(gapErrors) < 2 {
		return cmp.Or(gapErrors...)
	}
	return usererr.New("%s", usererr.List("some settings of the servers cannot be read", gapErrors, 0)).Wrap(errors.Join(gapErrors...))
}

// gapMessage says why a setting cannot be read, and which argument gives it.
func gapMessage(gap servercmd.Gap) *usererr.Error {
	argument := "--set " + gap.Key + "=VALUE"
	if flag := tunable.Of(gap.Key).Flag; flag != "" {
		argument = "--" + flag
	}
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
		unknown = usererr.New("%s cannot be simulated", gap.Subject)
	}
	return unknown.Because("%s", gap.Cause).Advise(gap.Key, "Give it with %s.", argument)
}
