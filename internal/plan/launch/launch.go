// Package launch writes the shell script that starts a simulated fleet on real machines.
//
// [Write] places the instances of a [Fleet] on nodes, and gives each its GPUs and ports. The commands of the servers
// and the router come from package servercmd. The script lists any part that it cannot start the way it was simulated.
// The package runs nothing, and the script holds no secret.
package launch

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/work"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
)

// Fleet is what a script starts.
type Fleet struct {
	Title    string
	Plan     *simulate.Plan
	Pools    []Pool           // one for each pool of Plan
	Router   *fleetcmd.Router // the user's, or nil
	InFlight float64          // the mean number of requests in flight
	// MinContext is the number of tokens, of a prompt and its output, below which the script lowers no context.
	MinContext int
	CallsTools bool // the traffic has tool calls
	// HoldsAtUsualShare reports that the fleet also meets its SLO with [KeysAtUsualUtilization], so that no GPU memory
	// utilization need be written.
	HoldsAtUsualShare bool
}

// Pool holds what a plan does not say about a pool.
type Pool struct {
	Settings map[string]json.RawMessage // the pool's configured keys, under their fleet-wide names
	Own      UserServer
	// Checkpoint is a clause that tells the user to replace the checkpoint in the pool's command, or "".
	Checkpoint string
}

// UserServer is the user's existing server, whose command is the template for a pool's commands.
type UserServer struct {
	Command *servercmd.Command // nil if there is none
	Role    string
	Alone   bool // clients reach it directly, so its port is that of the fleet
	// OtherModel reports that it serves another model than the simulated one.
	OtherModel bool
}

// Script is launch.sh, and what a user must know about it.
type Script struct {
	Text []byte
	// Single holds the commands that start one instance of each pool on this machine.
	// It is "" if an instance spans nodes.
	Single string
	// Server is the command of one server of an aggregated fleet, with variables replaced by their defaults.
	// It is "" for several pools, and if an instance spans nodes.
	Server string
	// Router names the program and the policy of each router that the script starts.
	Router string
	// SessionHeader is the header by which a router of the script keeps a session on a server, or "".
	SessionHeader string
	// ScaleOut says what vLLM's flag for the router opens, or is "" if the script does not add that flag.
	ScaleOut string
	// Missing holds a sentence for each way in which the script falls short of the simulated fleet.
	Missing []string
	// Starts reports whether the script has a command for each pool. Otherwise it starts nothing.
	Starts bool
	// Lowered holds the limits that the script lowers, so that the servers start even with less memory than estimated.
	Lowered []Limit
}

// Limit is the value of a key in a pool's command.
type Limit struct {
	Pool, Key string
	Value     int
}

type scriptWriter struct {
	*Fleet
	Script
	variables         servercmd.Variables
	poolCommands      []*servercmd.Line
	standaloneCommand *servercmd.Line // the command line of the first pool, without its role
	routerCommands    []string        // one for each bucket, or ""
	awaitedServers    []string        // the URLs that must answer before the routers start
	keepsUserRouter   bool
	fleetNotes        []string
	instances         []instance
	numNodes          int
	ports             basePorts
}

// Write returns the script of a fleet.
func Write(fleet Fleet) Script {
	w := &scriptWriter{Fleet: &fleet}
	w.instances, w.numNodes = placeInstances(&fleet)
	w.ports = choosePorts(&fleet, len(w.instances))

	for i := range fleet.Plan.Pools {
		line := w.variables.Line(w.poolServer(i))
		if slices.ContainsFunc(w.instances, func(in instance) bool { return in.poolIndex == i && in.numNodes > 1 }) {
			line.Spread()
		}
		line.Notes = append(line.Notes, w.toolNotes(i)...)
		line.Notes = append(line.Notes, line.AdapterNotes()...)
		w.poolCommands = append(w.poolCommands, line)

		w.addMissing(line.Missing...)
		if other := fleet.Pools[i].Checkpoint; other != "" && !w.needsPublishedCheckpoint(i) {
			w.addMissing("Before you run it, " + other + ".")
		}
	}

	w.Starts = !slices.ContainsFunc(w.poolCommands, func(l *servercmd.Line) bool { return !l.Starts() })
	if w.Starts {
		// "launch.sh one" starts a server of the first pool by itself, so without a prefill or decode role.
		first := w.poolServer(0)
		first.Role = ""
		first.Needs = new(fleet.Plan.Pools[0].For(deploy.Use{})).Needs()
		w.standaloneCommand = w.variables.Line(first)

		w.buildRouters()
		w.noteLostRouterFlags()
		w.noteDeviceProblems()
		w.noteSharedClaims()
	}

	w.Text = w.renderScript()
	if w.Starts {
		w.Single = w.renderSingle()
	}
	if w.Single != "" && len(w.poolCommands) == 1 {
		w.Server = w.serverCommand()
	}
	return w.Script
}

