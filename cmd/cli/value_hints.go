package cli

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

var (
	infiniteValue = regexp.MustCompile(`(?i)^\+?\.?inf(inity)?$`)
	valueList     = regexp.MustCompile(`^[\w./-]+(,[\w./-]+)+$`)
	// commaInNumber matches 1,000 and 0,5, which are hardly lists.
	commaInNumber = regexp.MustCompile(`,0\d|^0,\d+$`)
)

// explainValues adds remedies for the refused values that ask for another kind of run: an infinite rate, and a list.
func explainValues(cmd *cobra.Command, err error) error {
	if cmd.Flags().Lookup("set") == nil {
		return err
	}

	for _, problem := range problemsOf(err) {
		value := typedValueOf(cmd, problem)
		isList := valueList.MatchString(value) && !commaInNumber.MatchString(value)
		isRefusedList := isList && strings.Contains(problem.Text, strconv.Quote(value)) // a hidden value stays hidden

		switch {
		case problem.Key == sweep.Rate && infiniteValue.MatchString(value) && cmd.Name() != "fleet":
			err = usererr.Of(err).Remedy("To send all requests at once, replace the rate with --arrival burst --limit 1000.").
				Remedy("To keep a number of them in flight, replace it with --concurrency 16.")
		case isRefusedList && cmd.Flags().Lookup("vary") != nil:
			err = usererr.Of(err).Remedy("To try several values, use --vary %s=%s instead.", problem.Key, value)
		case isRefusedList:
			err = usererr.Of(err).Remedy("To try several values, use reprise sweep with --vary %s=%s.", problem.Key, value)
		}
	}
	return err
}

// typedValueOf returns what --set or a flag gave for the key of a problem, or "".
func typedValueOf(cmd *cobra.Command, problem study.Problem) (value string) {
	if flag := flagsByKey(cmd.Flags())[problem.Key]; flag != "" && problem.Flag == flag {
		return cmd.Flags().Lookup(strings.TrimPrefix(flag, "--")).Value.String()
	}

	for _, assignment := range inputsAt(cmd, "set") {
		if text, ok := strings.CutPrefix(assignment, problem.Key+"="); ok {
			value = text
		}
	}
	return value
}
