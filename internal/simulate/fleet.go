package simulate

import (
	"cmp"
	"sort"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/monitoring/kube"
)

// fleetRun holds a run's scalers, faults and their accounting.
type fleetRun struct {
	plan    *Plan
	pools   []fleet.PoolInfo
	scalers []cluster.Scaler
	faults  []fleet.Fault

	controller  *cluster.Fleet // nil if the instances never change
	bill        *fleet.Bill
	faultImpact *fleet.Impact

	safeguardWatches []*kube.SafeguardWatch
	watchedPools     []*watchedPool
}

// newFleet builds the scaling policies and the fault schedule.
func newFleet(plan *Plan, newPolicy func(string, fleet.Setup) (fleet.Policy, error)) (f *fleetRun, err error) {
	f = &fleetRun{plan: plan, pools: plan.PoolInfos()}
	for i := range plan.Pools {
		scaling := &plan.Pools[i].Scaling

		// A decode pool shares the Planner of its prefill pool, which comes just before it.
		if scaling.Policy == plannerPolicy && plan.Pools[i].Role == metrics.DecodePool {
			shared := &f.scalers[len(f.scalers)-1]
			shared.Pools = append(shared.Pools, i)
			continue
		}

		setup := fleet.Setup{
			Settings: scaling.Settings,
			Pool:     f.pools[i],
			All:      f.pools,
			SLA:      plan.SLA,
		}

		// llm-d's filter and its scaling gauge share one saturation detector, whose thresholds are per DP rank.
		if router := &plan.Pools[i].Router; router.Mode == "llm_d" {
			setup.SaturatedQueue = float64(router.QueueDepthThreshold) * float64(plan.Pools[i].Engine.DPSize)
			setup.SaturatedKVUsage = router.KVCacheUtilThreshold
		}

		policy, err := newPolicy(scaling.Policy, setup)
		if err != nil {
			return nil, inPool(i, "cluster.scaling", err)
		}
		if monitor := kube.MonitorOf(policy); monitor != nil {
			monitor.Seed = uint64(plan.Seed)
			monitor.LacksPrefixCache = !plan.Pools[i].Engine.EnablePrefixCaching
		}
		if policy != nil {
			policy = withVisibleHits(policy, &plan.Pools[i])
			f.scalers = append(f.scalers, cluster.Scaler{
				Name:   scaling.Policy,
				Policy: withBounds(policy, &plan.Pools[i]),
				Pools:  []int{i},
			})
		}
	}
	if err := f.checkSchedules(); err != nil {
		return nil, err
	}

	f.faults, err = fleet.Plan(plan.Faults, f.pools)
	if err != nil {
		return nil, setting.InSection("cluster.faults", err)
	}
	f.faults = faultsOnReplicas(f.faults, plan.Pools, f.pools)

	f.bill, f.faultImpact = fleet.NewBill(f.pools), fleet.NewImpact(f.faults)

	// A pool without a scaling policy keeps paying for its failed instances.
	for i := range plan.Pools {
		if plan.Pools[i].Scaling.Policy == fleet.None {
			f.bill.Keep(i)
		}
	}
	return f, nil
}

// checkSchedules refuses the first schedule that would grow the service beyond [cluster.MaxRanks].
func (f *fleetRun) checkSchedules() error {
	ranks := int64(0)
	for i := range f.plan.Pools {
		p := &f.plan.Pools[i]
		ranks += int64(p.Instances) * int64(p.Engine.DPSize)
	}

	for _, s := range f.scalers {
		schedule, ok := s.Policy.(*fleet.Schedule)
		if !ok {
			continue
		}

		p := &f.plan.Pools[s.Pools[0]]
		ranks += int64(max(0, schedule.Peak()-p.Instances)) * int64(p.Engine.DPSize)
		if ranks > cluster.MaxRanks {
			tooMany := usererr.New(
				"the target of %d instances in %s gives the fleet %s data-parallel ranks, but only %s fit in memory",
				schedule.Peak(), p.Scaling.Path, human.Count(float64(ranks)), human.Count(cluster.MaxRanks)).
				Remedy("Lower that target, or %s, which is %d.", usererr.Key("engine.dp_size"), p.Engine.DPSize)
			return inPool(s.Pools[0], "cluster.scaling", setting.Invalid("path", p.Scaling.Path, tooMany))
		}
	}
	return nil
}

