package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
)

// pool is a group of identical instances: a bucket, or its prefill or decode side.
type pool struct {
	// Config is a copy of the configuration with the pool's sections in place of the
	// common ones.
	*Config
	bucket int32
	job    metrics.Pool
	size   int
	name   string  // display name: "prefill", "short decode"
	layers []layer // the innermost last
}

// layer is a place in the configuration that can override common sections.
type layer struct {
	key string // cluster.prefill, cluster.buckets.1
	*cluster.Overrides
}

// sections pairs each key of [cluster.Overrides] with the common section that it overrides.
var sections = [...][2]string{{"engine", "engine"}, {"latency", "latency"}, {"router", "cluster.router"}, {"scaling", "cluster.scaling"}}

// pools lists the pools by (bucket, job).
func (c *Config) pools() (all []*pool) {
	k := &c.Cluster
	if k.Buckets == nil {
		return c.poolsOf(pool{size: *cmp.Or(k.NumInstances, new(1))}, "cluster", k.Prefill, k.Decode)
	}
	sorted, _ := cluster.ByLength(k.Buckets)
	for id := range sorted {
		i := slices.Index(k.Buckets, sorted[id])
		b, key := &k.Buckets[i], fmt.Sprintf("cluster.buckets.%d", i)
		whole := pool{bucket: int32(id), size: b.NumInstances, name: b.Name, layers: []layer{{key, &b.Overrides}}}
		all = append(all, c.poolsOf(whole, key, b.Prefill, b.Decode)...)
	}
	return all
}

// poolsOf returns a bucket's single pool, or its prefill and decode pools.
func (c *Config) poolsOf(whole pool, key string, prefill, decode *cluster.PoolSettings) []*pool {
	if prefill == nil || decode == nil {
		return []*pool{c.layered(whole)}
	}
	half := func(job metrics.Pool, s *cluster.PoolSettings) *pool {
		p := whole
		p.job = job
		p.size = *cmp.Or(s.NumInstances, new(1))
		p.name = strings.TrimSpace(p.name + " " + job.String())
		p.layers = append(slices.Clip(p.layers), layer{key + "." + job.String(), &s.Overrides})
		return c.layered(p)
	}
	return []*pool{half(metrics.PrefillPool, prefill), half(metrics.DecodePool, decode)}
}

// layered builds a pool's configuration from its layers.
func (c *Config) layered(p pool) *pool {
	p.Config = new(*c)
	for _, l := range p.layers {
		p.applyLayer(l)
	}
	return &p
}

// applyLayer replaces the common sections with a layer's overrides.
func (c *Config) applyLayer(l layer) {
	c.Engine, c.Latency = *cmp.Or(l.Engine, &c.Engine), *cmp.Or(l.Latency, &c.Latency)
	c.Cluster.Router = *cmp.Or(l.Router, &c.Cluster.Router)
	c.Cluster.Scaling = *cmp.Or((*Scaling)(l.Scaling), &c.Cluster.Scaling)
	c.Cluster.USDPerGPUHour = cmp.Or(l.USDPerGPUHour, c.Cluster.USDPerGPUHour)
	for _, s := range sections {
		if c.keyTracker != nil && *l.Overrides != (cluster.Overrides{}) {
			c.keyTracker = c.keyTracker.Over(l.key+"."+s[0], s[1])
		}
	}
}

// inherit fills unset pool and bucket keys from the common sections. An opaque run.json sets all
// keys, so there command-line values for common keys take precedence.
func (c *Config) inherit() {
	for _, p := range c.pools() {
		below := *c
		for _, l := range p.layers {
			inherit(c, l.key+".engine", "engine", l.Engine, &below.Engine)
			inherit(c, l.key+".latency", "latency", l.Latency, &below.Latency)
			inherit(c, l.key+".router", "cluster.router", l.Router, &below.Cluster.Router)
			inherit(c, l.key+".scaling", "cluster.scaling", (*Scaling)(l.Scaling), &below.Cluster.Scaling)
			below.applyLayer(l)
		}
	}
}

func inherit[T any](c *Config, key, commonKey string, own, common *T) {
	if own != nil {
		c.keyTracker.Inherit(key, commonKey, own, common, c.earlier != nil && c.earlier.opaque)
	}
}

// ownEngine reports whether the pool's engine or hardware differs from the common one.
func (p *pool) ownEngine() bool {
	return slices.ContainsFunc(p.layers, func(l layer) bool { return l.Engine != nil || l.Latency != nil })
}

// engineKey identifies the engine that the pool runs: the key of its innermost layer, or "" for the
// common one.
func (p *pool) engineKey() string {
	if !p.ownEngine() {
		return ""
	}
	return p.layers[len(p.layers)-1].key
}

// prefix introduces a message about the pool's own engine.
func (p *pool) prefix() string {
	if !p.ownEngine() {
		return ""
	}
	return p.name + ": "
}

// resolveEngines resolves the engine and the latency model of every pool. If no pool uses the common
// sections, they may be incomplete.
func (c *Config) resolveEngines() error {
	var errs []error
	pools, repeated := c.pools(), !changesEngine(c.keyTracker) && c.described.report == nil
	c.derivations = map[string]*derivation{}
	resolve := func(in *Config, key string) error {
		c.derivations[key] = &derivation{job: jobOf(pools, key)}
		err := in.resolveEngine(c.derivations[key], c.earlier.storedEngine(key), repeated)
		if err == nil {
			in.fitBlocks(c.derivations[key], c.earlier.ungroupedEngine(key), repeated)
		}
		return err
	}
	for _, p := range pools {
		if p.ownEngine() {
			errs = append(errs, p.rename(resolve(p.Config, p.engineKey())))
			own := p.layers[len(p.layers)-1]
			own.Engine, own.Latency = new(p.Engine), new(p.Latency)
		}
	}
	used := len(pools) == 0 || len(errs) < len(pools)
	if err := resolve(c, ""); used {
		errs = append(errs, err)
	}
	return distinct(errs)
}

// rename rewrites the keys in err to the pool's overriding keys.
func (p *pool) rename(err error) error {
	var renamed setting.Problems
	for _, e := range setting.All(err) {
		e.Wording = invalid.PlaceFirst(e).InPool(p.keyOf)
		e.Field = p.keyOf(e.Field)
		renamed.Add(e)
	}
	return cmp.Or(renamed.Err(), err)
}

// keyOf returns the key that overrides common for this pool, or common itself.
func (p *pool) keyOf(common string) string {
	for _, l := range slices.Backward(p.layers) {
		for _, s := range sections {
			if rest, ok := strings.CutPrefix(common, s[1]+"."); ok && p.keyTracker != nil && p.keyTracker.Mentions(l.key+"."+s[0]+"."+rest) {
				return l.key + "." + s[0] + "." + rest
			}
		}
	}
	return common
}

// distinct joins setting errors without duplicates, which arise when pools share an invalid key, or two
// checks refuse it.
func distinct(errs []error) error {
	var p setting.Problems
	seen := map[string]bool{}
	for _, err := range errs {
		for _, e := range setting.All(err) {
			identity := e.Field + ": " + e.Error()
			if !seen[identity] {
				p.Add(e)
			}
			seen[identity] = true
		}
	}
	return p.Err()
}

// layers lists every layer once.
func (c *Config) layers() (all []layer) {
	for _, p := range c.pools() {
		for _, l := range p.layers {
			if !slices.Contains(all, l) {
				all = append(all, l)
			}
		}
	}
	return all
}

func clone[T any](p *T) *T {
	if p == nil {
		return nil
	}
	return new(*p)
}
