package recommend

import (
	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/questions/recommend/space"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/run/deploy"
)

// withScheduling states in a file the scheduling that follows from a server's version, which no key holds.
func withScheduling(file *config.Base, point *sweep.Point) *config.Base {
	for i, section := range point.Sections {
		pool := &point.Plan.Pools[i]
		versionDecides := support.SchedulesSynchronously(pool.Facts.Version, pool.Latency.Engine) !=
			support.SchedulesSynchronously("", pool.Latency.Engine)
		if versionDecides && pool.Engine.Backend == "vllm" {
			file, _ = file.With(space.Assign(tunable.PoolKey(section, deploy.AsyncKey), pool.Engine.VLLM.AsyncScheduling)) // a valid assignment
		}
	}
	return file
}
