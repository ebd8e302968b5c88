package compare

import (
	"maps"

	"github.com/reprise-sim/reprise/internal/results/runs"
)

// effectiveSettings returns the settings of each run, with inherited values filled in for pools that
// have no section of their own. It deletes redundant entries from keys.
func (c *comparison) effectiveSettings(keys map[string]string) map[*comparedRun]map[string]string {
	settingsByRun, poolDeviates := map[*comparedRun]map[string]string{}, map[string]bool{}
	for _, r := range c.allRuns {
		settings := Settings(r.Run)
		settingsByRun[r] = settings
		for key := range keys {
			if commonKey, _ := runs.OverriddenKey(key); commonKey != "" {
				settings[key] = settings[r.SettingKey(key)]
				poolDeviates[commonKey] = poolDeviates[commonKey] || settings[key] != settings[r.SettingKey(commonKey)]
			}
		}
	}

	// A pool's key is redundant if no pool deviates from the common value.
	maps.DeleteFunc(keys, func(key, _ string) bool {
		commonKey, _ := runs.OverriddenKey(key)
		return commonKey != "" && !poolDeviates[commonKey]
	})

	// A common key is redundant if both the prefill and the decode pool override it.
	maps.DeleteFunc(keys, func(key, _ string) bool {
		return keys["cluster.prefill."+key] != "" && keys["cluster.decode."+key] != ""
	})
	return settingsByRun
}
