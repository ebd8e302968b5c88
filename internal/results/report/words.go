package report

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/metrics"
)

func orNaN(v *float64) float64 { return *cmp.Or(v, new(math.NaN())) }

// attained formats a share with one decimal. It rounds down, so that a miss never looks like the target.
func attained(share *float64) string { return human.Attainment(orNaN(share)) }

func dollars(usd float64) string {
	if math.IsNaN(usd) {
		return human.Missing
	}
	return "$" + human.Fixed(usd, max(2, human.Decimals(usd)))
}

func plural(n float64, thing string) string {
	if n == 1 {
		return thing
	}
	return thing + "s"
}

func requests(n float64) string {
	if n == 1 {
		return "1 request"
	}
	return human.Count(n) + " requests"
}

// judgedBy names those that must meet an SLA, given the word for calls.
func judgedBy(sla *metrics.SLA, calls string) string {
	if sla.BoundsTasks() {
		return calls + " and of the tasks"
	}
	return calls
}

// plainSection matches the sections without which a key is still clear.
var plainSection = regexp.MustCompile(`^(cluster|engine|latency)\.`)

// isLoad reports whether a configuration key sets the load on a GPU, not the system.
func isLoad(key string) bool {
	section, _, _ := strings.Cut(key, ".")
	return key == "cluster.num_instances" || slices.Contains([]string{"trace", "arrival", "process", "limits", "ramp_ms"}, section)
}

func all[T any](list []T, holds func(T) bool) bool {
	for _, item := range list {
		if !holds(item) {
			return false
		}
	}
	return true
}
