package cli

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/correction"
	"github.com/reprise-sim/reprise/internal/text/shell"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// meaning is what an unknown flag may stand for.
type meaning struct {
	spelling string // the flag that was probably misspelt, or ""
	remedy   string

	// isCorrection is set if args in place of the flag, in another command if one is named, do what the flag asks for.
	isCorrection bool
	args         []string
	command      string
	alsoReplaces string // another flag that args replace, or ""
}

// unknownFlag is a flag that the command lacks, with its meanings in the order in which they are tried.
type unknownFlag struct {
	part     linePart
	cmd      *cobra.Command
	meanings []meaning
	// isGuess is set if the meanings come from similar words or letters. A guess that cannot take the value is wrong.
	isGuess bool
	// related describes the flags and keys that share words with the name, but are not tried.
	related []string

	numFailed    int    // of the meanings
	problemIndex int    // of its message, in the current attempt
	noEffect     string // the finding that its meaning would be ignored, or ""
}

// unknownFlagCause marks the message on an unknown flag.
type unknownFlagCause struct{ commandPath string }

func (unknownFlagCause) Error() string { return "unknown flag" }

// lookUpFlag searches the meanings of an unknown flag, from the surest kind of evidence to the weakest.
func lookUpFlag(line commandLine, part linePart) *unknownFlag {
	u := &unknownFlag{part: part, cmd: line.cmd}
	if strings.ContainsFunc(part.typedFlag, unicode.IsSpace) || negativeNumber.MatchString(part.typedFlag) {
		return u
	}

	q := newFlagQuestion(line, part)
	for _, find := range []func() []meaning{
		q.otherSpelling, q.address, q.gpuCount, q.outputFormat, q.catalogSearch, q.counterpart, q.sloTarget, q.exactNames,
	} {
		u.meanings = find()
		if u.meanings != nil {
			return u
		}
	}

	// A guess would show the value under a name that no longer hides it.
	if new(servercmd.Variables).Hide(q.name, "text") == "text" {
		u.isGuess = true
		u.meanings, u.related = q.guesses()
	}
	return u
}

// meaning returns the meaning that is being tried. If all have failed, a sure one still stands, and a guess does not.
func (u *unknownFlag) meaning() (m meaning, found bool) {
	switch {
	case u.numFailed < len(u.meanings):
		return u.meanings[u.numFailed], true
	case u.meanings != nil && (!u.isGuess || u.meanings[0].spelling != ""):
		// Trying the value again would get it quoted in a refusal.
		m = u.meanings[0]
		m.isCorrection = m.isCorrection && !mayBePassword(u.part.value)
		return m, true
	}
	return meaning{}, false
}

// passwordForm matches USER:PASSWORD, as curl takes it, and a word in which a digit follows letters.
var passwordForm = regexp.MustCompile(`[:=]|^\S*\pL{2}\S*\d\S*$`)

// mayBePassword is for a value that no meaning of its flag takes.
func mayBePassword(value string) bool { return passwordForm.MatchString(value) }

func (u *unknownFlag) tryNextMeaning() { u.numFailed++ }

func (u *unknownFlag) isCorrectable() bool {
	m, _ := u.meaning()
	return m.isCorrection
}

func (u *unknownFlag) correction() correction.Correction {
	m, _ := u.meaning()
	c := u.removal()
	c.Command = m.command
	if m.args != nil {
		c.Add = m.args
	}
	if m.alsoReplaces != "" {
		c.Remove = append(c.Remove, m.alsoReplaces)
	}
	return c
}

// removal removes the flag, but keeps a file after it, which may be an argument.
func (u *unknownFlag) removal() correction.Correction {
	c := correction.Replace(u.part.typedFlag)
	if len(u.part.words) == 2 && pathExists(u.part.value) {
		c.Add = u.part.words[1:]
	}
	return c
}

