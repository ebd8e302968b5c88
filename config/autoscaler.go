package config

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/latency/arch"
)

const scalingKey = "cluster.scaling.policy"

// poolRoles lists the roles that the pools of a fleet's text can have.
var poolRoles = []string{"", servercmd.Prefill, servercmd.Decode}

// readAutoscaler gives a pool the autoscaler of its files, unless the configuration has its own. The
// note is for the runs that end up without one.
func (r *fleetReader) readAutoscaler(i int, a *manifest.Autoscaler) {
	if !a.Varies() {
		return
	}
	p, why := &r.fleet.Pools[i], a.NotModelled
	var model *arch.Model // without one, the data-parallel ranks of an MoE model may count as engines
	if a.IsPlanner {      // [Config.settlePlanner] judges those ranks
		model, _ = r.c.loader.Model(r.final.Latency.ModelName)
	}
	if t, err := p.Translate(model); why == nil && err == nil && t.Replicas > 1 {
		why = errors.New("each of its servers starts several engines")
	}
	key, where := poolKey(p.Role, scalingKey), filepath.Base(r.where(a.At)) // results do not depend on the folder
	if why != nil {
		r.note(key, fixedFleetNote, where, why, describeScaling)
		return
	}

	remedy := followAutoscaler
	if a.NeedsOverrides {
		remedy = describeScaling
	}
	r.note(key, "An autoscaler controls the number of servers (%s), but this run has a fixed number: %s.", where, remedy)
	k := &r.c.Cluster
	ownPools := p.Role == "" && (k.Buckets != nil || k.paired())
	// One Planner sizes all pools, so a policy for any of them replaces it.
	if k.Scaling.Policy != fleet.None || ownPools || a.IsPlanner && scales(r.c.pools(), scalingKey) {
		return
	}
	r.sharesAutoscaler = a.IsPlanner
	for _, s := range a.Settings {
		r.add(i, a.At, s)
	}
	if a.OlderVersion != "" {
		r.remark("", "The image has Dynamo %s, but Reprise knows only the rules and defaults of the Planner of 1.6.1.", a.OlderVersion)
	}
}

// fixedFleetNote says why the autoscaler at some place of the files is not simulated, and gives advice.
const fixedFleetNote = "An autoscaler controls the number of servers (%s), but this run has a fixed number, because %v: %s."

// isAutoscalerNote reports whether the notes under a key are those of [fleetReader.readAutoscaler].
func isAutoscalerNote(key string) bool { return strings.HasSuffix(key, ".scaling.policy") }

// scales reports whether a pool for which a key stands has an autoscaler.
func scales(pools []*pool, key string) bool {
	return slices.ContainsFunc(pools, func(p *pool) bool {
		concerned := key == scalingKey || key == p.section()+".scaling.policy"
		return concerned && p.Cluster.Scaling.Policy != fleet.None
	})
}

// yieldAutoscaler takes back the autoscaler of a deployment's files, if a key that the user has assigned
// fixes the size of its pool or names another policy.
func (s serverKeySync) yieldAutoscaler(assigned string) {
	i := slices.IndexFunc(poolRoles, func(role string) bool {
		return assigned == poolKey(role, countKey) || assigned == poolKey(role, scalingKey)
	})
	if i < 0 || s.command == nil || s.c.restatesPlanner() {
		return
	}
	isShared := s.c.Cluster.Scaling.Policy == "planner"
	for _, key := range s.record().Keys {
		ofOtherPool := i > 0 && !isShared && !keys.Within(key, "cluster."+poolRoles[i])
		if strings.Contains(key, ".scaling.") && key != assigned && !ofOtherPool {
			s.c.reading.Forget(key)
			s.c.reset(key)
		}
	}
}

// forgetAutoscaler drops the notes on an autoscaler in a section that a search has cleared.
func (s serverKeySync) forgetAutoscaler(section string) {
	if s.command == nil || section != "cluster.scaling" {
		return
	}
	s.command = new(*s.command)
	s.command.Notes = maps.Clone(s.command.Notes)
	maps.DeleteFunc(s.command.Notes, func(key string, _ []string) bool { return isAutoscalerNote(key) })
}