func (w *scriptWriter) addMissing(sentences ...string) {
	w.Missing = lists.AppendMissing(w.Missing, sentences...)
}

// Role returns the role of a pool as package servercmd names it.
func Role(p *simulate.Pool) string {
	return map[metrics.Pool]string{metrics.PrefillPool: servercmd.Prefill, metrics.DecodePool: servercmd.Decode}[p.Role]
}

// ExchangeKey is the configuration key that selects the all-to-all backend of expert layers.
const ExchangeKey = "latency.all2all_backend"

// DeepEP returns the value of [ExchangeKey] under which a pool's real servers use DeepEP. SGLang chooses the kernels
// for each step. vLLM uses one kind throughout, and only the low-latency kind runs in CUDA graphs.
func DeepEP(p *simulate.Pool) string {
	switch {
	case p.Engine.Backend != "vllm":
		return "deepep"
	case p.Role == metrics.PrefillPool:
		return "deepep_high_throughput"
	}
	return "deepep_low_latency"
}

// poolServer describes the servers of a pool. It explicitly sets the keys whose defaults differ between the simulation
// and the real server.
func (w *scriptWriter) poolServer(poolIndex int) servercmd.Server {
	pool, userServer := &w.Plan.Pools[poolIndex], w.Pools[poolIndex].Own
	server := servercmd.Server{
		Engine:     pool.Engine.Backend,
		Role:       Role(pool),
		Settings:   maps.Clone(w.Pools[poolIndex].Settings),
		Own:        userServer.Command,
		OwnRole:    userServer.Role,
		OtherModel: userServer.OtherModel,
		Needs:      pool.Needs(),
		ClientKey:  w.Fleet.Router.ClientKey(),
	}

	// The choice of the latency model and the keys of the router have no server flags.
	maps.DeleteFunc(server.Settings, func(key string, _ json.RawMessage) bool {
		return slices.Contains([]string{"latency.model", "latency.path"}, key) ||
			strings.HasPrefix(key, "cluster.router.")
	})

	set := func(key string, value any) { server.Settings[key], _ = json.Marshal(value) } // numbers and texts
	set(tunable.TensorParallel, pool.Engine.TensorParallelSize)
	AdaptToEngineFlags(w.Plan, pool, userServer.Role, server.Settings)
	w.pinStartupSettings(pool, server.Settings)

	server.Model = pool.Checkpoint()
	server.Checkpoint = checkpoint.NamedBy(pool.Latency.ModelName, server.Model)
	if pool.Sharded == nil {
		return server
	}
	if w.needsPublishedCheckpoint(poolIndex) {
		choosePublished(pool, &server)
	}

	// Leave out a bf16 KV cache if that is the default anyway, because vLLM refuses that name for a model in float16.
	if userServer.Command == nil && pool.Latency.KVCache != "" && pool.Sharded.Cache.Name == "bf16" {
		unset, err := pool.With(func(_ *engine.Settings, l *latency.Settings) { l.KVCache = "" })
		if err == nil && unset.Sharded.Cache.Name == "bf16" {
			delete(server.Settings, tunable.KVCache)
		}
	}

	if predict.NoAllToAll(pool.Sharded, pool.Engine.Backend) != "" {
		delete(server.Settings, ExchangeKey)
		delete(server.Settings, "latency.two_batch_overlap")
	} else if method := DeepEP(pool); pool.Sharded.Exchange == work.DeepEP {
		set(ExchangeKey, method)
		if method != "deepep" {
			w.addMissing(fmt.Sprintf("It starts vLLM with %s, because vLLM cannot change between DeepEP's kernels as the simulation does: set %s to that.",
				method, ExchangeKey))
		}
	}
	return server
}

// needsPublishedCheckpoint reports whether the user has named no checkpoint for a pool,
// so that the catalogue must supply one.
func (w *scriptWriter) needsPublishedCheckpoint(pool int) bool {
	p, userServer := &w.Plan.Pools[pool], w.Pools[pool].Own
	inCommand := userServer.Command != nil && userServer.Command.Value("model") != "" && !userServer.OtherModel
	return !inCommand && checkpoint.NamedBy(p.Latency.ModelName, p.Checkpoint()) == ""
}