// countTimesFrom makes the stated times of faults and schedules count from startMs of the run. Call it before the run.
func (f *fleetRun) countTimesFrom(startMs float64) {
	for i := range f.faults {
		f.faults[i].AtMs = new(startMs + *f.faults[i].AtMs) // other runs share the stated value
	}
	f.faultImpact = fleet.NewImpact(f.faults)

	for _, s := range f.scalers {
		schedule, ok := s.Policy.(*fleet.Schedule)
		if !ok {
			continue
		}

		// Without a stated start-up time to wait for, a target at 0 is the pool's initial size, which a warm-up needs too.
		pool := &f.plan.Pools[s.Pools[0]]
		beginsAtTarget := pool.Scaling.StartupMs == 0 || pool.HasAssumedStartup
		for i := range *schedule {
			if step := &(*schedule)[i]; step.AtMs > 0 || !beginsAtTarget {
				step.AtMs += startMs
			}
		}
	}
}

func (f *fleetRun) hasScalingOrFaults() bool { return len(f.scalers)+len(f.faults) > 0 }

// attachController attaches the controller that applies scaling decisions and faults to the instances of s.
func (f *fleetRun) attachController(s *service) (err error) {
	files := s.observer.files
	f.watchTriggers(files, s.options.onScalingDecision)
	setup := cluster.FleetSetup{Scalers: f.scalers, Faults: f.faults, Orders: func(o *fleet.Order) error {
		f.bill.Order(o)
		f.faultImpact.Order(o)
		return files.Order(o)
	}}

	for i := range f.plan.Pools {
		p := &f.plan.Pools[i]
		pool := cluster.FleetPool{
			PoolInfo:    f.pools[i],
			StartupMs:   p.Scaling.StartupMs,
			New:         func(id int32) *cluster.Instance { return s.newInstance(p, id) },
			BatchTokens: max(p.TokenBudget(), 0),
			Stages:      p.Latency.Pipeline,
		}
		if p.Engine.Backend == "sglang" { // its budget is for all ranks
			pool.BatchTokens /= p.Engine.DPSize
		}
		pool.Drafts = p.NumDrafts()
		setup.Pools = append(setup.Pools, pool)
	}

	f.controller, err = cluster.NewFleet(s.buckets, setup)
	if err != nil || !f.hasScalingOrFaults() {
		return err
	}
	return files.StartOrders()
}

func (f *fleetRun) findings() (findings metrics.Findings) {
	for _, s := range f.scalers {
		r, ok := s.Policy.(fleet.Reporter)
		if ok {
			findings.Join(r.Findings()...)
		}
	}
	for _, watch := range f.safeguardWatches {
		findings.Join(watch.Findings()...)
	}
	return findings
}

func (f *fleetRun) poolOf(u *metrics.Use) int {
	return sort.Search(len(f.plan.Pools), func(i int) bool {
		p := &f.plan.Pools[i]
		return cmp.Or(cmp.Compare(p.Bucket, u.Bucket), cmp.Compare(p.Role, u.Pool)) >= 0
	})
}

