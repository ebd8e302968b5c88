package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/capacity"
	gpus "github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// reportReader reads a report as the commands of its servers.
type reportReader struct {
	*serverinfo.Report
	user         *Config
	fleet        *fleetcmd.Fleet
	reportedKeys []string
	named        map[string]string // the GPU and the model that it names, if the user's latency model takes them
	given        Sources           // those, and what only the user can say of the servers
}

func (c *Config) newReportReader(report *serverinfo.Report) (*reportReader, error) {
	r := &reportReader{Report: report, user: c, fleet: &fleetcmd.Fleet{}, named: hardwareOf(&report.Server)}
	pools := []servercmd.Pool{{}}
	if r.Prefill != nil {
		pools = []servercmd.Pool{{Role: servercmd.Prefill, Servers: r.Prefills}, {Role: servercmd.Decode, Servers: r.Decodes}}
	}
	for i, s := range []*trace.Server{r.Prefill, &r.Server}[2-len(pools):] {
		command, reportedKeys, err := servercmd.Reported(s)
		if r.HasCommand() {
			command, reportedKeys, err = servercmd.Logged(report)
		}
		if err != nil {
			return nil, unreadableArguments(r.Name, err)
		}
		pools[i].Commands = []*servercmd.Command{command}
		r.reportedKeys = append(r.reportedKeys, reportedKeys...)
	}
	r.fleet.Pools = pools
	var loggedModel string
	if r.HasCommand() {
		loggedModel = c.knownModelOf(pools[0].Command())
	}
	logsModel := loggedModel != ""
	if logsModel {
		r.named[tunable.Model] = loggedModel
	}
	if c.wrote("latency.model") && c.Latency.Model != "roofline" && !c.corrected() {
		clear(r.named)
	}
	give := func(applies bool, key string, value any) {
		if applies {
			r.given.Set = append(r.given.Set, fmt.Sprintf("%s=%#v", key, value))
		}
	}
	gpu := cmp.Or(r.named[tunable.GPU], c.Latency.GPU)
	model := cmp.Or(r.named[tunable.Model], c.Latency.ModelName)
	priced := gpu != "" && model != ""
	if !priced {
		clear(r.named)
	}
	backend := cmp.Or(r.Engine, c.Engine.Backend)
	give(priced, tunable.GPU, gpu)
	give(priced && !logsModel, tunable.Model, model)
	give(priced && r.HasCommand() && !logsModel && c.Latency.Weights != "", tunable.Weights, c.Latency.Weights)
	give(r.Engine == "", tunable.Engine, backend)
	give(r.Engine == "" || pools[0].Command().Version == "" && backend == c.Engine.Backend, rulesKey, c.Engine.Rules)
	give(!slices.Contains(r.reportedKeys, tunable.TensorParallel), tunable.TensorParallel, c.Engine.TensorParallelSize)
	return r, nil
}

// hardwareOf returns the keys of a server's GPU and model, as far as the catalogues have them. A report chooses no
// files to read.
func hardwareOf(s *trace.Server) map[string]string {
	named := map[string]string{}
	if gpu, err := gpus.Find(s.GPU); err == nil {
		named[tunable.GPU] = gpu.Name
	}
	model := cmp.Or(gjson.ParseBytes(s.Args["model_path"]).Str, gjson.ParseBytes(s.Args["model"]).Str)
	if _, err := arch.Find(model); err == nil {
		named[tunable.Model] = path.Base(model)
	}
	return named
}

// resolve returns the configuration of some servers alone, resolved as far as it is valid.
func (r *reportReader) resolve(fleet *fleetcmd.Fleet) (*Config, error) {
	c := new(Defaults())
	c.loader = r.user.loader
	c.keyTracker = newReading(c)
	if err := c.servers().newFleetReader(&r.given, r.Name, fleet).apply(); err != nil {
		return nil, unreadableArguments(r.Name, err)
	}
	c.applyArguments(&r.given)
	_ = c.Resolve() // the user's own keys may mend it
	if r.Log == nil && c.pools()[0].deployment().Approximated() && fleet.Pools[0].Command().Value("block-size") != "" {
		// vLLM reports the smallest block of its groups, which the simulation of this model does not have.
		r.reportedKeys = slices.DeleteFunc(r.reportedKeys, func(key string) bool { return key == tunable.BlockSize })
		return r.resolve(fleet.Without(func(_, _, key string) bool { return key == tunable.BlockSize }))
	}
	return c, nil
}

// withoutDefaults drops the flags whose values would be derived anyway, so that another GPU gets its own.
func (r *reportReader) withoutDefaults(c *Config) *Config {
	if r.Log != nil && !r.Log.HasDefaults {
		return c
	}
	for _, p := range c.serverText.fleet.Pools {
		for _, a := range slices.Backward(p.Command().Arguments()) {
			if !servercmd.IsReported(a.Name) || servercmd.IsOfDrafts(a.Name) ||
				servercmd.Key(p.Command().Engine(), a.Name) == tunable.Model {
				continue
			}
			fewer, err := r.resolve(c.serverText.fleet.Without(func(role, flag, _ string) bool { return role == p.Role && flag == a.Name }))
			if err == nil && runsAlike(c, fewer) {
				c = fewer
			}
		}
	}
	return c
}