// choosePublished gives a server the published checkpoint for its pool's model and weights, if one is known.
func choosePublished(p *simulate.Pool, s *servercmd.Server) {
	weights, err := arch.ParseWeights(p.Latency.Weights)
	if err != nil || !servercmd.NeedsCheckpoint(s.Model.Weights[arch.Experts], p.Latency.Weights) {
		s.Checkpoint = checkpoint.PublishedID(p.Latency.ModelName, s.Model, s.Model.Weights)
		return
	}

	s.Checkpoint = checkpoint.PublishedID(p.Latency.ModelName, s.Model, weights)
	if s.Checkpoint != "" { // the checkpoint names its own method, which --quantization could contradict
		delete(s.Settings, tunable.Weights)
	}
}

// needsNoRouter reports whether the fleet is a single server that has one rank or balances its own ranks.
func (w *scriptWriter) needsNoRouter() bool {
	p := &w.Plan.Pools[0]
	balancesItself := p.Router.Mode == routing.VLLMDP && p.Engine.Backend == "vllm"
	return len(w.instances) == 1 && (p.Engine.DPSize == 1 || balancesItself)
}

// pickerBucketAdvice returns a sentence on how llm-d chooses among buckets by a policy, or "" if it cannot.
func pickerBucketAdvice(mode string) string {
	if mode != "strict_input_length" {
		return ""
	}
	return " llm-d can do that: give each bucket's pods the label " + manifest.LengthRangeLabel +
		" with MIN-MAX, and list context-length-aware with enableFiltering: true in the picker's profile."
}

// buildRouters builds the router command of each bucket, and notes the routing that a real router cannot reproduce.
func (w *scriptWriter) buildRouters() {
	plan := w.Plan
	if plan.RoutesByProgram() {
		w.addMissing(fmt.Sprintf("Here \"program\" is the policy program %s, which runs only in simulations.",
			plan.Program.Name))
	}
	if w.needsNoRouter() {
		return
	}

	if len(plan.Buckets) > 1 {
		w.addMissing(fmt.Sprintf("No router of vLLM or SGLang chooses among buckets, so each bucket has a port of its own: your gateway must choose by the policy %s.",
			plan.GlobalRouter.Mode) + pickerBucketAdvice(plan.GlobalRouter.Mode))
	}

	var summaries []string
	for bucket := range plan.Buckets {
		var routes []fleetcmd.Route
		for i := range plan.Pools {
			if p := &plan.Pools[i]; int(p.Bucket) == bucket {
				routes = append(routes, fleetcmd.Route{
					Line:     w.poolCommands[i],
					Settings: p.Router,
					Ranks:    p.Engine.DPSize,
					Release:  Release(p, w.Pools[i].Own.Command),
					Servers:  w.instanceURLs(i),
				})
			}
		}

		line := fleetcmd.NewRouterLine(&w.variables, routes, w.Fleet.Router)
		w.routerCommands = append(w.routerCommands, line.Command)
		w.keepsUserRouter = w.keepsUserRouter || line.KeepsOwn
		w.Script.SessionHeader = cmp.Or(w.Script.SessionHeader, line.SessionHeader)
		w.addMissing(line.Missing...)
		w.enableScaleOut(bucket, line.Gateway)
		if line.Gateway == routing.VLLMRouter {
			for _, route := range routes {
				w.awaitedServers = append(w.awaitedServers, route.Servers...)
			}
		}

		if line.Summary != "" && !slices.Contains(summaries, line.Summary) {
			summaries = append(summaries, line.Summary)
		}
	}
	w.Script.Router = strings.Join(summaries, "; ")
}

// noteLostRouterFlags notes the settings of the user's router that the script drops, or that the new load has outgrown.
func (w *scriptWriter) noteLostRouterFlags() {
	userRouter := w.Fleet.Router
	if userRouter == nil {
		return
	}
	if step := userRouter.Outgrown(w.InFlight); step != "" && w.keepsUserRouter {
		w.addMissing("Before you run it, " + step + ".")
	}

	guards, others := userRouter.Lost(w.keepsUserRouter)
	if guards != nil {
		w.addMissing(fmt.Sprintf("It lacks %s of your router, so it may admit clients that yours refuses: guard the fleet before you open it.",
			strings.Join(guards, ", ")))
	}
	if others != nil {
		w.fleetNotes = append(w.fleetNotes, fmt.Sprintf("The script does not start %s, and so leaves out its %s.",
			userRouter.Name(), strings.Join(others, ", ")))
	}
}

// noteSharedClaims warns of a resource that several servers would share, although each needs its own.
func (w *scriptWriter) noteSharedClaims() {
	lastNode := map[servercmd.Claim]int{}
	for _, in := range w.instances {
		for _, c := range w.poolCommands[in.poolIndex].Claims {
			if node, taken := lastNode[c]; taken && (node == in.firstNode || c.FleetWide) {
				w.addMissing(fmt.Sprintf(
					"Several of its servers share %s, so only one of them would work: give each its own.",
					c.What))
			}
			lastNode[c] = in.firstNode
		}
	}
}

