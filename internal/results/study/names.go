package study

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// ShortAxis returns the name by which a person calls an axis.
func ShortAxis(name string) string {
	for _, pool := range []string{"prefill", "decode"} {
		rest, ok := strings.CutPrefix(name, "cluster."+pool+".")
		hasShortName := tunable.Lookup(rest).Key == rest && tunable.Lookup(rest).Short != ""
		if ok && (hasShortName || rest == "layout") {
			return pool + " " + ShortAxis(rest)
		}
	}

	switch section, rest, _ := strings.Cut(name, "."); section {
	case "cluster", "engine", "latency", "arrival":
		return cmp.Or(tunable.Lookup(name).Short, rest, name)
	}
	return name
}

// PointName names a point by its axes.
func PointName(axes []string, label func(axis int) string) string {
	var parts []string
	for i, axis := range axes {
		switch n, err := strconv.Atoi(label(i)); {
		case axis == tunable.Instances && err == nil:
			parts = append(parts, human.Plural(n, "instance"))
		case label(i) != "":
			parts = append(parts, ShortAxis(axis)+" "+label(i))
		}
	}
	return strings.Join(parts, ", ")
}