// runsAlike reports whether two commands give the same servers. Without a GPU, its defaults are not known.
func runsAlike(a, b *Config) bool {
	own := a.serverText.command
	other := b.serverText.command
	compared := slices.Concat(own.Keys, other.Keys, []string{tunable.Blocks})
	return slices.Equal(own.Unmodelled, other.Unmodelled) && slices.EqualFunc(a.pools(), b.pools(), func(p, q *pool) bool {
		facts := p.deployment().Facts
		facts.AttentionBackend = q.deployment().Facts.AttentionBackend // it counts only if it changes the blocks
		return reflect.DeepEqual(facts, q.deployment().Facts) && !slices.ContainsFunc(compared, func(key string) bool {
			key = inCommon(key)
			hasUnknownDefault := !a.namesGPU() && slices.Contains(derivable, key)
			return p.value(key) != q.value(key) || hasUnknownDefault && p.wrote(key) != q.wrote(key)
		})
	})
}

// value returns what the servers of a resolved pool have for a common key, also if that is null or empty.
func (p *pool) value(key string) string {
	if v := p.deployment().InEffect(key); v != nil {
		return fmt.Sprint(v)
	}
	if v, exists := keys.Lookup(p.Config, key); exists && !(v.Kind() == reflect.Pointer && v.IsNil()) {
		return cmp.Or(shown(v), "its default")
	}
	return "none"
}

// readReport returns what a report says of its servers, and their configuration alone.
func (c *Config) readReport(report *serverinfo.Report) (*reportedSettings, *Config, error) {
	r, err := c.newReportReader(report)
	if err != nil {
		return nil, nil, err
	}
	alone, err := r.resolve(r.fleet)
	if err != nil {
		return nil, nil, err
	}
	alone = r.withoutDefaults(alone)
	d := &reportedSettings{name: filepath.Base(r.Name), keys: map[string]json.RawMessage{}, text: alone.serverText, reportedKeys: r.reportedKeys}
	// Only the page with all arguments tells of both.
	isExcerpt := r.Log != nil && !r.HasCommand()
	d.whole = r.Engine != "" && !isExcerpt &&
		slices.Contains(r.reportedKeys, tunable.TensorParallel) && slices.Contains(r.reportedKeys, graphKey)
	hasFlags := len(r.reportedKeys) > 0 || r.fleet.Pools[0].Command().MaxImages() != nil
	if r.Engine == "" || !hasFlags {
		d.text.fleet = nil
	}
	for _, l := range alone.keyTracker.Leaves() {
		if alone.ofServer(l.Path) || r.named[l.Path] != "" {
			d.keys[l.Path] = l.Value
		}
	}
	if r.HasCommand() && !c.runsCheckpointOf(r.fleet.Pools[0].Command()) {
		delete(d.keys, checkpointKey)
	} else if r.HasCommand() {
		d.drafts = draftsOf(r.Log, alone)
	}
	return d, alone, nil
}

// applyReport makes a report one of the descriptions. If isMeasured, the user's keys describe the very servers that
// made it, and otherwise they may ask what a change would do.
func (c *Config) applyReport(r *serverinfo.Report, isMeasured bool) error {
	d, alone, err := c.readReport(r)
	if err != nil {
		return err
	}
	tokens := r.BlockSize * r.NumBlocks
	if !alone.namesGPU() && r.NumBlocks > 0 { // nothing else can size the cache
		blocks := r.NumBlocks
		if c.states(tunable.BlockSize) && tokens > 0 {
			blocks = tokens / c.Engine.BlockSize
		}
		d.keys[tunable.Blocks] = json.RawMessage(strconv.Itoa(blocks))
	}
	c.retractDescriptions()
	c.serverText.Cache = nil
	c.described.report = d
	c.described.drafts = cmp.Or(d.drafts, c.described.drafts)
	if isMeasured {
		replaced := slices.DeleteFunc(slices.Clone(d.reportedKeys), func(key string) bool { return key == tunable.Weights }) // a method need not tell their format
		point, _ := (&Base{c}).Without(replaced...).Resolve()                                                                // as in reportReader.resolve
		alone = point.Config
	}
	d.observeCache(r, alone, isMeasured && c.serverText.fleet != nil)
	c.applyDescriptions()
	return nil
}

