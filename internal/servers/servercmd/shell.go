package servercmd

import (
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

var (
	// lineContinuation matches a line's final backslash, with the spaces that pasting leaves after it.
	lineContinuation = lazyregexp.New(`\\[ \t]*\n`)
	// undoTypesetting undoes what word processors and other systems do to a command.
	undoTypesetting = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u00a0", " ",
		"\ufeff", "", "“", `"`, "”", `"`, "‘", "'", "’", "'", "–", "--", "—", "--")
	codeFence = lazyregexp.New("(?m)^[ \t]*```\\w*[ \t]*$")
	// yamlLine matches an item of a list that is a flag, and the keys around a container's command.
	yamlLine = lazyregexp.New(`(?m)^[ \t]*(?:- +["']?--?[A-Za-z]|(?:- +)?"?(?:apiVersion|kind|services|containers|image|command|args|entrypoint)"?:(?:\s|$))`)
)

// ErrYAML rejects a manifest, or lines of one, in place of a command.
var ErrYAML = usererr.New("the text is YAML, not a shell command").
	Remedy("Write it as a command, such as 'vllm serve MODEL -tp 4', or give the whole YAML file.").
	Advise("", "For the file, use --deployment FILE.")

var errDetachedFlag = usererr.New("a flag begins a command of the script, so the server does not get it").
	Remedy("End the line before it with a backslash, and remove any comment between them.")

func plainWords(texts ...string) (words []script.Word) {
	for _, text := range texts {
		words = append(words, script.Plain(text))
	}
	return words
}

// pastedCalls returns the simple commands of a pasted text. A JSON list, as in a Dockerfile, is one command.
func pastedCalls(text string) (calls []script.Call, err error) {
	if err := script.CheckLength(text); err != nil {
		return nil, err
	}

	text = codeFence.ReplaceAllString(lineContinuation.ReplaceAllString(undoTypesetting.Replace(text), "\\\n"), "")
	var list []string
	if json.Unmarshal([]byte(text), &list) == nil {
		return script.Run(plainWords(list...), script.Environment{})
	}

	parsed, err := script.Read(replacePlaceholders(text))
	for _, call := range parsed {
		first := call.Words[0].Text()
		switch last := len(calls) - 1; {
		case first == "-", yamlLine.MatchString(first):
			return nil, ErrYAML
		case last >= 0 && isFlag(call.Words[0]): // the backslash is missing
			calls[last].Words = slices.Concat(calls[last].Words, call.Words)
		default:
			calls = append(calls, call)
		}
	}

	if err != nil && yamlLine.MatchString(text) {
		return nil, ErrYAML
	}
	return calls, err
}

// nonLaunchers are programs whose arguments may name a server without starting it.
var nonLaunchers = []string{"pgrep", "pkill", "killall", "grep", "which", "type", "hash", "pip", "pip3"}

// findServerStart returns the syntax of the engine that a command starts, or nil, and the index of the engine's first
// argument. Whatever comes before, such as python, nohup or docker run, is skipped.
func findServerStart(words []script.Word) (*engineSyntax, int) {
	for i, w := range words {
		for _, s := range writableEngines {
			switch {
			case path.Base(w.Text()) == s.name && i+1 < len(words) && words[i+1].Text() == "serve":
				return s, i + 2
			case slices.Contains(s.modules, strings.TrimPrefix(w.Text(), "-m")):
				return s, i + 1
			}
		}
	}

	for i, w := range words {
		switch {
		case fetchesImage(w):
			return nil, 0
		case vllmImage.MatchString(w.Text()),
			tpuImage.MatchString(w.Text()) && i+1 < len(words) && isServerArgument(words[i+1]):
			return vllm, i + 1
		}
	}
	return nil, 0
}

func fetchesImage(w script.Word) bool { return w.Text() == "pull" }

// vllmImage matches the container images whose entry point is vllm serve.
var vllmImage = lazyregexp.New(`(^|/)vllm/vllm-openai(-\w+)*([:@]|$)`)

