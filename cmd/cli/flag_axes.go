package cli

import (
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// parseAxis parses the KEY=VALUES argument of --vary or --also. In place of the key, it accepts the name of a flag that
// is short for the key, in Reprise or in vLLM.
func parseAxis(flag, argument string) (keys.Axis, error) {
	location := flag + " " + argument
	name, values, _ := strings.Cut(argument, "=")
	name = strings.TrimPrefix(name, "--")

	variesTraceSection := name == "trace" && strings.Contains(values, "{")
	if row := tunable.FlagNamed(name); row.Key != "" && !variesTraceSection {
		return axisOfFlag(location, row, values)
	}

	// A flag of vLLM must have the same name as its key, because the values of other flags may need converting.
	if key := servercmd.Key("vllm", name); strings.HasSuffix(key, "."+strings.ReplaceAll(name, "-", "_")) {
		argument = key + "=" + values
	}
	return keys.ParseAxis(location, argument)
}

// axisOfFlag returns the axis of a flag's key, for a list of values as the flag takes them.
func axisOfFlag(location string, row tunable.Flag, list string) (keys.Axis, error) {
	axis, err := keys.ParseAxis(location, row.Key+"="+list)
	if err != nil || row.Kind == tunable.Number || row.Kind == tunable.Text { // in a list, these are YAML already
		return axis, err
	}

	for i, typed := range axis.Values {
		assignments, err := assignmentsOf(row, typed.Label)
		if err != nil {
			name, _, _ := strings.Cut(location, "=")
			return axis, blameFlag(name, err)
		}

		converted := keys.Value{Label: typed.Label}
		for _, assignment := range assignments {
			key, value, _ := strings.Cut(assignment.Set, "=")
			converted.Set = append(converted.Set, keys.Assign(location, key, value).As(keys.Varied))
			if _, err := strconv.ParseFloat(value, 64); err == nil { // the axis has the name and the unit of the key
				converted.Label = value
			}
		}
		axis.Values[i] = converted
	}
	return axis, nil
}
