package main

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/bound"
	"github.com/reprise-sim/reprise/metrics"
)

// addSLO adds --slo, which sets *sla. A repeated flag adds targets.
func addSLO(cmd *cobra.Command, sla **metrics.SLA) {
	earlier := ""
	cmd.Flags().Func("slo", "latency `TARGETS` for goodput, such as \"ttft<=800ms,tpot<=40ms\" or \"e2e<=10s\"", func(list string) error {
		targets, err := bound.ParseSLO(earlier + list)
		if err != nil {
			return err
		}
		earlier += list + ","
		*sla = &metrics.SLA{TTFTMs: targets["ttft_ms"], ITLMs: targets["itl_ms"], E2EMs: targets["e2e_ms"]}
		return (*sla).Validate()
	})
}

// failOn holds the conditions of --fail-on.
type failOn []bound.Condition

func (f *failOn) add(cmd *cobra.Command) {
	cmd.Flags().Func("fail-on", "exit with 3 if one of the `CONDITIONS` holds, such as \"p99_ttft>800ms,attainment<99%\"", func(list string) error {
		conditions, err := bound.ParseConditions(list)
		*f = append(*f, conditions...)
		return err
	})
}

// validate rejects conditions that need latency targets if none are set.
func (f failOn) validate(sla *metrics.SLA) error {
	for _, c := range f {
		if c.NeedsSLO() && sla == nil {
			return fmt.Errorf("--fail-on %v: no latency targets: want --slo as well", c)
		}
	}
	return nil
}

// check returns an error that lists every condition that holds.
func (f failOn) check(s *metrics.Summary) error {
	if len(f) == 0 {
		return nil
	}
	summary, err := json.Marshal(s)
	if err != nil {
		return fail(err)
	}
	for _, held := range bound.Check(f, summary) {
		err = errors.Join(err, fmt.Errorf("--fail-on %w", held))
	}
	if err != nil {
		return &failure{regressed, err}
	}
	return nil
}
