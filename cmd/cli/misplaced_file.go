package cli

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/text/shell"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/rundir"
)

// fileKind is a kind of input, with the name of the flag that takes it.
type fileKind struct{ noun, flag string }

// configFlag takes a configuration in the commands that take none as an argument.
const configFlag = "config"

var (
	composeKey    = regexp.MustCompile(`(?m)^services:`)
	kubernetesKey = regexp.MustCompile(`(?m)^apiVersion:`)
	topLevelKey   = regexp.MustCompile(`(?m)^([\w.-]+):`)
	serverLaunch  = regexp.MustCompile(`(vllm|sglang) serve|vllm\.entrypoints|sglang\.launch_server|trtllm-serve`)
)

// kindOfFile recognises the inputs that are no traces. It leaves pipes unread.
func kindOfFile(path string) (kind fileKind, isKnown bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || path == "-" {
		return fileKind{}, false
	}

	head := input.Peek(path)
	var fields map[string]any
	_ = json.Unmarshal(head, &fields) // other files have no fields

	// The prompts in a trace may quote YAML or a script, so the file's name counts too.
	extension := strings.ToLower(filepath.Ext(path))
	isYAML := extension == ".yaml" || extension == ".yml"
	isScript := extension == ".sh" || strings.HasPrefix(string(head), "#!")

	switch {
	case isYAML && hasOnlyConfigKeys(head):
		return fileKind{"a configuration of Reprise", configFlag}, true
	case isYAML && composeKey.Match(head):
		return fileKind{"a compose file", "deployment"}, true
	case (isYAML && kubernetesKey.Match(head)) || (fields["apiVersion"] != nil && fields["kind"] != nil):
		return fileKind{"a Kubernetes manifest", "deployment"}, true
	case isScript && serverLaunch.Match(head):
		return fileKind{"a launch script", "deployment"}, true
	case fields["schema"] == fit.CardSchema:
		return fileKind{"a result of reprise fit", "fitted"}, true
	case fields["architectures"] != nil || fields["num_hidden_layers"] != nil:
		return fileKind{"a model's configuration", "model"}, true
	}
	return fileKind{}, false
}

// hasOnlyConfigKeys reports whether some YAML has keys at its top level, and all are those of a configuration.
func hasOnlyConfigKeys(text []byte) bool {
	configKeys := keys.Walk(config.Defaults())
	matches := topLevelKey.FindAllSubmatch(text, -1)
	for _, match := range matches {
		if !slices.ContainsFunc(configKeys, func(key keys.Key) bool { return key.Path == string(match[1]) }) {
			return false
		}
	}
	return matches != nil
}

// explainMisplacedFile rewords the refusal of a file that belongs elsewhere on the command line. It only looks at files
// after a refusal, so that its guesses never keep an input from being read.
func explainMisplacedFile(cmd *cobra.Command, err error) error {
	if report(err, io.Discard) != refused {
		return err
	}

	for _, flag := range []string{"", "trace", "deployment", "server-command", "model", "fitted", configFlag} {
		for _, path := range inputsAt(cmd, flag) {
			if flag != "server-command" && !mayConcern(err, path) { // no error quotes a command
				continue
			}
			if message := misplacedInput(cmd, flag, path); message != nil {
				return withMessage(err, message)
			}
		}
	}
	return err
}

// mayConcern reports whether an input may have caused an error. A folder has, if the error names a file in it.
// A file may have, unless the error is only about some setting.
func mayConcern(err error, path string) bool {
	if info, statErr := os.Stat(path); statErr == nil && info.IsDir() {
		return strings.Contains(err.Error(), filepath.Clean(path)+string(filepath.Separator))
	}
	return strings.Contains(err.Error(), path) || problemsOf(err) == nil
}

// inputsAt returns the values of a flag. For "", it returns the arguments of a command that reads traces or configurations.
func inputsAt(cmd *cobra.Command, flagName string) []string {
	flags := cmd.Flags()
	if flagName == "" && (flags.Lookup("deployment") != nil || strings.HasPrefix(commandName(cmd), "trace ")) {
		return flags.Args()
	}
	if !flags.Changed(flagName) {
		return nil
	}

	value := flags.Lookup(flagName).Value
	if list, ok := value.(pflag.SliceValue); ok {
		return list.GetSlice()
	}
	return []string{value.String()}
}

// misplacedInput says where an input belongs, or returns nil if it may be in its place. flag is "" for an argument.
func misplacedInput(cmd *cobra.Command, flag, path string) *usererr.Error {
	takesSetup := strings.Contains(cmd.Use, "CONFIG")
	takesRun := takesSetup || strings.Contains(cmd.Use, "RUN")
	takesOnlyTrace := flag == "trace" || (flag == "" && !takesRun)
	requests := filepath.Join(path, rundir.RequestsFile)
	switch {
	case isSweepFolder(path) && (takesOnlyTrace || (flag == "" && takesSetup)):
		return refuseSweepFolder(path)
	case isRun(path) && takesOnlyTrace && exists(requests):
		return usererr.New("%s holds the results of a run, and is not a trace", path).
			Remedy("Give the trace of that run, or only the times and lengths of its requests: %s", shell.Quote(requests))
	}

	kind, isKnown := kindOfFile(path)
	rightFlag := kind.flag
	if rightFlag == configFlag && (takesSetup || cmd.Flags().Lookup(configFlag) == nil) {
		rightFlag = ""
	}
	isInPlace := flag == rightFlag && (flag != "" || takesSetup)
	if !isKnown || isInPlace {
		return nil
	}

	message := usererr.New("%s is %s, which --%s does not take", path, kind.noun, flag)
	if flag == "" {
		message = usererr.New("%s is %s, which reprise %s does not take as an argument", path, kind.noun, commandName(cmd))
	}

	words := "--" + rightFlag + " " + shell.Quote(path)
	needsOtherCommand := cmd.Flags().Lookup(rightFlag) == nil || (flag == "" && !takesRun)
	lacksMeasurement := takesRun && !takesSetup && slices.Equal(cmd.Flags().Args(), []string{path})
	switch {
	case rightFlag == "" && takesSetup:
		return message.Remedy("Give it as an argument, without --%s before it.", flag)
	case needsOtherCommand && kind.flag == configFlag:
		return message.Remedy("To run it, use: reprise simulate %s", shell.Quote(path))
	case needsOtherCommand:
		return message.Remedy("To use it in a simulation, give %s to reprise simulate.", words)
	case lacksMeasurement:
		return message.Remedy("Name a log with measured times or a benchmark's result, and add %s.", words).
			Remedy("Without a measurement, use reprise simulate.")
	}
	return message.Remedy("Give it as %s instead.", words)
}
