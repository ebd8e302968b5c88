package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/text/shell"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
)

var (
	serverProgram = regexp.MustCompile(`^(vllm|sglang|trtllm-serve|python3?|docker)$`)
	serverAddress = regexp.MustCompile(`^(https?://|[\w.-]+:\d+(/|$))`)
	portNumber    = regexp.MustCompile(`^\d{4,5}$`)
	onlyDigits    = regexp.MustCompile(`^[\d.]+$`)
	fileName      = regexp.MustCompile(`/|\.[a-zA-Z]+$`)
)

// surplusArgumentError is the first argument that a command has no place for.
type surplusArgumentError string

func (e surplusArgumentError) Error() string { return "surplus argument " + string(e) }

// explainStrayArgument guesses what was meant by an argument that is no file, or is one too many.
func explainStrayArgument(cmd *cobra.Command, line []string, err error) error {
	if report(err, io.Discard) != refused {
		return err
	}
	if program, _ := cmd.Flags().GetString("server-command"); serverProgram.MatchString(program) {
		return withMessage(err, usererr.New("--server-command got only the word %q", program).
			Remedy("Put the server's whole command in quotes: --server-command '%s ...'", program))
	}

	args := cmd.Flags().Args()
	if surplus, ok := errors.AsType[surplusArgumentError](err); ok {
		return explainSurplusArgument(cmd, line, string(surplus), err)
	}
	if missing, ok := errors.AsType[*fs.PathError](err); ok && os.IsNotExist(missing) && slices.Contains(args, missing.Path) {
		return explainMissingArgument(cmd, line, missing.Path, err)
	}

	if flag := soleProblem(err).Flag; flag == "--model" || flag == "--gpu" {
		if name := unquotedName(line, flag); name != "" {
			return withRemedy(err, "Put a name with spaces in quotes: %s %s", flag, shell.Quote(name))
		}
	}

	// A URL among the arguments is read as a Prometheus.
	hasURLAndMore := len(args) > 1 && slices.ContainsFunc(args, serverAddress.MatchString)
	if hasURLAndMore && lacksFlag(cmd, "target") && soleProblem(err).Key == "trace.path" {
		return withRemedy(err, "If the URL is that of the server to measure, put --target before it. Otherwise give no other trace.")
	}
	return err
}

// unquotedName returns the name of a model or a GPU that several words after a flag spell, or "".
func unquotedName(line []string, flag string) (name string) {
	words := line[slices.Index(line, flag)+1:]
	for i, word := range words {
		if strings.HasPrefix(word, "-") || fileName.MatchString(word) {
			break
		}
		if joined := strings.Join(words[:i+1], " "); i > 0 && (namesModel(joined) || namesGPU(joined)) {
			name = joined
		}
	}
	return name
}

// lacksFlag reports whether a command has a flag that the user has not given.
func lacksFlag(cmd *cobra.Command, name string) bool {
	return cmd.Flags().Lookup(name) != nil && !cmd.Flags().Changed(name)
}

func explainSurplusArgument(cmd *cobra.Command, line []string, word string, err error) error {
	if remedy := guessByForm(cmd, line, word); remedy != "" {
		return withRemedy(err, "%s", remedy)
	}

	_, statErr := input.Stat(word)
	isYAML := strings.HasSuffix(word, ".yaml") || strings.HasSuffix(word, ".yml")
	switch {
	case lacksFlag(cmd, "spec") && isYAML:
		return withRemedy(err, "Give it as --spec %s instead.", shell.Quote(word))
	case lacksFlag(cmd, "data") && holdsBenchmark(word):
		return withRemedy(err, "%s", explainBenchmark(word))
	case lacksFlag(cmd, "data") && statErr == nil:
		return withRemedy(err, "Give a table of measurements as --data %s instead.", shell.Quote(word))
	case lacksFlag(cmd, "out") && statErr != nil && fileName.MatchString(word):
		return withRemedy(err, outputRemedy, "out", shell.Quote(word))
	case cmd.HasSubCommands():
		return err
	}
	return withExample(cmd, usererr.Of(err))
}

