package servercmd

import (
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
)

// Empty returns the command that starts an engine without arguments. The engine must be vllm or sglang.
func Empty(engine string) *Command {
	return &Command{syntax: syntaxOf(engine), programWord: script.Plain("serve"), isPasted: true, readFile: noFile}
}

// Extended returns the command with further flags, which replace its own flags of the same names.
func (c *Command) Extended(args ...string) (*Command, error) {
	var added []script.Word
	for _, arg := range args {
		added = append(added, script.Plain(arg))
	}
	alone := Empty(c.Engine())
	if err := alone.parse(added); err != nil {
		return nil, err
	}

	var words []script.Word
	for _, a := range c.arguments {
		if flag, _, _ := strings.Cut(a.Name, "."); alone.Argument(flag).Name == "" {
			words = append(words, a.Words...)
		}
	}

	next := *c
	return &next, next.parse(append(words, added...))
}

// SGLangDPRemedy says how to describe SGLang's data parallelism, whose flags have a meaning only together.
const SGLangDPRemedy = "Use --instances N for copies of the server. For DP attention, move the layout into the command: " +
	"--server-command 'sglang serve --tp 8 --dp 8 --enable-dp-attention'"
