package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/compare"
	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/summarykey"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

// setup describes the configuration. Where the runs differ, each value gets a line that names its runs.
func (rep *Report) setup() (t page.Table) {
	var facts [][][2]string
	for _, r := range rep.runs {
		facts = append(facts, r.setup())
	}
	for i, fact := range facts[0] {
		var values []string
		names := map[string][]string{}
		for k, r := range rep.runs {
			value := facts[k][i][1]
			if names[value] == nil {
				values = append(values, value)
			}
			names[value] = append(names[value], r.Name)
		}
		if len(values) == 1 {
			t.AddText(fact[0], fact[1])
			continue
		}
		for _, value := range values {
			t.Add(page.Cell{Text: fact[0]}, page.Cell{Text: strings.Join(names[value], ", ") + ": " + cmp.Or(value, human.Missing), Style: page.Differs})
			fact[0] = ""
		}
	}
	return t
}

func (r *run) setup() [][2]string {
	var traces, fleet []string
	for _, t := range r.Info.Traces {
		traces = append(traces, fmt.Sprintf("%s, %s of %s rows", t.Path, human.Count(float64(t.Used)), human.Count(float64(t.Rows))))
	}
	if means := r.Summary.Get(summarykey.LoadAssumed); means.Exists() { // the rows are only those of a sample
		traces = []string{fmt.Sprintf("assumed traffic: %.6g tokens in, %.6g out, %.6g %% cached", means.Get("input").Num, means.Get("output").Num, 100*means.Get("cached").Num)}
	}
	arrivals := fmt.Sprintf("as in the trace, speed-up %s", r.Setting("arrival.speedup"))
	if rate := cmp.Or(r.Setting("arrival.rate").Num, r.Setting("process.rate").Num); rate > 0 {
		arrivals = fmt.Sprintf("sampled, %s per second", human.Short(rate))
		if most := r.Setting("arrival.concurrency"); most.Num > 0 {
			arrivals += fmt.Sprintf(", at most %s at a time", most)
		}
	} else if r.Setting("arrival.mode").Str == "concurrency" {
		arrivals = fmt.Sprintf("%s concurrent tasks", r.Setting("arrival.concurrency"))
	}
	if n := r.Users(); n > 0 { // with any scale
		arrivals = human.Plural(n, "active user")
	} else if scale := r.Setting("arrival.scale").Num; scale > 0 && scale != 1 {
		arrivals += ", times " + human.Short(scale)
	}
	if load := r.Summary.Get(summarykey.Load); load.Get("peak_tasks").Int() < load.Get("concurrency").Int() && load.Get("peak_tasks").Exists() {
		arrivals += ", but only " + load.Get("peak_tasks").Raw + " ran"
	}
	engine, accuracy := "", ""
	if live := r.Info.Live; live != nil {
		for _, t := range live.Targets {
			fleet = append(fleet, fmt.Sprintf("%s (%s)", t.URL, strings.TrimSpace(t.Server+" "+t.Model)))
		}
		engine = "outputs forced by: " + live.Force
	} else if !r.IsLog() {
		pools := r.Deployments()
		routers := byPool(pools, func(d *metrics.Deployment) string { return d.Router })
		fleet = slices.Concat([]string{r.size(), routers}, r.scaling())
		engine = byPool(pools, func(d *metrics.Deployment) string {
			return fmt.Sprintf("%s, %s blocks of %s", d.Rules, human.Count(float64(d.Blocks)), human.Plural(d.BlockSize, "token"))
		})
		accuracy = cmp.Or(r.Info.LatencySource, "these times are not a prediction for a GPU")
	}
	return [][2]string{{"trace", strings.Join(traces, "; ")}, {"not read", human.Names(r.NotRead())},
		{"arrivals", arrivals}, {"fleet", strings.Join(fleet, ", ")}, {"faults", r.faults()},
		{"engine", engine}, {"latency model", r.Info.LatencyModel}, {"accuracy", accuracy}, {"expected", strings.Join(r.Info.Expected, "; ")},
		{"program", fmt.Sprintf("reprise %s (%.7s), seed %d", r.Info.Tool.Version, r.Info.Tool.Commit, r.Info.Seed)}}
}

// byPool returns one text if all pools agree, and otherwise each pool's name and text.
func byPool(pools []metrics.Deployment, text func(*metrics.Deployment) string) string {
	var texts, named []string
	for i := range pools {
		texts = append(texts, text(&pools[i]))
		named = append(named, pools[i].Name+": "+texts[i])
	}
	if len(slices.Compact(texts)) == 1 {
		return texts[0]
	}
	return strings.Join(named, "; ")
}

// size says how many instances existed at a time, in all and in each pool.
func (r *run) size() string {
	instances, pools := r.sizes()
	if len(pools) > 1 {
		return instances + " (" + strings.Join(pools, ", ") + ")"
	}
	return instances
}

// sizes words the instances of the whole fleet, and those of each pool.
func (r *run) sizes() (size string, pools []string) {
	span := func(use gjson.Result) string {
		low, high := use.Get("min_instances").Raw, use.Get("max_instances").Raw
		if low == high {
			return high
		}
		return low + " to " + high
	}
	use := r.Summary.Get(summarykey.Scaling)
	if !use.Get("max_instances").Exists() { // versions without this figure had no scaling and no faults
		return human.Plural(r.Summary.Get(summarykey.NumInstances).Int(), "instance"), nil
	}
	size = human.Plural(use.Get("max_instances").Int(), "instance")
	if use.Get("min_instances").Int() < use.Get("max_instances").Int() {
		size = fmt.Sprintf("%s instances, %.1f on average", span(use), use.Get("mean_instances").Num)
	}
	for _, p := range use.Get("pools").Array() {
		names := slices.DeleteFunc([]string{p.Get("bucket").Str, p.Get("pool").Str}, func(s string) bool { return s == "default" || s == "aggregated" })
		pools = append(pools, strings.Join(append(names, span(p)), " "))
	}
	return size, pools
}

// scaling names the scaling policies of the fleet and its pools.
func (r *run) scaling() (policies []string) {
	for key, policy := range compare.Settings(r.Run) {
		if strings.HasSuffix(key, ".scaling.policy") && policy != "none" {
			policies = append(policies, "scaled by the "+policy+" policy")
		}
	}
	slices.Sort(policies)
	return slices.Compact(policies)
}

// faults lists the first scheduled faults, and how many of all did not occur.
func (r *run) faults() string {
	const most = 4
	var list []string
	for _, f := range r.Setting("cluster.faults").Array() {
		if file := f.Get("path").Str; file != "" {
			list = append(list, "those in "+file)
			continue
		}
		target := "every instance"
		if instance := f.Get("instance"); instance.Type == gjson.Number {
			target = "instance " + instance.Raw
		}
		pool := strings.TrimSpace(f.Get("bucket").Str + " " + f.Get("pool").Str)
		target = human.Join(" in ", target, pool)
		kind := faultName(f.Get("kind").Str)
		list = append(list, fmt.Sprintf("%s of %s at %s", kind, target, human.Duration(f.Get("at_ms").Num)))
	}
	if len(list) > most {
		list = append(list[:most], fmt.Sprintf("%d more", len(list)-most))
	}
	if missed := r.Summary.Get(summarykey.FaultsMissed).Int(); missed > 0 {
		list = append(list, fmt.Sprintf("%d missed, because the run had ended or the instance did not exist", missed))
	}
	return strings.Join(list, "; ")
}