const outputRemedy = "If it names the output, write: --%s %s"

func explainMissingArgument(cmd *cobra.Command, line []string, word string, err error) error {
	if remedy := guessByForm(cmd, line, word); remedy != "" {
		return withRemedy(err, "%s", remedy)
	}

	message := suggestPath(usererr.New("%s", usererr.Of(err).Statement()), word)
	mayBeFile := fileName.MatchString(word) || message.Remedies() != nil
	args := cmd.Flags().Args()
	mayBeOutput := len(args) > 1 && word == args[len(args)-1] && !onlyDigits.MatchString(word)
	extension := strings.TrimPrefix(filepath.Ext(word), ".")
	flag, _ := flagBefore(cmd, line, word)
	followsValue := flag != nil && flag.NoOptDefVal == ""

	switch {
	case mayBeOutput && (extension == "html" || extension == "svg") && lacksFlag(cmd, extension):
		return withRemedy(err, outputRemedy, extension, shell.Quote(word))
	case mayBeOutput && lacksFlag(cmd, "out"):
		message = message.Remedy(outputRemedy, "out", shell.Quote(word))
	case mayBeFile || (!followsValue && usererr.Of(err).Remedies() != nil):
		return err
	default:
		message = withExample(cmd, message.Remedy("Only files and folders stand without a flag: %s", cmd.UseLine()))
	}

	if followsValue && !mayBeFile {
		message = message.Remedy("If it belongs to --%s, give that flag one value, in quotes if it has spaces.", flag.Name)
	}
	return withMessage(err, message)
}

// withExample adds the commonest use of a command, or else the first example of its help.
func withExample(cmd *cobra.Command, message *usererr.Error) *usererr.Error {
	for _, command := range slices.Concat(commonUses[commandName(cmd)].example, strings.Split(cmd.Example, "\n")) {
		command = strings.TrimSpace(command)
		if strings.HasPrefix(command, cmd.CommandPath()+" ") {
			return message.Remedy("For example: %s", command)
		}
	}
	return message
}

// guessByForm returns the remedy for a stray word whose form tells what it is, or "".
func guessByForm(cmd *cobra.Command, line []string, word string) string {
	args := cmd.Flags().Args()
	rest := args[max(0, slices.Index(args, word)):]
	for numWords := 2; numWords <= len(rest); numWords++ {
		path := strings.Join(rest[:numWords], " ")
		if _, err := input.Stat(path); err == nil {
			return "Put a name with spaces in quotes: " + shell.Quote(path)
		}
	}

	if remedy := guessRestOfValue(cmd, line, word); remedy != "" {
		return remedy
	}
	if asFlag(cmd, word) == "" {
		return ""
	}

	var flags []string
	for _, arg := range rest {
		if _, err := input.Stat(arg); (err != nil || arg == word) && asFlag(cmd, arg) != "" {
			flags = append(flags, asFlag(cmd, arg))
		}
	}
	return "If you mean a setting, give it with its flag: " + strings.Join(flags, " ")
}

// flagBefore returns the flag that, with its value, stands directly before a word. It is nil if there is none.
func flagBefore(cmd *cobra.Command, line []string, word string) (flag *pflag.Flag, value string) {
	for i, arg := range line {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		flag := cmd.Flags().Lookup(name)
		if flag == nil || !strings.HasPrefix(arg, "--") {
			continue
		}

		following := line[i+1:]
		if !hasValue && flag.NoOptDefVal == "" && len(following) > 0 {
			value, following = following[0], following[1:]
		}
		if len(following) > 0 && following[0] == word {
			return flag, value
		}
	}
	return nil, ""
}