// tpuImage matches vLLM's image for TPUs. Some recipes give it a server's arguments, and others a program such as bash.
var tpuImage = lazyregexp.New(`(^|/)vllm/vllm-tpu([:@]|$)`)

var errNotUTF8 = usererr.New("an argument of the server is not UTF-8 text").Remedy("Save the file as UTF-8.")

// isGarbled reports whether a word has bytes that are not UTF-8, which a manifest's parser has turned into U+FFFD.
func isGarbled(w script.Word) bool { return strings.ContainsRune(w.Text(), utf8.RuneError) }

// isServerArgument reports whether a word is a long flag or a model's id, and so no program.
func isServerArgument(w script.Word) bool {
	return strings.HasPrefix(w.Text(), "--") || hub.IsID(w.Text())
}

// Mention matches text that may hold the command or the image of a server or a router.
var Mention = lazyregexp.New(`vllm|sglang|dynamo|smg|--tensor.parallel|--routing-logic`)

// FindPools is like [ParsePools] for the command of a container, which may start any number of pools.
func FindPools(
	words []script.Word,
	env script.Environment,
	read func(path string) ([]byte, error),
	isRouter func(script.Call) bool,
) ([]Pool, error) {
	calls, err := script.Run(words, env)
	if err != nil {
		return nil, err
	}

	for i, call := range calls {
		if i == 0 || !isFlag(call.Words[0]) {
			continue
		}
		if s, _ := findServerStart(calls[i-1].Words); s != nil {
			return nil, &Error{call.Words[0], errDetachedFlag}
		}
	}
	return poolsInCalls(calls, Command{readFile: read}, isRouter)
}

// poolsInCalls picks the servers from a script's calls. Each command starts as a copy of template.
func poolsInCalls(calls []script.Call, template Command, isRouter func(script.Call) bool) ([]Pool, error) {
	var commands []*Command
	var serverCalls []script.Call
	for _, call := range calls {
		looksUp := len(call.Words) > 1 &&
			call.Words[0].Text() == "command" &&
			strings.EqualFold(call.Words[1].Text(), "-v")
		launchesNothing := looksUp || slices.Contains(nonLaunchers, path.Base(call.Words[0].Text()))
		installs := len(call.Words) > 1 && call.Words[1].Text() == "install" // it may pin the router's version
		startsRouter := (installs || !launchesNothing) && isRouter(call)
		if launchesNothing || startsRouter {
			continue
		}

		syntax, firstArg := findServerStart(call.Words)

		// TensorRT-LLM is read only from pasted text, because a manifest's command must be one that can be edited.
		if syntax == nil && template.isPasted {
			syntax, firstArg = findTRTLLMStart(call.Words)
		}
		if syntax == nil {
			continue
		}

		if syntax == trtllm &&
			firstArg < len(call.Words) &&
			strings.HasPrefix(call.Words[firstArg].Text(), "disaggregated") {
			return nil, errDisaggregated
		}
		if len(commands) == maxCommands {
			return nil, usererr.New("the script starts more than %s servers", human.Count(maxCommands)).
				Remedy("Give the command of one server, and their number with --instances.")
		}

		if i := slices.IndexFunc(call.Words[firstArg:], isGarbled); i >= 0 {
			return nil, &Error{call.Words[firstArg+i], errNotUTF8}
		}

		c := template
		c.syntax = syntax
		c.programWord = call.Words[firstArg-1]
		image, mounts := containerOf(slices.Concat(call.Launcher, call.Words[:firstArg]))
		c.Image = image
		c.Version = ImageVersion(syntax.name, c.Image)
		c.exportedVariables = call.Exported
		c.env = maps.Clone(call.Variables)
		maps.Copy(c.env, script.Assignments(call.Words[:firstArg]))

		if err := c.parse(call.Words[firstArg:]); err != nil {
			return nil, err
		}
		c.FollowMounts(mounts)
		commands = append(commands, &c)
		serverCalls = append(serverCalls, call)
	}
	return poolsOf(commands, serverCalls)
}

// maxCommands limits the servers of a script. Only a loop can exceed it.
const maxCommands = 2048
