package compare

import (
	"maps"
	"regexp"
)

// overrideKey splits a pool or bucket key into parent path, pool, section and remainder.
var overrideKey = regexp.MustCompile(`^(cluster\.(?:buckets\.\d+\.)?)(prefill\.|decode\.|buckets\.\d+\.)(engine|latency|router|scaling)(\..+)$`)

// overridden returns the key that a pool's or bucket's key overrides, and the section that the key is
// in. Both are empty for other keys.
func overridden(key string) (outer, section string) {
	m := overrideKey.FindStringSubmatch(key)
	if m == nil {
		return "", ""
	}
	outer, section = m[3]+m[4], m[1]+m[2]+m[3]
	if m[1] != "cluster." || m[3] == "router" || m[3] == "scaling" {
		outer = m[1] + outer
	}
	return outer, section
}

// effectiveSettings returns the settings of each run, with inherited values filled in for pools that
// have no section of their own. It deletes redundant entries from keys.
func (c *comparison) effectiveSettings(keys map[string]string) map[*run]map[string]string {
	all, split := map[*run]map[string]string{}, map[string]bool{} // split: some pool deviates from the key
	for _, r := range c.all {
		mine := Settings(r.Run)
		all[r] = mine
		for key := range keys {
			if outer, _ := overridden(key); outer != "" {
				mine[key] = mine[r.settingKey(key)]
				split[outer] = split[outer] || mine[key] != mine[r.settingKey(outer)]
			}
		}
	}
	maps.DeleteFunc(keys, func(key, _ string) bool {
		outer, _ := overridden(key)
		return outer != "" && !split[outer]
	})
	maps.DeleteFunc(keys, func(key, _ string) bool { // no pool uses the common value
		return keys["cluster.prefill."+key] != "" && keys["cluster.decode."+key] != ""
	})
	return all
}

// settingKey resolves inheritance: it returns the key that supplies key's value in this run.
func (r *run) settingKey(key string) string {
	if outer, section := overridden(key); outer != "" && !r.Setting(section).IsObject() {
		return r.settingKey(outer)
	}
	return key
}
