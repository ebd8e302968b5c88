package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/base/lists"
)

// PlannerProgram matches the module of NVIDIA Dynamo's Planner, or its earlier name, outside a comment.
var PlannerProgram = regexp.MustCompile(`(?m)^([^#\n]*[\s/])?(dynamo\.planner|planner_sla)\b`)

// startsPlanner reports whether a place is a container that runs the Planner. If it has only arguments, Dynamo's
// operator supplies the command.
func startsPlanner(p *place) bool {
	names := func(key string) bool { return p.get(key).matches(PlannerProgram) }
	hasOnlyArguments := p.get("args").exists() && !p.get("command").exists()
	return slices.ContainsFunc(commandKeys, names) || hasOnlyArguments && p.nearest("componentType").text() == "planner"
}

// planners returns the containers that run a Planner.
func (all *objects) planners() (found []*container) {
	for _, p := range all.places(startsPlanner) {
		c := &container{place: p, variables: newExpander(p)}
		counts, _ := c.counts()
		if isOff := len(counts) > 0 && counts[0].n == 0; !isOff {
			found = append(found, c)
		}
	}
	return found
}

// findPlanner makes the Planner of the chosen servers the autoscaler of all their pools. It is in their object, or
// else in one without servers.
func (d *Deployment) findPlanner(all *objects, chosen, servers []*container) {
	beside := func(planner *container, some []*container) bool {
		return slices.ContainsFunc(some, func(c *container) bool { return c.object == planner.object })
	}
	found := all.planners()
	planners := lists.Where(found, func(c *container) bool { return beside(c, chosen) })
	standsApart := planners == nil
	if standsApart && d.Pools[0].Command().IsDynamo() {
		planners = lists.Where(found, func(c *container) bool { return !beside(c, servers) && c.object.reaches(chosen[0].object) })
	}
	if planners == nil {
		return
	}
	d.containers = append(d.containers, planners...)
	config, err := planners[0].plannerConfig()
	if config.Get("advisory").Bool() { // it only logs its decisions
		d.Unread.add(false, "the advisory Planner")
		return
	}
	if len(planners) > 1 || standsApart && len(chosen) < len(servers) {
		err = errors.New("the files do not show which servers it scales")
	}
	a := &Autoscaler{At: at(planners[0].node), IsPlanner: true}
	var pools []fleet.PoolInfo
	for i, site := range d.Sites {
		err = cmp.Or(err, site.plannerObstacle())
		pools = append(pools, fleet.PoolInfo{Job: cmp.Or(fleet.Job(d.Pools[i].Role), fleet.Aggregated), GPUs: d.Pools[i].Command().GPUs()})
		site.Autoscaled = true
		site.Autoscaler = a
	}
	if err == nil {
		a.Settings, err = translatePlanner(config, pools)
	}
	if err != nil {
		a.NotModelled = fmt.Errorf("it is Dynamo's Planner, and %w", err)
	}
}

// plannerObstacle says why a Planner is not simulated for the servers of a site, or returns nil.
func (s *Site) plannerObstacle() error {
	switch w := s.workloads[0]; {
	case s.Autoscaled:
		return errors.New("its servers have another autoscaler too")
	case len(s.workloads) > 1 || w.copies > 1:
		return errors.New("its replicas are not single servers of one object")
	case w.command().Ranks() > 1:
		return errors.New("it is not simulated for data-parallel ranks (engine.dp_size)")
	}
	return nil
}
