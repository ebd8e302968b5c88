package config

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/routing"
)

// chooseBaselineProfile gives the optimized baseline profile to llm_d,
// whether the files or the user have named the router.
func (r *fleetReader) chooseBaselineProfile() {
	mode := r.finalConfig.Cluster.Router.Mode
	if router := r.fleet.Router; router != nil && !r.isOverridden(servercmd.RouterKey) {
		if translation, gap := router.Translate(""); gap == nil {
			mode = translation.Settings[0].Value
		}
	}
	if mode != "llm_d" {
		return
	}

	for i := range r.fleet.Pools {
		r.addSetting(i, script.Word{}, servercmd.Setting{
			Flag:  "EndpointPickerConfig",
			Key:   "cluster.router.profile",
			Value: routing.OptimizedBaseline,
		})
	}
}

// keepPickerUnfiltered turns off llm_d's saturation filter for a stored run from a version of Reprise that lacked it.
func (c *Config) keepPickerUnfiltered() {
	hasPicker := func(p *pool) bool { return p.Cluster.Router.Mode == "llm_d" }
	if !c.keyTracker.Wrote("cluster.router.queue_depth_threshold") && slices.ContainsFunc(c.pools(), hasPicker) {
		c.Cluster.Router.QueueDepthThreshold = 0
		c.Cluster.Router.KVCacheUtilThreshold = 0
	}
}