// guessRestOfValue returns the remedy for a word that continues the flag before it, or "".
func guessRestOfValue(cmd *cobra.Command, line []string, word string) string {
	flag, value := flagBefore(cmd, line, word)
	if flag == nil {
		return ""
	}

	_, statErr := input.Stat(word)
	isSecondLimit := flag.Name == "slo" && strings.ContainsAny(word, "<>")
	isSecondPair := slices.Contains([]string{"set", "vary", "column"}, flag.Name) && strings.Contains(word, "=")
	switch {
	case flag.Value.Type() == "bool" && slices.Contains([]string{"true", "false", "yes", "no", "on", "off"}, strings.ToLower(word)):
		return fmt.Sprintf("Write --%s alone to turn it on, or --%s=false to turn it off.", flag.Name, flag.Name)
	case flag.Name == "json" && filepath.Ext(word) == ".json" && statErr != nil:
		return "To save what --json prints, redirect it: --json > " + shell.Quote(word)
	case isSecondPair:
		return fmt.Sprintf("Repeat the flag before each value: --%s %s", flag.Name, shell.Quote(word))
	case isSecondLimit || (flag.Name == "vary" && !fileName.MatchString(word)):
		list := strings.TrimSuffix(value, ",") + "," + strings.TrimSuffix(word, ",")
		return fmt.Sprintf("Join all the values with commas and no spaces, as in --%s %s", flag.Name, shell.Quote(list))
	case isSecondValue(flag.Name, value, word) && cmd.Flags().Lookup("vary") != nil:
		return fmt.Sprintf("To try several values, replace --%s by a list, as in --vary %s=%s,%s", flag.Name, flag.Name, value, word)
	case isSecondValue(flag.Name, value, word):
		return fmt.Sprintf("Give --%s only one value. To simulate several, use reprise sweep with --vary.", flag.Name)
	}
	return ""
}

// isSecondValue reports whether a word is another value for a flag that sweeps commonly vary.
func isSecondValue(flag, value, word string) bool {
	switch flag {
	case "gpu":
		return namesGPU(word)
	case "model":
		return namesModel(word)
	case "instances", "tp", "rate", "users", "input", "output":
		return onlyDigits.MatchString(value + word)
	}
	return false
}

// asFlag returns a word with the flag that takes its like, or "".
func asFlag(cmd *cobra.Command, word string) string {
	key, value, isPair := strings.Cut(word, "=")
	isPair = isPair && !strings.Contains(key, "/")
	_, isFormat := writers()[word]
	isAddress := serverAddress.MatchString(word)
	hostAndPath := strings.TrimPrefix(word, "http://")
	url := word
	if !strings.Contains(word, "://") {
		url = "http://" + word
	}

	switch {
	case isAddress && lacksFlag(cmd, "target"):
		return "--target " + shell.Quote(url)
	case isAddress && lacksFlag(cmd, "upstream"):
		return "--upstream " + shell.Quote(url)
	case isAddress && lacksFlag(cmd, "listen"):
		return "--listen " + shell.Quote(hostAndPath)
	case portNumber.MatchString(word) && lacksFlag(cmd, "listen"):
		return "--listen 127.0.0.1:" + word
	case isPair && lacksFlag(cmd, key):
		return "--" + key + "=" + shell.Quote(value)
	case isPair && strings.Contains(value, ",") && cmd.Flags().Lookup("vary") != nil && !strings.Contains(key, "<"):
		return "--vary " + shell.Quote(word)
	case strings.Contains(word, "<") && lacksFlag(cmd, "slo"):
		return "--slo " + shell.Quote(word)
	case isPair && cmd.Flags().Lookup("set") != nil:
		return "--set " + shell.Quote(word)
	case isFormat && lacksFlag(cmd, "to"):
		return "--to " + word
	case lacksFlag(cmd, "model") && namesModel(word):
		return "--model " + shell.Quote(word)
	case lacksFlag(cmd, "gpu") && namesGPU(word):
		return "--gpu " + shell.Quote(word)
	}
	return ""
}

func namesModel(word string) bool {
	name, _ := arch.Match(word)
	return name != "" && !fileName.MatchString(filepath.Base(word))
}

func namesGPU(word string) bool {
	_, err := hardware.Find(word)
	return err == nil && !fileName.MatchString(word)
}
