package livefit

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/example"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// mergeServerSettings completes a description with what the server reports, and refuses one with another engine, TP or model.
func (p *Probe) mergeServerSettings(given *config.Base) (err error) {
	report := &serverinfo.Report{Name: "The server", Server: p.Server.Settings}
	if report.Parallel.Tensor == 0 { // its metrics do not tell replicas from ranks
		report.Parallel.Data = 0
	}
	if p.Server.Simulated { // it speaks vLLM's protocol for any engine
		report.Version = ""
		if given.Written().Engine.Backend != report.Engine {
			report.Engine = ""
		}
	}
	like := config.Like(&report.Server)
	if l := given.Written().Latency; cmp.Or(l.GPU, like[tunable.GPU]) == "" {
		return usererr.New("no GPU was given, and the server does not report it").
			Remedy("Add the server's GPU, such as --gpu %s.", example.GPU)
	} else if cmp.Or(l.ModelName, like[tunable.Model]) == "" {
		checkpoint := cmp.Or(gjson.ParseBytes(report.Args["model"]).Str, p.Server.Model)
		return usererr.New("the server's model %q is not in the catalogue", checkpoint).Remedy(fitting.AddModel)
	}
	share := fmt.Sprint(given.Written().Engine.GPUMemoryUtilization)
	reportsOtherShare := cmp.Or(like[tunable.MemoryShare], share) != share
	if given.Mentions(tunable.MemoryShare) && reportsOtherShare {
		p.findings.Add("no_effect", "The server reports a GPU memory utilization of %s, which replaces the configured %s.", like[tunable.MemoryShare], share)
		given = given.Without(tunable.MemoryShare) // the reported cache belongs to the reported share
	}
	p.mergedConfig, err = fitting.MergeServerReport(given, report)
	if err != nil {
		return err
	}
	if given.Fixes(tunable.Blocks) {
		p.preferReportedCache(given, report)
	}
	if !given.Mentions(tunable.Instances) { // the user must say that several are meant
		p.mergedConfig = p.mergedConfig.Without(tunable.Instances)
	}
	p.plan, err = planOf(p.mergedConfig)
	if err != nil {
		return err
	}
	point, _ := p.mergedConfig.Resolve() // it has a plan
	differences, err := point.Differences(report)
	for _, d := range differences {
		if slices.Contains([]string{tunable.Engine, tunable.TensorParallel, tunable.Model}, d.Key) {
			return usererr.New("%s is %s, but the server reports %s", d.Name(), d.Described, d.Reported).
				Remedy("Change it to %s, or check that --target names the right server.", d.Reported)
		}
	}
	fitting.WarnOfDifferences(report.Name, differences, &p.findings)
	return cmp.Or(err, p.checkFleet(p.plan), p.checkCache())
}

// preferReportedCache drops the described size of the KV cache if the reported one can take its place. As a key of the
// correction, a size would hold for every GPU and layout.
func (p *Probe) preferReportedCache(given *config.Base, report *serverinfo.Report) {
	base, err := fitting.MergeServerReport(given.Without(tunable.Blocks), report)
	if err != nil {
		return
	}
	if plan, err := planOf(base); err == nil && plan.Pools[0].CacheOrigin() != "" {
		p.mergedConfig = base
		p.findings.Add("no_effect", "The server reports its KV cache, which replaces the configured %s.", tunable.Blocks)
	}
}

func planOf(base *config.Base) (*run.Plan, error) {
	point, err := base.Resolve()
	if err != nil {
		return nil, err
	}
	plan := point.Plan()
	if plan.Pools[0].Sharded == nil {
		return nil, fitting.RefuseLatencyModel(plan.Pools[0].Latency.Model)
	}
	return plan, point.Explain(plan.BuildModels())
}

