package simulate

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/metrics/schedule"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/monitoring/kube"
	"github.com/reprise-sim/reprise/internal/simulate/output"
	"github.com/reprise-sim/reprise/internal/simulate/policy"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/workload"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"

	_ "github.com/reprise-sim/reprise/internal/simulate/engine/paged" // registers the engines
	_ "github.com/reprise-sim/reprise/internal/simulate/engine/radix"
)

// Plan is a resolved configuration. Runs only read it, so they may share one.
type Plan struct {
	Pools   []Pool // by bucket, then role
	Buckets []routing.Bucket

	GlobalRouter     routing.GlobalSettings
	LocalRouter      routing.Settings // the common settings; the global router measures load the same way
	RejectUnroutable bool             // reject requests that fit no bucket instead of refusing the trace
	Cache            cluster.CacheSettings
	DerivesHostGBps  bool // each pool loads from its host memory at the rate of its own GPUs
	SeparateLoads    bool // see [cluster.Wires]
	MetaStore        cluster.MetaStoreSettings
	Transfer         cluster.TransferSettings
	Faults           []fleet.Fault
	Adapters         bool // the real servers run LoRA adapters, whose cost lies outside every error range

	// Program decides wherever a router's mode or a scaling policy is "program". Each run starts its own process.
	Program     *policy.Program
	ProgramKeys any // has the type of [policy.Program.DefaultKeys]

	// Assumed, if set, replaces the trace: each run generates as many calls as Arrival needs.
	Assumed *frommeans.Traffic
	Arrival workload.Settings
	Limits  workload.Limits
	Seed    int64

	ServedModel    string   // the name under which the servers offer their base model, or ""
	ListedAdapters []string // the names of their LoRA adapters
	NumAdapters    *int     // trace.adapters

	SLA    *metrics.SLA
	Window metrics.Window
	Tasks  setting.Switch // whether task metrics are reported
	Output output.Settings

	Info     rundir.Info      // the parts of run.json that describe the program and the configuration
	Findings metrics.Findings // about what the user wrote

	// IsOfMeasuredServers says that measurements show which requests the real servers took. See [Plan.DefaultContext].
	IsOfMeasuredServers bool
	// PredictsReplay makes the run behave like a replay: all caches start empty, and a recorded closed loop stays closed.
	PredictsReplay bool
	// IsAuxiliary tells a policy program that the run only checks another one.
	IsAuxiliary bool `json:"-"`
	// KeepsColdStart sets the field of that name in [Plan.Work], for a run that must be measured as another one is.
	KeepsColdStart bool `json:"-"`
	// PilotsInitialSize says that the size of the only pool is just a lower bound. See [Plan.WithInitialSize].
	PilotsInitialSize bool
	// ChecksInitialSize says that the only pool keeps its size, and a pilot run only finds whether that is a guess.
	ChecksInitialSize bool `json:"-"`
	// PilotsInstantStarts says that the sizes of the pools with NeedsInstantPilot are just lower bounds.
	PilotsInstantStarts bool

	// DurationFlag is passed on by [Plan.Work].
	DurationFlag schedule.Cause
}

// Pool is a group of identical instances: a bucket, or its prefill or decode side.
type Pool struct {
	Name      string // "prefill", "short decode"; "" if it is the only pool
	Bucket    int32
	Role      metrics.Pool
	Instances int

	deploy.Deployment               // what each instance runs
	Model             latency.Model // predicts the pass times; nil: built from Latency

	Router        routing.Settings
	Scaling       fleet.Scaling
	Safeguards    kube.Safeguards `json:",omitzero"` // of the ScaledObject that Scaling comes from
	USDPerGPUHour *float64
	ImageTokens   int32 // of an image, for calls that do not state them; 0 if unknown

	// PricedGPU is as in [metrics.Deployment].
	PricedGPU string `json:"-"`
	// DeployedPolicyKey is the key of Scaling.Policy if a deployment's files have set it.
	DeployedPolicyKey string `json:"-"`
	// ContextKey is the key that sets Engine.MaxModelLen for this pool. "" stands for the common key.
	ContextKey string `json:"-"`
	// HasAssumedSize says that Instances is a guess: a pilot run has chosen it, or it is below the size that the first
	// minutes of traffic ask for.
	HasAssumedSize bool `json:"-"`
	// HasStatedSize says that an input gives the number of instances, and HasAssumedStartup that none gives
	// Scaling.StartupMs although the pool has an autoscaler.
	HasStatedSize, HasAssumedStartup bool `json:"-"`
	// NeedsInstantPilot says that [Plan.sizeByInstantStarts] may raise Instances.
	NeedsInstantPilot bool `json:"-"`
	// NumAddedByPilot is the part of Instances that comes from [Plan.sizeByInstantStarts].
	NumAddedByPilot int `json:"-"`

	modelFromSettings bool // Model was built from Latency

	// replicasPerInstance is the number of simulated instances for each configured one, if independent ranks were split
	// into instances. Otherwise it is 0.
	replicasPerInstance int
}

// SingleBucketPlan returns the plan of one bucket with the given pools, and defaults for all else.
func SingleBucketPlan(pools ...Pool) *Plan {
	bucket := routing.Bucket{Name: "default", Max: routing.Unlimited}
	return &Plan{
		Pools:        pools,
		Buckets:      SizeBuckets([]routing.Bucket{bucket}, pools),
		GlobalRouter: routing.GlobalDefaults(),
		LocalRouter:  routing.Defaults(),
		Cache:        cluster.CacheDefaults(),
		MetaStore:    cluster.MetaStoreDefaults(),
		Transfer:     cluster.TransferDefaults(),
		Arrival:      workload.Defaults(),
		Tasks:        setting.Auto,
	}
}

