package manifest

import (
	"errors"
	"regexp"
	"slices"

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
	a := &Autoscaler{At: at(planners[0].node), IsPlanner: true, NotModelled: errors.New("NVIDIA Dynamo's Planner is not modelled")}
	for _, site := range d.Sites {
		site.Autoscaled = true
		site.Autoscaler = a
	}
}
