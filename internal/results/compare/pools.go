package compare

import (
	"maps"

	"github.com/reprise-sim/reprise/internal/results/runs"
)

// effectiveSettings returns the settings of each run, with inherited values filled in for pools that
// have no section of their own. It deletes redundant entries from keys.
func (c *comparison) effectiveSettings(keys map[string]string) map[*run]map[string]string {
	all, split := map[*run]map[string]string{}, map[string]bool{} // split: some pool deviates from the key
	for _, r := range c.all {
		mine := Settings(r.Run)
		all[r] = mine
		for key := range keys {
			if outer, _ := runs.Overridden(key); outer != "" {
				mine[key] = mine[r.SettingKey(key)]
				split[outer] = split[outer] || mine[key] != mine[r.SettingKey(outer)]
			}
		}
	}
	maps.DeleteFunc(keys, func(key, _ string) bool {
		outer, _ := runs.Overridden(key)
		return outer != "" && !split[outer]
	})
	maps.DeleteFunc(keys, func(key, _ string) bool { // no pool uses the common value
		return keys["cluster.prefill."+key] != "" && keys["cluster.decode."+key] != ""
	})
	return all
}