// FixedPool returns a pool of n instances behind the default router.
func FixedPool(n int, e engine.Settings, m latency.Model) Pool {
	return Pool{
		Instances: n, Deployment: deploy.Deployment{Engine: e}, Model: m, Router: routing.Defaults(),
		Scaling: fleet.Scaling{Policy: fleet.None},
	}
}

// SizeBuckets sets the sequence limit and the block size of each bucket from its engine, in place. In a P/D pair, the
// limit comes from the decode pool, and the block size from the prefill pool, in which prefixes are looked up.
func SizeBuckets(buckets []routing.Bucket, pools []Pool) []routing.Bucket {
	for i := range pools {
		b, e := &buckets[pools[i].Bucket], &pools[i].Engine
		b.MaxSeqs = int32(min(e.MaxNumSeqs*e.DPSize, math.MaxInt32))
		if pools[i].Role != metrics.DecodePool {
			b.BlockSize = int32(e.BlockSize)
		}
	}
	return buckets
}

// Use returns the KV transfers and cache tiers that the servers of a pool with this role take part in.
func Use(role metrics.Pool, cache *cluster.CacheSettings) deploy.Use {
	if role == metrics.DecodePool {
		return deploy.Use{HandOff: true, Decode: true}
	}
	return deploy.Use{
		HandOff: role == metrics.PrefillPool,
		Host:    cache.Host() || cache.Store.On(),
		Store:   cache.Store.On(),

		HostInBytes: cache.L1GiB > 0,
	}
}

// BuildModels builds the latency model of each pool that has none. Equal pools share a model.
func (p *Plan) BuildModels() (err error) {
	var built []*Pool
	for i := range p.Pools {
		pool := &p.Pools[i]
		if pool.Model != nil {
			continue
		}

		pool.modelFromSettings = true
		server := pool.TimedServer()
		equalIndex := slices.IndexFunc(built, func(o *Pool) bool {
			return o.TimedServer() == server && reflect.DeepEqual(o.Latency, pool.Latency)
		})
		if equalIndex >= 0 {
			pool.Model = built[equalIndex].Model
			continue
		}

		pool.Model, err = pool.NewModel()
		if err != nil {
			return inPool(i, "latency", err)
		}
		built = append(built, pool)
	}
	return nil
}

// PoolInfos describes the pools to scaling policies and faults.
func (p *Plan) PoolInfos() (infos []fleet.PoolInfo) {
	for i := range p.Pools {
		pool := &p.Pools[i]
		infos = append(infos, fleet.PoolInfo{
			Bucket:        p.Buckets[pool.Bucket].Name,
			Job:           fleet.Job(pool.Role.String()),
			Initial:       pool.Instances,
			MaxSeqs:       min(pool.Engine.MaxNumSeqs, math.MaxInt32) * pool.Engine.DPSize,
			Scaled:        pool.Scaling.Policy != fleet.None,
			GPUs:          int(pool.GPUs()),
			USDPerGPUHour: pool.USDPerGPUHour,
			ContextTokens: pool.contextTokens(),
		})
	}
	return infos
}

func (p *Plan) bucketNames() []string {
	names := make([]string, len(p.Buckets))
	for i := range p.Buckets {
		names[i] = p.Buckets[i].Name
	}
	return names
}

// Speculates reports whether any pool uses speculative decoding.
func (p *Plan) Speculates() bool { return p.anyPool((*Pool).speculates) }

// HasAdapterSlots reports whether any pool simulates LoRA adapters.
func (p *Plan) HasAdapterSlots() bool {
	return p.anyPool(func(pool *Pool) bool { return pool.Engine.MaxLoRAs > 0 })
}

func (p *Plan) anyPool(has func(*Pool) bool) bool {
	for i := range p.Pools {
		if has(&p.Pools[i]) {
			return true
		}
	}
	return false
}

// localPolicies names the local router of each bucket: prefill+decode if a pair has two.
func (p *Plan) localPolicies() []string {
	modes := make([]string, len(p.Buckets))
	for i := range p.Pools {
		if mode, m := p.Pools[i].Router.Mode, &modes[p.Pools[i].Bucket]; *m == "" {
			*m = mode
		} else if *m != mode {
			*m += "+" + mode
		}
	}
	return modes
}

// timeLimitMs returns the limit on simulated time, or +Inf if there is none.
func (p *Plan) timeLimitMs() float64 {
	return *cmp.Or(p.Limits.MaxSimTimeMs, new(math.Inf(1)))
}

// AssumesTextRouting reports whether the pool's model chooses experts as for text only because no setting says otherwise.
func (p *Pool) AssumesTextRouting() bool {
	return p.Sharded != nil && p.Sharded.Model.MoE() && p.Latency.Routing == "" && p.Latency.Experts == nil
}

func (p *Pool) speculates() bool    { return p.Engine.Speculative != nil }
func (p *Pool) isPrefillPool() bool { return p.Role == metrics.PrefillPool }

// routerSettings returns the pool's router settings, with KV router terms adapted to prefill or decode.
func (p *Pool) routerSettings() routing.Settings {
	switch p.Role {
	case metrics.PrefillPool:
		return p.Router.ForPrefill()
	case metrics.DecodePool:
		return p.Router.ForDecode()
	}
	return p.Router
}

// prefillPredictor returns a function that predicts the ms of a prefill under the pool's token budget. That function
// returns false if the latency model gives no estimates.
func (p *Pool) prefillPredictor() func(tokens int64) (float64, bool) {
	budget := p.TokenBudget()
	if budget < 1 {
		budget = math.MaxInt32
	}
	return cluster.Price(p.Model, budget)
}