// checkFleet refuses speculative decoding, and replicas that the description lacks.
func (p *Probe) checkFleet(plan *run.Plan) error {
	var instances, ranks int
	speculates := p.Server.Speculates
	for _, pool := range plan.Pools {
		instances += pool.Instances
		ranks += pool.Instances * pool.Engine.DPSize
		speculates = speculates || pool.Engine.Speculative != nil
	}
	reported := max(p.Server.Workers, p.Server.Settings.Parallel.Data)
	p.metricsCoverAllRanks = reported == ranks && p.Server.Workers <= 1 || ranks == 1
	switch {
	case speculates:
		return usererr.New("--target cannot measure a server that uses speculative decoding").
			Because("random tokens would give it a false acceptance rate").
			Remedy("Measure a server without it, or fit to a request log or a benchmark with your own prompts.")
	case reported > 1 && reported != ranks && reported != instances:
		return usererr.New("%s has %d replicas or data-parallel ranks, but the configuration has %d", p.Server.URL, reported, ranks).
			Remedy("Use --instances %d for replicas or --dp %[1]d for ranks, or give --target the URL of one worker.", reported)
	}
	return nil
}

// cacheTokens returns the tokens that the KV cache of a rank of the last pool holds, which is the one that decodes.
func cacheTokens(plan *run.Plan) int {
	e := &plan.Pools[len(plan.Pools)-1].Engine
	return cmp.Or(e.Layout.Tokens(e.NumGPUBlocks, e.BlockSize), e.NumGPUBlocks*e.BlockSize)
}

// among returns a test for being one of the findings.
func among(found metrics.Findings) func(metrics.Finding) bool {
	return func(f metrics.Finding) bool {
		return slices.ContainsFunc(found, func(other metrics.Finding) bool { return other.Text == f.Text })
	}
}

// number returns a setting that the server reports, or 0.
func (s *Server) number(name string) float64 { return gjson.ParseBytes(s.Settings.Args[name]).Float() }

// checkCache doubts a description whose KV cache is far from the server's. If the server's cannot correct the
// estimate, it still sizes the cache of the fit, which would take a wrong size for a wrong speed.
func (p *Probe) checkCache() (err error) {
	described := p.plan
	pool := &described.Pools[0]
	blockSize := pool.Stated().BlockSize
	blocks := p.Server.Settings.NumBlocks * p.Server.Settings.BlockSize / blockSize
	if pool.Approximated() && pool.Engine.Backend == "vllm" { // its blocks are of another kind
		blocks = int(p.Server.number("kv_cache_size_tokens")) / pool.Engine.BlockSize
	}
	estimate := float64(cacheTokens(described))
	use := "Runs of the measured deployment use the server's"
	switch seen := pool.ObservedCache(); {
	case pool.CacheOrigin() != "" && math.Abs(seen.CacheBytes-seen.EstimatedBytes) > deploy.UsualErrorBytes:
		estimate *= seen.EstimatedBytes / seen.CacheBytes
	case pool.CacheOrigin() == "" && blocks > 0 && blocks != pool.Engine.NumGPUBlocks && len(described.Pools) == 1:
		use = "The fit uses the server's, and later runs do not"
		set := []keys.Assignment{keys.Assign("the server", tunable.Blocks, fmt.Sprint(blocks)).As(keys.Searched)}
		if !p.mergedConfig.Mentions(tunable.BlockSize) {
			set = append(set, keys.Assign("the server", tunable.BlockSize, fmt.Sprint(blockSize)).As(keys.Searched))
		}
		p.mergedConfig, _ = p.mergedConfig.With(set...) // planOf reports a problem
		p.plan, err = planOf(p.mergedConfig)
		if err != nil {
			return err
		}
		p.blockOverrideFindings = slices.DeleteFunc(slices.Clone(p.plan.Findings), among(described.Findings))
	}
	p.compareCaches(int(estimate), cacheTokens(p.plan), use)
	return nil
}

// compareCaches adds a finding if the tokens of two caches are far apart.
func (p *Probe) compareCaches(described, reported int, use string) {
	const apart = 1.15
	if float64(max(described, reported)) > apart*float64(min(described, reported)) {
		p.findings.Add("description_in_doubt", "The server's KV cache holds %s tokens, but the configuration gives %s. %s: "+
			"check the GPU, --tp, the number formats and the flags that size the cache.", human.Count(float64(reported)), human.Count(float64(described)), use)
	}
}