// noteDeviceProblems warns of devices for which the script's placement is wrong, and of vLLM prefill and decode pools
// on different GPU generations.
func (w *scriptWriter) noteDeviceProblems() {
	for i := range w.Plan.Pools {
		pool := &w.Plan.Pools[i]
		if pool.GPU == nil {
			continue
		}

		if !deploy.HasCUDAIndices(pool.GPU) {
			w.addMissing(fmt.Sprintf("It places servers only on the GPUs of NVIDIA and AMD: replace CUDA_VISIBLE_DEVICES by what selects devices of %s.",
				pool.GPU.Name))
		}
		if n := pool.GPU.Devices; n > 1 {
			w.addMissing(fmt.Sprintf("A server sees each %s as %d devices, and the script counts it as one: multiply the tensor-parallel size and the devices by %[2]d.",
				pool.GPU.Name, n))
		}

		// The pool before a decode pool is its prefill pool.
		prefillGPU := w.Plan.Pools[max(0, i-1)].GPU
		mixesGenerations := prefillGPU != nil && prefillGPU.Generation != pool.GPU.Generation
		if pool.Role == metrics.DecodePool && pool.UnderVLLM() && mixesGenerations {
			w.addMissing("vLLM chooses its attention kernels by the GPU, and pairs only servers with the same: give both pools one --attention-backend.")
		}
	}
}

// instanceURLs returns the addresses of a pool's instances as a router takes them.
func (w *scriptWriter) instanceURLs(pool int) (urls []string) {
	p := &w.Plan.Pools[pool]
	for _, in := range w.instances {
		if in.poolIndex != pool {
			continue
		}
		url := fmt.Sprintf(`"%s://%s:%s"`,
			w.poolCommands[pool].Scheme(), hostExpr(in.firstNode), portExpr(in.index))
		if p.Engine.Backend == "sglang" && p.Role == metrics.PrefillPool {
			url += fmt.Sprint(" ", w.ports.sidePort(p, in.index))
		}
		urls = append(urls, url)
	}
	return urls
}

// basePorts holds the first port of each kind.
type basePorts struct{ fleet, metrics, instances, sideChannel, bootstrap int }

const (
	// portStep is the gap between the ports of instances.
	// SGLang and vLLM's ranks derive further ports from an instance's.
	portStep = 10
	// portCycle is the number of instances after which ports repeat, on other nodes.
	portCycle = 2000
)

// choosePorts keeps the port on which the user's fleet answers, and moves any other port range that would overlap it.
func choosePorts(f *Fleet, numInstances int) basePorts {
	ports := basePorts{fleet: 8000}
	if f.Plan.Pools[0].Engine.Backend == "sglang" {
		ports.fleet = 30000
	}

	userPort := ""
	if userServer := f.Pools[0].Own; f.Router != nil {
		userPort = f.Router.Value("port")
	} else if userServer.Alone {
		userPort = userServer.Command.Value("port")
	}
	if n, err := strconv.ParseUint(userPort, 10, 16); err == nil {
		ports.fleet = cmp.Or(int(n), ports.fleet)
	}

	const localPorts = 8 * portStep // the ports of the instances that share the router's node
	clearOf := func(first, count int) int {
		if ports.fleet+len(f.Plan.Buckets) > first && ports.fleet < first+min(count, localPorts) {
			return first + 1000
		}
		return first
	}

	ports.metrics = clearOf(29000, len(f.Plan.Buckets))
	ports.instances = clearOf(8100, portStep*numInstances)
	ports.sideChannel = clearOf(5600, portStep*numInstances)
	ports.bootstrap = clearOf(8998, numInstances)
	return ports
}

// sidePort returns the port on which the other pool of a prefill/decode pair reaches an instance for KV transfers.
func (p basePorts) sidePort(pool *simulate.Pool, index int) int {
	if pool.Engine.Backend == "sglang" {
		return p.bootstrap + index%portCycle
	}
	return p.sideChannel + portStep*(index%portCycle)
}

// hostExpr and portExpr return calls of the script's functions.
func hostExpr(node int) string     { return fmt.Sprintf("$(host %d)", node) }
func portExpr(instance int) string { return fmt.Sprintf("$(port %d)", instance%portCycle) }

func promptRangeText(b *routing.Bucket) string {
	if b.Max == routing.Unlimited {
		return fmt.Sprintf("prompts from %d tokens", b.Min)
	}
	return fmt.Sprintf("prompts of %d to %d tokens", b.Min, b.Max)
}
