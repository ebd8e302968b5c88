package studypage

import (
	"fmt"
	"strconv"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
)

const scaleAxis = "arrival.scale"

// formatLoad formats a load with the digits that it has in JSON.
func formatLoad(load float64) string { return strconv.FormatFloat(load, 'f', -1, 64) }

// namedLoad is [formatLoad] with a unit. axis is the key that sets the load.
func namedLoad(axis string, load float64) string {
	switch axis {
	case scaleAxis:
		return formatLoad(load) + " times the traffic"
	case "arrival.users":
		return human.Plural(int(load), "user")
	case "arrival.rate":
		return axisPhrase(axis, formatLoad(load))
	}
	return study.ShortAxis(axis) + " " + formatLoad(load)
}

// describeKnee says where a series stops meeting the target. axis is the key of its load.
func describeKnee(k *study.Knee, axis string, hasSLO bool) string {
	type verbs struct{ meets, misses, missesIt string }
	v := verbs{"sustainable", "fails", "fails"}
	if hasSLO {
		v = verbs{"meets the SLO", "misses the SLO", "misses it"}
	}

	switch {
	case k.WouldNotStart:
		return "none: the servers " + study.WouldNotStart
	case k.Unproven != nil && k.Meets != nil:
		return fmt.Sprintf("none: %s at %s, but the streams of the next load do not show their TPOT",
			v.meets, namedLoad(axis, *k.Meets))
	case k.Unproven != nil:
		return "none: the streams do not show their TPOT at the lowest load, " + namedLoad(axis, *k.Unproven)
	case k.Unreached != nil && k.Meets != nil:
		return fmt.Sprintf("none: %s at %s, but the run did not reach the next load",
			v.meets, namedLoad(axis, *k.Meets))
	case k.Unreached != nil:
		return "none: the run did not reach the lowest load, " + namedLoad(axis, *k.Unreached)
	case k.Meets != nil && k.Fails != nil:
		return fmt.Sprintf("%s up to %s, and %s at %s",
			v.meets, namedLoad(axis, *k.Meets), v.missesIt, formatLoad(*k.Fails))
	case k.Meets != nil:
		return v.meets + " at every load, up to " + namedLoad(axis, *k.Meets)
	case k.Fails != nil:
		return v.misses + " at the lowest load, " + namedLoad(axis, *k.Fails)
	}
	return "no trial ran"
}

// addInstanceLoads shows the gauges of an instance at each knee, from which an autoscaler's threshold can be chosen.
func addInstanceLoads(t *page.Table, s *study.Sweep) {
	label := "per instance"
	for _, k := range s.Knees {
		for _, load := range k.PerInstance {
			means := fmt.Sprintf("%.1f running and %.1f waiting requests, KV usage %s",
				load.Running, load.Waiting, human.Percent(load.KVUsage))
			t.AddText(label, human.Join(": ", load.Pool, means)+withLabels(s, k.Labels))
			label = ""
		}
	}
}