// cacheOf returns the simulated blocks that the KV cache of a report holds, or 0, and a function that words a number
// of them. Tokens are exact, but engines count them in their own ways beside windows and states, so bytes stand in.
func cacheOf(r *serverinfo.Report, m *deploy.Deployment) (blocks int, size func(blocks float64) string) {
	inTokens := func(blocks float64) string {
		return human.Count(blocks*float64(cmp.Or(r.BlockSize, m.Engine.BlockSize))) + " tokens"
	}
	inBytes := func(blocks float64) string { return fmt.Sprintf("%.1f GiB", m.Memory.Bytes(int(blocks))/(1<<30)) }
	switch log := r.Log; {
	case m.Memory == nil:
	case log == nil && r.BlockSize > 0 && !m.Approximated():
		return r.NumBlocks, inTokens
	case log != nil && log.CacheTokens > 0 && !capacity.Hybrid(m.Sharded):
		return int(log.CacheTokens) / max(1, m.Engine.BlockSize), inTokens
	case log != nil && log.Memory.CacheBytes != nil && (log.Ready || !log.Memory.Lacking):
		return int(min((*log.Memory.CacheBytes-m.Memory.States)/m.Memory.BlockBytes, math.MaxInt32)), inBytes
	}
	return 0, nil
}

// observeCache takes the KV cache of a report as that of some resolved servers. The silence of a command means the
// default share.
func (d *reportedSettings) observeCache(r *serverinfo.Report, servers *Config, hasCommand bool) {
	pools := servers.pools()
	m := pools[0].deployment()
	blocks, size := cacheOf(r, m)
	if len(pools) > 1 || blocks <= 0 {
		return
	}
	knowsShare := hasCommand || slices.Contains(d.reportedKeys, tunable.MemoryShare) || pools[0].wrote(tunable.MemoryShare)
	d.text.Cache = m.Observe(d.name, blocks, knowsShare)
	if seen := d.text.Cache; seen != nil && seen.Inferred {
		d.cacheDoubts.Add("description_in_doubt", "%s does not report its GPU memory utilization, and has a KV cache of only %s, so a utilization of %.2f is assumed: %s.",
			d.name, size(float64(blocks)), seen.MemoryShare, checkOrDescribe)
	}
	if d.text.Cache == nil && blocks > max(m.Engine.NumGPUBlocks, m.Memory.Blocks) {
		d.cacheDoubts.Add("description_in_doubt", "%s reports a KV cache of %s, which %s has no room for, so the cache is estimated: %s.",
			d.name, size(float64(blocks)), m.Describe(), checkLayout)
	}
	if seen := d.text.Cache; r.Log != nil && seen != nil && seen.IsFarOff() {
		d.cacheDoubts.Add("description_in_doubt", "%s has a KV cache of %s, which is used, but about %s are expected of %s: check that this is the GPU and the model of the log.",
			d.name, size(float64(blocks)), size(float64(blocks)*seen.EstimatedBytes/seen.CacheBytes), m.Describe())
	}
}

// WithReport returns a copy of b that a report of its servers completes. It is for this module's own packages.
func (b *Base) WithReport(report *serverinfo.Report) (*Base, error) {
	next := b.copy()
	err := next.c.applyReport(report, true)
	return next, cmp.Or(err, next.c.keyTracker.Err())
}

// Differences compares a report with the configuration, key by key. Another engine, model or topology is the only
// difference, since all others follow. It is for this module's own packages.
func (p Point) Differences(report *serverinfo.Report) (found []serverinfo.Difference, err error) {
	r, err := p.newReportReader(report)
	if err != nil {
		return nil, err
	}
	reported, err := r.resolve(r.fleet)
	if err != nil {
		return nil, err
	}
	pools := p.pools()
	for i, own := range reported.pools() {
		described := pools[min(i, len(pools)-1)]
		differs := func(key string) []serverinfo.Difference {
			return []serverinfo.Difference{{Key: described.keyOf(key), Reported: own.value(key), Described: described.value(key)}}
		}
		sameShape, _ := p.relates(cmp.Or(r.named[tunable.Model], described.Latency.ModelName), described.Latency.ModelName)
		switch {
		case r.Engine != "" && r.Engine != described.Engine.Backend:
			return differs(tunable.Engine), nil
		case !sameShape:
			return differs(tunable.Model), nil
		case own.job != metrics.Aggregated && described.job == metrics.Aggregated:
			return differs("cluster.topology"), nil
		case own.job != described.job: // it is the report of one worker, or of a router
			return nil, nil
		case own.job == metrics.Aggregated && own.size > described.size*described.Engine.DPSize:
			found = append(found, differs(countKey)...)
		}
		compared := slices.Concat(r.reportedKeys, slices.Collect(maps.Keys(r.named)))
		for _, key := range reported.servers().record().Keys {
			compared = append(compared, inCommon(key))
		}
		for _, key := range sortedSet(compared) {
			isUnread := slices.ContainsFunc(reported.serverText.command.Unmodelled, func(flag string) bool {
				return servercmd.Key(r.Engine, strings.TrimLeft(flag, "-")) == key
			})
			isComparable := withinAny(key, "engine", "latency", tunable.HostGiB, tunable.HostRatio) &&
				key != tunable.Model && key != tunable.Drafts && !isUnread
			countsReplicas := key == tunable.DataParallel && own.size > 1 // they were compared above
			if isComparable && !countsReplicas && described.keyTracker.States(key) && own.value(key) != described.value(key) {
				found = append(found, differs(key)...)
			}
		}
	}
	return found, nil
}
