package main

import (
	"encoding/json"
	"fmt"

	"github.com/spf13/pflag"
	"github.com/tidwall/gjson"
	"mvdan.cc/sh/v3/shell"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/compare"
)

// runPair is a metric of two published runs under the same load, before and after a change of the setup.
type runPair struct {
	name, publisher, kind string
	metric                string // a key of the summary
	measured, predicted   [2]float64
	assumesLink           bool // the predicted ratio depends on an assumed PCIe link
}

// simulatePairs reads a table of pairs, and predicts both runs of each. A run is `reprise simulate` with the arguments
// in the column "load", followed by those in the column "a" or "b".
func simulatePairs(path string) (pairs []runPair, err error) {
	t, err := readTable(path)
	if err != nil {
		return nil, err
	}

	summaryByArgs := map[string]*metrics.Summary{}
	for row := range t.Rows() {
		pair := runPair{
			name:      row.Text("pair"),
			publisher: row.Text("publisher"),
			kind:      row.Text("kind"),
			metric:    row.Text("figure"),
		}
		var pools [2][]metrics.Deployment
		for i, side := range []string{"a", "b"} {
			args := row.Text("load") + " " + row.Text(side)
			pair.measured[i] = row.Number("measured_" + side)
			if pair.measured[i] <= 0 {
				row.Fail("measured_"+side, row.Text("measured_"+side), "a number above 0")
			}
			if err := t.Err(); err != nil {
				return nil, err
			}

			if summaryByArgs[args] == nil {
				summaryByArgs[args], err = simulateArguments(args)
			}
			if err != nil {
				return nil, fmt.Errorf("%s:%d: %s: %w", path, row.Line(), side, err)
			}

			summary, err := json.Marshal(summaryByArgs[args])
			if err != nil {
				return nil, err
			}
			pools[i] = summaryByArgs[args].Deployments
			pair.predicted[i] = gjson.GetBytes(summary, pair.metric).Float()
			if pair.predicted[i] <= 0 {
				row.Fail("figure", pair.metric, "a key of the summary with a value above 0")
			}
		}

		// The pools alone say whether a link is assumed.
		pair.assumesLink = compare.ModelErrorBetween(pools[0], pools[1], func(string) bool { return false }).AssumesLink
		pairs = append(pairs, pair)
	}
	return pairs, t.Err()
}

// parseSimulateArgs converts arguments of `reprise simulate` to the sources of a configuration.
func parseSimulateArgs(args string) (sources config.Sources, err error) {
	argv, err := shell.Fields(args, func(string) string { return "" })
	if err != nil {
		return sources, err
	}

	flags := pflag.NewFlagSet("simulate", pflag.ContinueOnError)
	flags.StringVar(&sources.ServerCommand, "server-command", "", "")
	flags.StringArrayVar(&sources.Set, "set", nil, "")
	for _, flag := range tunable.FlagsIn(tunable.Fleet, tunable.Load, tunable.Traffic, tunable.Reading) {
		flags.Func(flag.Name, "", func(value string) error {
			sources.Short = append(sources.Short, config.Short{Flag: "--" + flag.Name, Set: flag.Key + "=" + value})
			return nil
		})
	}

	err = flags.Parse(argv)
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("%q is not a flag", flags.Arg(0))
	}

	// The tables score the latency model, so their requests do not follow the default seed of generated traffic.
	sources.Set = append([]string{"seed=42"}, sources.Set...)
	return sources, err
}

func simulateArguments(args string) (*metrics.Summary, error) {
	sources, err := parseSimulateArgs(args)
	if err != nil {
		return nil, err
	}
	return simulateSummary(sources, nil, nil)
}
