package cli

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/spelling"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// commandName returns a command's path without the program, such as "trace info".
func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// explainArgumentErrors replaces cobra's errors about the number of arguments, in cmd and its subcommands.
func explainArgumentErrors(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err == nil || errors.As(err, new(*usererr.Error)) {
				return err
			}

			// Cobra's errors have no type, so the check itself must tell whether fewer arguments would do.
			for numAccepted := len(args) - 1; numAccepted >= 0; numAccepted-- {
				if check(cmd, args[:numAccepted]) == nil {
					return tooManyArguments(cmd, args, numAccepted).Wrap(surplusArgumentError(args[numAccepted]))
				}
			}
			return tooFewArguments(cmd).Remedy("Write it as: %s", cmd.UseLine())
		}
	}

	for _, sub := range cmd.Commands() {
		explainArgumentErrors(sub)
	}
}

func tooFewArguments(cmd *cobra.Command) *usererr.Error {
	name := commandName(cmd)
	return usererr.Needs(name, cmp.Or(commonUses[name].arguments, "more arguments"))
}

func tooManyArguments(cmd *cobra.Command, args []string, numAccepted int) *usererr.Error {
	name := commandName(cmd)
	switch {
	case numAccepted > 0:
		return usererr.New("%s takes at most %s, but got %d", name, human.Plural(numAccepted, "argument"), len(args)).
			Remedy("Write it as: %s", cmd.UseLine())
	case !cmd.HasSubCommands():
		return usererr.New("%s takes no arguments, but got %q", name, args[0]).
			Remedy("Remove it, or put its flag before it. For the flags, run: %s --help", cmd.CommandPath())
	case cmd.Use != cmd.Name(): // the command also runs by itself
		return unknownCommand(cmd, args[0]).Remedy("Or write it as: %s", cmd.UseLine())
	}
	return unknownCommand(cmd, args[0])
}

// unknownCommand returns the error for an argument that is not a subcommand of parent.
func unknownCommand(parent *cobra.Command, arg string) *usererr.Error {
	var names, nestedMatches []string
	for _, sub := range parent.Commands() {
		if !sub.IsAvailableCommand() {
			continue
		}
		names = append(names, sub.Name())
		if nested, _, _ := sub.Find([]string{arg}); nested != sub {
			nestedMatches = append(nestedMatches, commandName(nested))
		}
	}

	closest := cmp.Or(usererr.Or(nestedMatches), spelling.Suggest(strings.ToLower(arg), names))

	statement := fmt.Sprintf("unknown command %q for %q", arg, parent.CommandPath())
	if closest != "" {
		statement += ". " + usererr.DidYouMean(closest)
	}
	return usererr.New("%s", statement).
		Remedy("Use %s.", usererr.Or(names))
}

// suggestCommand adds a remedy for command names that users may expect, such as "bench".
func suggestCommand(message *usererr.Error, arg string) *usererr.Error {
	switch arg {
	case "list", "ls":
		return usererr.New("unknown command %q", arg).
			Remedy(`To list what is built in, use "reprise catalog gpus" or "reprise catalog models".`)
	case "capacity":
		return message.Remedy("To find how much load a fleet serves within an SLO, use %s or %s.",
			sweepForMax(sweep.Rate), sweepForMax(sweep.Users))
	case "bench", "benchmark", "profile", "perf", "loadtest", "load-test":
		return message.Remedy(
			`To measure a running server, use "reprise replay --target URL". Without one, use "reprise simulate".`)
	}
	return message
}

// explainUsage rewords the error about an unknown command. If a command failed without arguments, it adds an example.
func explainUsage(root *cobra.Command, args []string, err error) error {
	if err == nil {
		return nil
	}

	cmd, commandArgs, findErr := root.Find(args)

	// The unknown command is the last argument of the shortest command line that cobra rejects.
	if findErr != nil {
		for i, arg := range args {
			if _, _, findErr := root.Find(args[:i+1]); findErr != nil {
				return suggestCommand(unknownCommand(root, arg), arg)
			}
		}
	}

	hasArguments := slices.ContainsFunc(commandArgs, func(arg string) bool { return arg != "--json" })
	if use, ok := commonUses[commandName(cmd)]; ok && !hasArguments {
		use.keepsRemedies = use.keepsRemedies || asksForJSON(root, args) // the problems in JSON have them anyway
		return use.addTo(err)
	}
	return err
}
