package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
)

// PlannerProgram matches the module of NVIDIA Dynamo's Planner, or its earlier name, outside a comment.
var PlannerProgram = lazyregexp.New(`(?m)^([^#\n]*[\s/])?(dynamo\.planner|planner_sla)\b`)

func startsPlanner(mapping *nestedMapping) bool {
	namesPlanner := func(key string) bool { return mapping.get(key).containsMatch(PlannerProgram) }
	return slices.ContainsFunc(commandKeys, namesPlanner) || mapping.runsImplicitly("planner", PlannerProgram)
}

// planners returns the containers that run a Planner, except those with 0 replicas.
func (s *objectSet) planners() (planners []*container) {
	for _, mapping := range s.findMappings(startsPlanner) {
		c := newContainer(mapping)
		counts, _ := c.replicaCounts()
		if isOff := len(counts) > 0 && counts[0].value == 0; !isOff {
			planners = append(planners, c)
		}
	}
	return planners
}

// findPlanner makes the Planner of the chosen servers the autoscaler of all their pools. It looks for the Planner in
// the servers' own objects, and for Dynamo's workers also in objects without servers.
func (d *Deployment) findPlanner(s *service) {
	chosen := s.servers
	sharesObject := func(planner *container, containers []*container) bool {
		return slices.ContainsFunc(containers, func(c *container) bool { return c.object == planner.object })
	}

	allPlanners := s.set.planners()
	planners := lists.Filter(allPlanners, func(c *container) bool { return sharesObject(c, chosen) })
	isInOtherObject := planners == nil
	if isInOtherObject && d.Pools[0].Command().IsDynamo() {
		planners = lists.Filter(allPlanners, func(c *container) bool {
			return s.relationOf(c.object) != foreign && s.mayBeIn(c.object.namespace)
		})
	}
	if planners == nil {
		return
	}
	d.containers = append(d.containers, planners...)

	config, err := planners[0].plannerConfig()
	version := dynamoVersionOf(planners[0], chosen[0])
	if d.notePassivePlanner(config, version) {
		return
	}

	// Before 1.1, the Planner has no optimization_target, and always follows ttft and itl.
	if version.IsBefore(1, 1) {
		err = fmt.Errorf("that of version %s has other rules than the simulated one of 1.8.0", version)
	}

	lacksPlanner := func(rival *container) bool { return rival.runsDynamo() && !sharesObject(rival, allPlanners) }
	if len(planners) > 1 || (isInOtherObject && slices.ContainsFunc(s.rivalsFor(planners[0].object), lacksPlanner)) {
		err = errors.New("the files do not show which servers it scales")
	}

	autoscaler := &Autoscaler{At: locationOf(planners[0].yamlNode), IsPlanner: true}
	if version.IsBefore(1, 8) {
		autoscaler.OlderVersion = version.String()
	}
	for _, site := range d.Sites {
		err = cmp.Or(err, site.plannerObstacle())
		site.Autoscaled = true
		site.Autoscaler = autoscaler
	}

	if err == nil {
		err = autoscaler.translatePlanner(config, len(d.Pools))
	}
	if err != nil {
		autoscaler.NotModelled = fmt.Errorf("it is Dynamo's Planner, and %w", err)
	}
}

// notePassivePlanner lists a Planner that only logs its decisions in [Deployment.Unread], and returns true for it.
// After Dynamo 1.1, the key advisory replaced no_operation,
// so a later Planner with no_operation is active and gets a note.
func (d *Deployment) notePassivePlanner(config gjson.Result, version dynamoVersion) (isPassive bool) {
	switch {
	case config.Get("advisory").Bool():
		d.Unread.add(false, "the advisory Planner")
		return true
	case !config.Get("no_operation").Bool():
		return false
	case version.Release != nil && !version.IsBefore(1, 2):
		note := fmt.Sprintf("The Planner of Dynamo %s has no key no_operation, so the run ignores it. To stop the scaling, set its key advisory.",
			version)
		d.Sites[0].Notes = append(d.Sites[0].Notes, note)
		return false
	}

	d.Unread.add(false, "the Planner, whose no_operation keeps the fleet fixed up to Dynamo 1.1")
	return true
}

// plannerObstacle says why a Planner cannot be simulated for the site's servers, or returns nil.
func (s *Site) plannerObstacle() error {
	switch w := s.workloads[0]; {
	case s.Autoscaled:
		return errors.New("its servers have another autoscaler too")
	case len(s.workloads) > 1 || w.serversPerReplica > 1:
		return errors.New("its replicas are not single servers of one object")
	}
	return nil
}
