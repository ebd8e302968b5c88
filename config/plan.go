package config

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/base/parameter"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/run/output"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// Plan returns the plan of a resolved configuration, for this module's own packages.
func (c *Config) Plan() *run.Plan {
	pools, k := c.pools(), &c.Cluster
	plan := &run.Plan{
		GlobalRouter: k.GlobalRouter, LocalRouter: k.Router, RejectUnroutable: k.OnUnroutable == unroutableReject,
		Cache: k.Cache, DerivesHostGBps: k.Cache.Host() && !c.wrote(hostRateKey),
		MetaStore: k.MetaStore, Transfer: k.Transfer, Faults: k.Faults, Adapters: c.servers().hasAdapters(),
		Assumed: c.traffic(), Arrival: c.Arrival, Limits: c.Limits, SLA: c.SLA, Window: c.Metrics, Seed: c.Seed,
		Tasks: c.Output.Tasks, Output: output.Settings{Settings: c.Output.Settings, Passes: c.Output.Passes, Trace: c.Output.Trace},
		Findings: c.findings(), Program: c.program,
	}
	plan.GlobalRouter.Parameters = c.Policy
	if c.program != nil {
		plan.ProgramKeys = parameter.Fill(c.program.DefaultKeys(), c.Policy)
	}
	for i, p := range pools {
		use := run.Use(p.job, &k.Cache)
		use.OtherConnector = c.serverText.fleet != nil && c.serverText.fleet.Pools[0].Role != "" &&
			c.serverText.fleet.Pools[0].Command().HasOtherConnector()
		if f := c.serverText.fleet; f != nil {
			command := f.Pools[min(i, len(f.Pools)-1)].Command()
			use.NoFullGraphs = command.LacksFullGraphs()
			use.NamesAllToAll = command.Value("moe-a2a-backend")+command.Value("all2all-backend") != ""
			use.ShardsTokens = command.Value("moe-a2a-backend") == "megamoe" || command.Value("enable-layernorm-sp") == "true"
		}
		d := p.deployment().For(use)
		if p.job == metrics.DecodePool {
			d = d.After(plan.Pools[i-1].Deployment)
		}
		plan.Pools = append(plan.Pools, run.Pool{
			Name: p.name, Bucket: p.bucket, Role: p.job, Instances: p.size,
			Deployment: d,
			Router:     p.Cluster.Router, Scaling: fleet.Scaling(p.Cluster.Scaling), USDPerGPUHour: p.Cluster.USDPerGPUHour,
		})
		plan.Pools[i].ImageTokens = int32(c.imageTokens(&p.Latency))
		plan.Pools[i].Router.Parameters = c.Policy
		plan.Pools[i].Scaling.Parameters = c.Policy
	}
	plan.Buckets = run.Sized(c.ranges(), plan.Pools)
	return plan
}

// describe adds the configuration to the plan's run.json.
func (c *Config) describe(plan *run.Plan, tool rundir.Tool) (err error) {
	plan.Info = rundir.Info{
		Tool: tool, KeptDerived: c.earlier.keepsDerived(c.keyTracker),
		ServerCommand: c.servers().stored(), Inputs: c.inputs(),
	}
	plan.Info.CacheGroups = slices.ContainsFunc(plan.Pools, func(p run.Pool) bool { return p.Engine.Layout != nil })
	if c.earlier == nil || !c.earlier.opaque {
		plan.Info.Derived = append([]string{}, c.derived...)
		if c.traffic() != nil && c.Trace.Spread == nil {
			plan.Info.Derived = sortedSet(append(plan.Info.Derived, spreadKey))
		}
	}
	plan.Info.Policy, err = c.policies().record(&plan.Findings)
	if err != nil {
		return err
	}
	plan.Info.Config, err = c.portable()
	return err
}

// explained gives the errors of a run the keys that override a setting for the pool at fault, and
// the places where the user set them.
func (c *Config) explained(err error) error {
	var errs []error
	pools := c.pools()
	for _, e := range run.PoolErrors(err) {
		errs = append(errs, pools[e.Pool].rename(e.Err))
	}
	return c.located(cmp.Or(distinct(errs), err))
}
