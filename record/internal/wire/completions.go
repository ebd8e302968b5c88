package wire

import (
	"strings"

	"github.com/tidwall/gjson"

	servers "github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/trace/experts"
)

// completionsParser parses OpenAI's completions API with vLLM's fields.
var completionsParser = apiParser{
	pathSuffix: "/completions",
	parseRequest: func(body jsonObject, r *Request) {
		switch prompt := body.get("prompt"); {
		case prompt.Type == gjson.String:
			r.Prompt = prompt.Str
		case prompt.IsArray():
			r.parsePromptList(prompt)
		}
	},
	parseResponse: parseCompletionChunk,
	parseEvent:    parseCompletionChunk,
}

// parsePromptList parses a prompt that is a list of ids or of prompts.
func (r *Request) parsePromptList(prompt gjson.Result) {
	switch first := prompt.Get("0"); {
	case first.Type == gjson.Number:
		r.IDs, _ = appendIDs(nil, prompt.Raw)
	case prompt.Get("1").Exists():
		r.Batched = true
	case first.Type == gjson.String:
		r.Prompt = first.Str
	case first.IsArray():
		r.IDs, _ = appendIDs(nil, first.Raw)
	}
}

// parseCompletionChunk parses a response or a stream event.
func parseCompletionChunk(body jsonObject, reply *Reply) {
	reply.parseCommonFields(body)
	choice := reply.parseFirstChoice(body)
	reply.addText(choice.get("text"))
	setString(&reply.Finish, choice.get("finish_reason"))
	reply.parseChoiceIDs(choice)
	reply.parseExtensions(body, choice)
}

// parseFirstChoice returns choice 0, the only one that a trace keeps, or an empty object. It also parses
// the usage, which some providers put in the choice.
func (a *Reply) parseFirstChoice(body jsonObject) jsonObject {
	a.choiceMembers = a.choiceMembers[:0]
	body.get("choices").ForEach(func(_, c gjson.Result) bool {
		if c.Get("index").Int() == 0 {
			a.choiceMembers = a.choiceMembers.read(c)
		}
		return len(a.choiceMembers) == 0
	})

	if forwarded := a.choiceMembers.get(servers.PassedOn); forwarded.IsObject() { // LiteLLM moves unknown members there
		a.choiceMembers = append(a.choiceMembers, jsonObject(nil).read(forwarded)...)
	}

	a.addUsage(
		body.get("usageMetadata"),
		body.get("x_groq").Get("usage"),
		a.choiceMembers.get("usage"),
		body.get("usage"),
	)
	return a.choiceMembers
}

// parseChoiceIDs reads the ids of a choice.
func (a *Reply) parseChoiceIDs(choice jsonObject) {
	a.setPromptIDs(choice.get("prompt_token_ids"))
	a.addOutputIDs(choice.get("token_ids"))
	if npy := choice.get("routed_experts").Str; npy != "" {
		a.Experts = append(a.Experts, experts.Chunk{
			NPY:     strings.Clone(npy),
			Outputs: len(a.OutputIDs),
		})
		a.extraBytes += len(npy)
	}
}

// parseExtensions reads the non-standard members in which servers such as SGLang and llama.cpp report ids and counts.
// Such ids cover the whole response rather than one chunk, and such counts are used only where the usage lacks them.
func (a *Reply) parseExtensions(body, choice jsonObject) {
	a.extensions = servers.Reply{}
	for _, members := range []jsonObject{body, choice} {
		for i := range members {
			a.extensions.Read(members[i].name, members[i].value)
		}
	}

	ext := &a.extensions
	if ext.From == nil {
		return
	}

	a.From = ext.From
	a.setPromptIDs(ext.PromptIDs)
	if ext.OutputIDs.IsArray() && !a.hasOutputIDs {
		a.addOutputIDs(ext.OutputIDs)
		a.chunkHasAllIDs = true
	}
	if ext.Experts != "" {
		a.FlatExperts = strings.Clone(ext.Experts)
		a.extraBytes += len(ext.Experts)
	}

	if ext.Drafted {
		a.Accepted = new(ext.Accepted)
	}
	if ext.Counted {
		reported := a.usageReport.Tokens()
		a.PromptTokens = countOr(reported.Prompt, ext.Prompt)
		a.OutputTokens = countOr(reported.Output, ext.Output)
		a.Cached = countOr(reported.Cached, ext.Cached)
	}
}

// countOr returns the first count, unless it is unknown.
func countOr(count, fallback int32) int32 {
	if count < 0 {
		return fallback
	}
	return count
}
