package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-sim/reprise/internal/text/synonyms"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// These limits keep the message about an unknown flag short.
const (
	maxHelpLines = 3
	maxFlagNames = 16
	maxOwners    = 6
)

func commandsWithFlag(parent *cobra.Command, name string) (commands []string) {
	for _, cmd := range parent.Commands() {
		if cmd.Flags().Lookup(name) != nil {
			commands = append(commands, commandName(cmd))
		}
		commands = append(commands, commandsWithFlag(cmd, name)...)
	}
	return commands
}

// visibleFlags returns the flags in a command's help, apart from --help.
func visibleFlags(cmd *cobra.Command) (flags []*pflag.Flag) {
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if !flag.Hidden && flag.Name != "help" {
			flags = append(flags, flag)
		}
	})
	return flags
}

// vagueWords say nothing on the topic of a flag.
var vagueWords = strings.Fields(
	"max min num no per of to on in for use with enable disable size len name file path type mode")

// topicWords returns the words of a name or a help text that tell its topic.
func topicWords(text string) []string {
	words := strings.FieldsFunc(strings.ToLower(text), func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c)
	})
	return slices.DeleteFunc(words, func(word string) bool {
		return len(word) < 2 || slices.Contains(vagueWords, word)
	})
}

// helpDetails matches the examples and remarks that end a flag's help.
var helpDetails = regexp.MustCompile(`(;|such as).*`)

// relatedness scores how well a flag matches an unknown name. Each word of the name gives 2 points if it is in the
// flag's name or is a synonym of the flag, or else 1 point if it is in the flag's help.
func relatedness(flag *pflag.Flag, name string) (score int) {
	summary := helpDetails.ReplaceAllString(flag.Usage, "")
	for _, word := range topicWords(name) {
		isWord := func(other string) bool { return strings.TrimSuffix(other, "s") == strings.TrimSuffix(word, "s") }
		if slices.ContainsFunc(topicWords(flag.Name), isWord) ||
			slices.Contains(synonyms.Flags.Of(word), flag.Name) {
			score += 2
		} else if slices.ContainsFunc(topicWords(summary), isWord) {
			score++
		}
	}
	return score
}

// relatedFlagsRemedy shows the help of the flags that share the most words with a name, or returns "".
func relatedFlagsRemedy(cmd *cobra.Command, name string) string {
	flags := slices.DeleteFunc(visibleFlags(cmd), func(flag *pflag.Flag) bool {
		return relatedness(flag, name) == 0
	})
	if len(flags) == 0 {
		return ""
	}

	slices.SortStableFunc(flags, func(a, b *pflag.Flag) int {
		return cmp.Or(relatedness(b, name)-relatedness(a, name), len(a.Name)-len(b.Name))
	})
	return "Use a related flag, or remove it:" + helpLinesOf(flags[:min(len(flags), maxHelpLines)])
}

// overviewRemedy shows what a command takes: its flags if they are few, and otherwise an example.
func overviewRemedy(cmd *cobra.Command) string {
	flags := visibleFlags(cmd)
	examples := commonUses[commandName(cmd)].example
	switch {
	case cmd.HasSubCommands() && cmd.Use == cmd.Name():
		return "Name a command before its flags: " + cmd.CommandPath() + " COMMAND"
	case len(flags) == 0:
		return "Remove it, since this command takes no flags."
	case len(flags) <= maxHelpLines:
		return "Remove it. This command takes only:" + helpLinesOf(flags)
	case len(flags) > maxFlagNames && examples != nil:
		return "Remove it, or follow this example: " + examples[len(examples)-1]
	}

	var names []string
	for _, flag := range flags {
		names = append(names, "--"+flag.Name)
	}
	return "Remove it, or use " + usererr.Or(names) + "."
}

func helpLinesOf(flags []*pflag.Flag) string {
	var lines strings.Builder
	for _, flag := range flags {
		lines.WriteString(helpLineOf(flag))
	}
	return lines.String()
}
