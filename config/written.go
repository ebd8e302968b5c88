package config

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/run/deploy"
)

// derivable lists the keys that Resolve fills in unless the user sets them. Beyond these, a pool's
// own section takes its unset keys from the common one.
var derivable = []string{
	"engine.rules", "engine.block_size", "engine.num_gpu_blocks", "engine.max_num_seqs", "engine.max_num_batched_tokens",
	"engine.kv_cache_bytes_per_token", "engine.gpu_memory_utilization", "engine.sglang.chunked_prefill_size",
	"latency.model", "cluster.topology", "cluster.num_instances",
}

// With returns a copy of c with key=value settings applied, as by --set. Whatever the user did not
// set is derived again. c is not modified.
func (c *Config) With(set ...string) (*Config, error) {
	changed := new(keys.Copy(*c))
	changed.unresolve()
	for _, argument := range set {
		changed.keyTracker.Set(argument)
	}
	changed.built = changed.built && len(set) == 0
	if err := changed.resolveRead(); err != nil {
		return nil, err
	}
	return changed, nil
}

// resolveRead resolves the configuration, and reports its problems with those of reading it.
func (c *Config) resolveRead() error {
	if err := c.implyLayout(); err != nil {
		return cmp.Or(c.keyTracker.Err(), err)
	}
	err := c.Resolve()
	if err == nil {
		err = c.checkOwnedGPUs()
	}
	c.keyTracker.Check(c.withRetry(err))
	return c.askByFlag(c.keyTracker.Err())
}

// unresolve takes the configuration back to what the user wrote. A field that code has changed
// since the last Resolve counts as written from now on, and the derived values are reset.
func (c *Config) unresolve() {
	switch {
	case c.keyTracker == nil:
		c.keyTracker = newReading(c)
		c.resolved = new(Defaults())
		c.built = true
	case !c.keyTracker.Reads(c): // a copy by assignment shares its pools with the original
		*c = keys.Copy(*c)
	}
	c.keyTracker = c.keyTracker.Fork(c)
	if c.resolved == nil {
		return
	}
	var assigned []string
	for _, key := range keys.Diff(c.resolved, c) {
		if !c.looksUnset(key) {
			c.keyTracker.Mark(key, keys.Origin{})
			assigned = append(assigned, key)
		}
	}
	for _, key := range c.derived {
		if !slices.ContainsFunc(assigned, func(a string) bool { return keys.Within(a, key) || keys.Within(key, a) }) {
			c.reset(key)
		}
	}
	c.resolved, c.derived = nil, nil
}

// looksUnset reports whether a derivable field that code has changed is still to be derived: it
// holds its default, or it came into a new pool with a copy of the resolved common section.
func (c *Config) looksUnset(key string) bool {
	i := slices.IndexFunc(derivable, func(common string) bool { return key == common || strings.HasSuffix(key, "."+common) })
	if i < 0 || key != derivable[i] && c.wrote(derivable[i]) {
		return false
	}
	value, _ := keys.Lookup(c, key)
	equals := func(other *Config) bool {
		v, _ := keys.Lookup(other, derivable[i])
		return reflect.DeepEqual(value.Interface(), v.Interface())
	}
	_, existed := keys.Lookup(c.resolved, key)
	return equals(new(Defaults())) || !existed && equals(c.resolved)
}

// reset gives a key its default value, or the zero value where sections have no defaults.
func (c *Config) reset(key string) {
	v, ok := keys.Lookup(c, key)
	if !ok {
		return
	}
	v.SetZero()
	if d, ok := keys.Lookup(new(Defaults()), key); ok {
		v.Set(d)
	}
}

// unset takes a key back, and with it the optional sections that only it has opened.
func (c *Config) unset(key string) {
	c.keyTracker.Forget(key)
	c.reset(key)
	for end := strings.LastIndexByte(key, '.'); end > 0; end = strings.LastIndexByte(key[:end], '.') {
		if v, _ := keys.Lookup(c, key[:end]); v.Kind() == reflect.Pointer && !c.keyTracker.Mentions(key[:end]) {
			v.SetZero()
		}
	}
}

// remember records the outcome of Resolve, given the configuration as it was before derivation.
func (c *Config) remember(written *Config) {
	derived := c.unmentioned()
	if !c.wrote(deploy.AsyncKey) { // unlike the other derivable keys, it can be set to its zero value
		derived = append(derived, deploy.AsyncKey)
	}
	for _, key := range slices.Concat(derivable, keys.Diff(written, c)) {
		v, ok := keys.Lookup(written, key)
		unset := !ok || v.IsZero() || !c.wrote(key)
		if unset && !slices.ContainsFunc(derived, func(d string) bool { return keys.Within(key, d) }) {
			derived = append(derived, key)
		}
	}
	slices.Sort(derived)
	c.derived, c.resolved = derived, nil
	c.resolved = new(keys.Copy(*c))
}

// unmentioned lists the keys that the pools' own sections take from the common ones.
func (c *Config) unmentioned() (paths []string) {
	for _, l := range c.layers() {
		for _, s := range sections {
			paths = append(paths, c.keyTracker.Unmentioned(l.key+"."+s[0])...)
		}
	}
	return paths
}

// wrote reports whether the user set a key.
func (c *Config) wrote(path string) bool { return c.keyTracker != nil && c.keyTracker.Wrote(path) }
