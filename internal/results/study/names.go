package study

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
)

// ShortAxis returns the name by which a person calls an axis.
func ShortAxis(name string) string {
	known := map[string]string{"latency.gpu": "GPU", "engine.tensor_parallel_size": "TP", "cluster.router.mode": "router", "cluster.num_instances": "instances"}
	for _, pool := range []string{"prefill", "decode"} {
		if rest, ok := strings.CutPrefix(name, "cluster."+pool+"."); ok && (known[rest] != "" || rest == "layout") {
			return pool + " " + ShortAxis(rest)
		}
	}
	switch section, rest, _ := strings.Cut(name, "."); section {
	case "cluster", "engine", "latency", "arrival":
		return cmp.Or(known[name], rest, name)
	}
	return name
}

// PointName names a point by its axes.
func PointName(axes []string, label func(axis int) string) string {
	var parts []string
	for i, axis := range axes {
		switch n, err := strconv.Atoi(label(i)); {
		case axis == "cluster.num_instances" && err == nil:
			parts = append(parts, human.Plural(n, "instance"))
		case label(i) != "":
			parts = append(parts, ShortAxis(axis)+" "+label(i))
		}
	}
	return strings.Join(parts, ", ")
}
