package cli

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/questions/recommend"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/synonyms"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

var (
	infiniteValue  = regexp.MustCompile(`(?i)^\+?\.?inf(inity)?$`)
	wholeNumber    = regexp.MustCompile(`^[1-9]\d*$`)
	valueList      = regexp.MustCompile(`^[\w./-]+(,[\w./-]+)+$`)
	valueRange     = regexp.MustCompile(`^(\d+)(?:\.\.|-|:)(\d+)$`)
	otherSeparator = regexp.MustCompile(`[ ;|=]|^[\d.]+([-:/]|\.\.)\d`)
	// commaInNumber matches 1,000 and 0,5, which are unlikely to be lists.
	commaInNumber = regexp.MustCompile(`,0\d|^0,\d+$`)
)

// explainValues adds remedies for the rejected values that ask for another kind of run or another setting, such as an
// infinite rate or a list.
func explainValues(cmd *cobra.Command, err error) error {
	if cmd.Flags().Lookup("set") == nil {
		return err
	}

	for _, problem := range problemsOf(err) {
		value := typedValueOf(cmd, problem)
		list := variedValues(value)
		isRejectedList := list != "" && strings.Contains(problem.Text, strconv.Quote(value)) // never reveal a hidden value

		switch {
		case hasMiswrittenList(cmd, problem):
			err = usererr.Of(err).
				Remedy("List the values with commas, such as 2,4,8, or write 1..8 for each whole number in a range.").
				Remedy("Give each setting its own --vary.")
		case problem.Flag == "--turns" && wholeNumber.MatchString(value):
			err = usererr.Of(err).
				Remedy("To generate conversations, give the share of the prompts that repeats earlier turns, such as --cached 60%%.").
				Remedy("For exactly %s turns, write a trace: reprise trace generate --turns %[1]s --out chat.jsonl", value)
		case problem.Key == "trace.block_size" && cmd.Flags().Changed("block-size") && cmd.Flag("engine") != nil:
			err = usererr.Of(err).Remedy("For the blocks of the engine's KV cache, replace --block-size with --set %s=%s.",
				tunable.BlockSize, cmd.Flag("block-size").Value)
		case problem.Key == tunable.Router && synonyms.Routers.Of(value) != nil:
			err = withRemedy(err, "Use --router %s.", usererr.Or(synonyms.Routers.Of(value)))
		case isInfiniteRate(cmd, problem.Key, value):
			err = withBurstRemedies(usererr.Of(err))
		case isRejectedList && isLengthRange(problem.Key, value):
			err = usererr.Of(err).
				Remedy("Give the mean of the lengths. They vary around it, as far as trace.spread says.")
		case isRejectedList && canVary(cmd, problem.Key):
			err = usererr.Of(err).Remedy("To try several values, use --vary %s=%s instead.", problem.Key, list)
		case isRejectedList && tunable.FlagNamed(problem.Flag).Key == problem.Key && problem.Key != tunable.Price:
			err = usererr.Of(err).Remedy("To try several values, use reprise sweep with %s %s.", problem.Flag, list)
		case isRejectedList:
			err = usererr.Of(err).
				Remedy("To try several values, use reprise sweep with --vary %s=%s.", problem.Key, list)
		}
	}
	return err
}

// isLengthRange reports whether a value gives the shortest and the longest length where their mean belongs.
func isLengthRange(key, value string) bool {
	return (key == "trace.input" || key == "trace.output") && valueRange.MatchString(value)
}

func canVary(cmd *cobra.Command, key string) bool {
	if cmd.Name() == "recommend" {
		return recommend.MayVary(key)
	}
	return cmd.Flags().Lookup("vary") != nil
}

// variedValues returns a list or a range as --vary takes it, or "" for any other value.
func variedValues(value string) string {
	switch {
	case valueRange.MatchString(value):
		return valueRange.ReplaceAllString(value, "$1..$2")
	case valueList.MatchString(value) && !commaInNumber.MatchString(value):
		return value
	}
	return ""
}

// hasMiswrittenList reports whether a problem is about a list in --vary that has the wrong syntax,
// such as 2:8:2 or [2,4].
func hasMiswrittenList(cmd *cobra.Command, problem study.Problem) bool {
	for _, argument := range flagValuesOrArgs(cmd, "vary") {
		_, list, _ := strings.Cut(argument, "=")
		if strings.HasPrefix(list, "[") && problem.Flag == "--vary" {
			return true
		}
		for value := range strings.SplitSeq(list, ",") {
			if otherSeparator.MatchString(value) && strings.Contains(problem.Text, strconv.Quote(value)) {
				return true
			}
		}
	}
	return false
}

// isInfiniteRate reports whether a value asks for a burst, in a command that can send one.
func isInfiniteRate(cmd *cobra.Command, key, value string) bool {
	return key == sweep.Rate &&
		infiniteValue.MatchString(value) &&
		cmd.Flags().Lookup("arrival") != nil &&
		cmd.Name() != "fleet"
}

func withBurstRemedies(message *usererr.Error) *usererr.Error {
	return message.Remedy("To send all requests at once, replace the rate with --arrival burst --limit 1000.").
		Remedy("To keep a number of them in flight, replace it with --concurrency 16.")
}

// withValueRemedies is like [explainValues], for unknown flags whose values our equivalent flags would reject too. It
// does not show the values, because they may be secrets.
func withValueRemedies(message *usererr.Error, cmd *cobra.Command, args []string) *usererr.Error {
	unknownFlags := unknownFlagsIn(cmd.Flags(), args)
	for i, arg := range args {
		typedFlag, value, hasValue := strings.Cut(arg, "=")
		if !slices.Contains(unknownFlags, typedFlag) {
			continue
		}
		if !hasValue && i+1 < len(args) {
			value = args[i+1]
		}

		name := strings.TrimLeft(typedFlag, "-")
		if isInfiniteRate(cmd, keyOfFlag(name, tunable.Load), value) {
			message = withBurstRemedies(message.Remedy("But --rate does not take inf."))
		}
	}
	return message
}

// typedValueOf returns what --set or a flag gave for the key of a problem, or "".
func typedValueOf(cmd *cobra.Command, problem study.Problem) (value string) {
	if flag := cmd.Flag(strings.TrimPrefix(problem.Flag, "--")); flag != nil && tunable.FlagNamed(flag.Name).Covers(problem.Key) {
		return flag.Value.String()
	}

	for _, assignment := range flagValuesOrArgs(cmd, "set") {
		if text, ok := strings.CutPrefix(assignment, problem.Key+"="); ok {
			value = text
		}
	}
	return value
}