// addGPUTime fills in the GPU time of each instance of run, and the totals for prefill and decode.
func (f *fleetRun) addGPUTime(run *metrics.Run, clockMs float64) {
	var decode, prefill roleUsage // as in AISimulate, aggregated instances count as decode
	for i := range run.Uses {
		use, usage := &run.Uses[i], &decode
		if use.Pool == metrics.PrefillPool {
			usage = &prefill
		}

		pool := f.poolOf(use)
		gpus, absentMs := f.plan.Pools[pool].GPUs(), use.AbsentMs(clockMs)

		// Only sums are used, so the paid time of all failed instances of a pool is charged to its first instance.
		if i == 0 || pool != f.poolOf(&run.Uses[i-1]) {
			absentMs -= f.bill.FailedMs(pool, clockMs)
		}

		use.GPUSeconds = float64(gpus) * (clockMs - absentMs) / 1000
		*usage = roleUsage{
			usage.workers + 1,
			usage.gpus + gpus,
			usage.absentGPUMs + float64(float64(gpus)*absentMs),
		}
	}

	run.DecodeFleet, run.PrefillFleet = decode.toFleet(clockMs), prefill.toFleet(clockMs)
}

// roleUsage accumulates the usage of all prefill or all decode instances.
type roleUsage struct {
	workers, gpus int64
	absentGPUMs   float64
}

// toFleet converts the usage to worker-seconds. If the GPUs do not divide evenly among the instances, each GPU counts
// as a worker, so that the GPU-hours are right.
func (r roleUsage) toFleet(clockMs float64) metrics.Fleet {
	if r.workers == 0 {
		return metrics.Fleet{}
	}

	if r.gpus%r.workers != 0 {
		r.workers = r.gpus
	}
	gpusPerWorker := r.gpus / r.workers
	return metrics.Fleet{
		WorkerSeconds: (float64(float64(r.workers)*clockMs) - r.absentGPUMs/float64(gpusPerWorker)) / 1000,
		GPUs:          gpusPerWorker,
	}
}

// priceSteadyLoad computes the unit costs from the rates in the measured window, if the load is one of users or of
// assumed traffic. Reprise adds a start and an end to such a load, during which the fleet is mostly idle. A real steady
// load has neither.
func priceSteadyLoad(summary *metrics.Summary, clockMs float64) {
	if summary.Load.Users == nil && summary.Load.Assumed == nil && summary.Load.Scenario == nil {
		return
	}
	if summary.Measured.Calls == 0 { // the run ended in its warm-up
		summary.Scaling.PerMillionOutputTokens = nil
		summary.Scaling.PerMillionTokens = nil
	}

	// The cost was spread over the mean rate of the whole run. Spread it over the measured rate instead.
	rescale := func(c *metrics.Cost, count int64, perSecond float64) {
		if c == nil || !(perSecond > 0) {
			return
		}
		factor := float64(count) / (perSecond * clockMs / 1000)
		c.GPUHours *= factor
		if c.USD != nil {
			*c.USD *= factor
		}
	}

	rescale(summary.Scaling.PerMillionOutputTokens, summary.OutputTokens, summary.OutputRate)
	rescale(summary.Scaling.PerMillionTokens, summary.InputTokens+summary.OutputTokens, summary.TotalRate)

	// The users' first and last tasks run only in part, so the count of released tasks overstates the work.
	if tasks := summary.Tasks; tasks != nil && summary.Load.Users != nil {
		if tasks.PerHour > 0 {
			rescale(summary.Scaling.PerTask, tasks.Released, tasks.PerHour/3600)
		} else {
			summary.Scaling.PerTask = nil
		}
	}
}

// summarize adds size, cost and faults to a summary.
func (f *fleetRun) summarize(summary *metrics.Summary, uses []metrics.Use, tasks int64, clockMs float64) {
	busyMs := make([]float64, len(f.pools))
	for i := range uses {
		busyMs[f.poolOf(&uses[i])] += uses[i].BusyMs
	}
	summary.Scaling = f.bill.Close(summary, tasks, busyMs, clockMs)
	f.describeOscillations(summary)
	if f.controller != nil {
		summary.Faults = f.faultImpact.Close(f.controller.LateFaults())
	}
}
