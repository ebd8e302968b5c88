package recommend

import (
	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/run/deploy"
)

// withScheduling sets async scheduling explicitly in a configuration file wherever it follows from the version of a
// vLLM server, because the file has no key for that version.
func withScheduling(file *config.Base, point *sweep.Point) *config.Base {
	for i, section := range point.Sections {
		pool := &point.Plan.Pools[i]
		versionDecides := support.SchedulesSynchronously(pool.Facts.Version, pool.Latency.Engine) !=
			support.SchedulesSynchronously("", pool.Latency.Engine)
		if versionDecides && pool.Engine.Backend == "vllm" {
			// This assignment is always valid.
			file, _ = file.With(space.Assign(tunable.PoolKey(section, deploy.AsyncKey), pool.Engine.VLLM.AsyncScheduling))
		}
	}
	return file
}
