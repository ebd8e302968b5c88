package wire

import (
	"strings"

	"github.com/tidwall/gjson"

	servers "github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/trace/experts"
)

// completions is OpenAI's completions API with vLLM's fields.
var completions = dialect{
	path: "/completions",
	request: func(body object, r *Request) {
		switch prompt := body.get("prompt"); {
		case prompt.Type == gjson.String:
			r.Prompt = prompt.Str
		case prompt.IsArray():
			r.promptList(prompt)
		}
	},
	parseResponse: completionChunk,
	event:         completionChunk,
}

// promptList parses a prompt that is a list of ids or of prompts.
func (r *Request) promptList(prompt gjson.Result) {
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

// completionChunk parses a response or a stream event.
func completionChunk(body object, a *Reply) {
	a.head(body)
	choice := a.firstChoice(body)
	a.addText(choice.get("text"))
	setString(&a.Finish, choice.get("finish_reason"))
	a.choiceIDs(choice)
	a.ownMembers(body, choice)
}

// firstChoice returns choice 0, the only one that a trace keeps, or an empty object. It also parses
// the usage, which some providers put in the choice.
func (a *Reply) firstChoice(body object) object {
	a.choice = a.choice[:0]
	body.get("choices").ForEach(func(_, c gjson.Result) bool {
		if c.Get("index").Int() == 0 {
			a.choice = a.choice.read(c)
		}
		return len(a.choice) == 0
	})
	if more := a.choice.get(servers.PassedOn); more.IsObject() { // LiteLLM moves unknown members there
		a.choice = append(a.choice, object(nil).read(more)...)
	}
	a.addUsage(body.get("usageMetadata"), body.get("x_groq").Get("usage"), a.choice.get("usage"), body.get("usage"))
	return a.choice
}

// choiceIDs reads the ids of a choice.
func (a *Reply) choiceIDs(choice object) {
	a.promptIDs(choice.get("prompt_token_ids"))
	a.outputIDs(choice.get("token_ids"))
	if npy := choice.get("routed_experts").Str; npy != "" {
		a.Experts = append(a.Experts, experts.Chunk{NPY: strings.Clone(npy), Outputs: len(a.OutputIDs)})
		a.size += len(npy)
	}
}

// ownMembers reads the non-standard members in which servers such as SGLang and llama.cpp report ids and counts. Such
// ids cover the whole response rather than one chunk, and such counts are used only where the usage lacks them.
func (a *Reply) ownMembers(body, choice object) {
	a.own = servers.Reply{}
	for _, members := range []object{body, choice} {
		for i := range members {
			a.own.Read(members[i].name, members[i].value)
		}
	}
	own := &a.own
	if own.From == nil {
		return
	}
	a.From = own.From
	a.promptIDs(own.PromptIDs)
	if own.OutputIDs.IsArray() && !a.hasOutputIDs {
		a.outputIDs(own.OutputIDs)
		a.untimed = true
	}
	if own.Experts != "" {
		a.FlatExperts = strings.Clone(own.Experts)
		a.size += len(own.Experts)
	}
	if own.Drafted {
		a.Accepted = new(own.Accepted)
	}
	if own.Counted {
		reported := a.report.Tokens()
		a.PromptTokens = either(reported.Prompt, own.Prompt)
		a.OutputTokens = either(reported.Output, own.Output)
		a.Cached = either(reported.Cached, own.Cached)
	}
}

// either returns the first count, unless it is unknown.
func either(count, other int32) int32 {
	if count < 0 {
		return other
	}
	return count
}
