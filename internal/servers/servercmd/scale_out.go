package servercmd

import (
	"slices"

	"github.com/reprise-sim/reprise/internal/models/releases"
)

// ScaleOutFlag makes vLLM answer on /render, where vllm-router asks for the tokens of a prompt. It also opens
// /inference/v1/abort_requests. An API key guards both (entrypoints/scale_out/factories.py and
// entrypoints/serve/middleware/authenticate.py of vLLM 0.36).
const ScaleOutFlag = "enable-scale-out"

// ScaleOutEffect follows the name of [ScaleOutFlag] wherever Reprise adds it.
const ScaleOutEffect = "shows the router the prompts, needs vLLM 0.30 or later, " +
	"and opens a route that aborts other clients' requests, which only an API key guards"

// HiddenPrompts names the prompts whose tokens vllm-router cannot get from a server.
type HiddenPrompts string

// A prompt of token ids is never hidden.
const (
	HidesNone HiddenPrompts = ""
	// HidesTools holds if /render answers 404. The router then uses /tokenize, but not for a chat with tools.
	HidesTools HiddenPrompts = "chats with tools"
	// HidesText holds if /render answers 403, after which the router tries nothing else.
	HidesText HiddenPrompts = "prompts of text"
)

// HiddenWithoutScaleOut returns what a vLLM hides unless it has [ScaleOutFlag]. Up to 0.29 it always answers on /render,
// and does not start with the flag.
func HiddenWithoutScaleOut(engine releases.Engine) HiddenPrompts {
	switch release := engine.Simulated(); {
	case release.IsBefore(0, 30):
		return HidesNone
	case release.IsBefore(0, 32):
		return HidesTools
	}
	return HidesText
}

// LacksScaleOut reports whether the command starts vLLM's HTTP server without the routes of [ScaleOutFlag].
func (c *Command) LacksScaleOut() bool {
	hasRoutes := c.flagValues[ScaleOutFlag] == "true" || c.Argument("tokens-only").Name != ""
	speaksHTTP := !c.IsDynamo() && c.flagValues["grpc"] != "true"
	return c.syntax == vllm && speaksHTTP && !hasRoutes
}

// HasUnreadConfig reports whether the command is a stored one whose file of --config may hold further flags.
func (c *Command) HasUnreadConfig() bool { return c.isRestored && c.flagValues["config"] != "" }

// EnableScaleOut gives the line [ScaleOutFlag], once.
func (l *Line) EnableScaleOut() {
	l.arguments = slices.DeleteFunc(l.arguments, func(a lineArgument) bool { return a.setsFlag(ScaleOutFlag) })
	l.arguments = append(l.arguments, lineArgument{ScaleOutFlag, []string{"--" + ScaleOutFlag}})
}