// failsWith reports whether an error of the corrected line speaks against the meaning that is being tried.
func (u *unknownFlag) failsWith(err error) bool {
	if u.numFailed >= len(u.meanings) {
		return false
	}

	m := u.meanings[u.numFailed]
	if u.isGuess && m.command != "" { // the other command must take the whole line
		return !errors.As(err, new(*pflag.NotExistError)) && !errors.As(err, new(correction.Carrier))
	}

	added := parseCommandLine(u.cmd.Root(), append(strings.Fields(cmp.Or(m.command, commandName(u.cmd))), m.args...))
	problems := problemsOf(err)
	if problems == nil {
		problems = []study.Problem{{Values: usererr.Of(err).Values()}}
	}

	return slices.ContainsFunc(problems, func(problem study.Problem) bool {
		part, isBlamed := added.partAtFault(problem)
		if !isBlamed {
			isUnattributed := problem.Flag == "" && problem.Key == "" && !onlyDigits.MatchString(u.part.value)
			return isUnattributed && m.args != nil && isAboutValue(problem, u.part.value)
		}

		// A value that can be mended in place was given to the right setting.
		for _, c := range correctionsIn(err, added, study.Problem{}) {
			keepsSetting := c.Command != "" || slices.Contains(c.Add, part.typedFlag)
			if keepsSetting && (c.Remove == nil || slices.ContainsFunc(c.Remove, part.isCalled)) {
				return false
			}
		}
		refusesValue := u.part.value != "" && part.hasValueIn(problem)
		return refusesValue || !u.isGuess
	})
}

// letterWithValue matches an argument such as -kKEY.
// The text after the letter cannot be a flag's name, and may be a secret.
var letterWithValue = regexp.MustCompile(`^-[a-zA-Z](.*[^a-z_-]...|...+[^a-z_-])`)

// message returns the error for the flag. It never shows the value, which may be a secret.
func (u *unknownFlag) message() *usererr.Error {
	typedFlag := u.part.typedFlag
	m, hasMeaning := u.meaning()
	switch end := strings.IndexFunc(typedFlag, unicode.IsSpace); {
	case end >= 0:
		return usererr.New("the flag %s has more text in the same argument", typedFlag[:end]).
			Remedy("Write the flag and its value as two arguments, with quotes only around the value.")
	case negativeNumber.MatchString(typedFlag):
		return usererr.New("%s was read as a flag, and no argument of %s can be negative", typedFlag, commandName(u.cmd))
	case !hasMeaning && letterWithValue.MatchString(typedFlag):
		typedFlag = typedFlag[:2]
	}

	statement := "unknown flag " + typedFlag
	if m.spelling != "" {
		statement += ". " + usererr.DidYouMean(m.spelling)
	}
	message := usererr.New("%s", statement).OfFlag(typedFlag).Wrap(unknownFlagCause{u.cmd.CommandPath()})
	if u.noEffect != "" {
		var words []string
		for _, arg := range m.args {
			words = append(words, shell.Quote(arg))
		}
		return message.Remedy("It stands for %s, but %s", strings.Join(words, " "), u.noEffect)
	}
	if hasMeaning && (!u.isGuess || m.isCorrection) {
		return message.Remedy("%s", m.remedy)
	}

	owners := commandsWithFlag(u.cmd.Root(), strings.TrimLeft(typedFlag, "-"))
	if owners != nil && m.spelling == "" {
		message = message.Remedy("It belongs to other commands, such as %s.",
			usererr.And(owners[:min(len(owners), maxOwners)]))
	}

	switch {
	case hasMeaning:
		return message.Remedy("%s", m.remedy)
	case u.related != nil:
		return message.Remedy("Use a related setting, or remove it:%s", strings.Join(u.related, ""))
	}
	return message.Remedy("%s", overviewRemedy(u.cmd))
}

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

// overviewRemedy shows what a command takes: its flags if they are few, and otherwise where to look.
func overviewRemedy(cmd *cobra.Command) string {
	flags := visibleFlags(cmd)
	switch {
	case cmd.HasSubCommands() && cmd.Use == cmd.Name():
		return "Name a command before its flags: " + cmd.CommandPath() + " COMMAND\n  Use " + usererr.Or(subcommandNames(cmd)) + "."
	case len(flags) == 0:
		return "Remove it, since this command takes no flags."
	case len(flags) <= maxHelpLines:
		return "Remove it. This command takes only:" + helpLinesOf(flags)
	case len(flags) > maxFlagNames:
		return "Remove it, since no setting of this command matches its words."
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

// helpLineOfKey is [helpLineOf] for a key. A section refers to the help on its keys.
func helpLineOfKey(key keys.Key) string {
	if key.Keys != nil {
		return "\n    --set " + key.Path + ".KEY=VALUE   " + strings.TrimSuffix(key.Doc, ".") +
			" (see: reprise help config " + key.Path + ")"
	}

	values := "VALUE"
	if takesList(key) {
		values = "'[A,B,C]'"
	}
	if choices := slices.DeleteFunc(slices.Clone(key.Enum), func(word string) bool { return word == "" }); len(choices) > 0 {
		values = strings.Join(choices, "|")
	}
	return "\n    --set " + key.Path + "=" + values + "   " + key.Doc
}
