package llamacpp

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
)

// maxStartTag limits the search for a start tag, in tokens.
const maxStartTag = 8

// budgetOf returns the undocumented members that make the server dictate the tokens of endTag once it
// has generated those of startTag (common/reasoning-budget.cpp).
func budgetOf(startTag, endTag string) map[string]any {
	return map[string]any{"reasoning_budget_tokens": 0, "reasoning_budget_message": "",
		"reasoning_budget_start_tag": startTag, "reasoning_budget_end_tag": endTag}
}

// budget returns the request members that make the server dictate most of an output, or nil. The output's first tokens,
// sampled in number, become the start tag of a reasoning budget of 0, and the rest its end tag. The grammar then checks
// one token at each step, and not the whole vocabulary.
func (f *Forcer) budget(ctx context.Context, tokens []token) (members map[string]any, sampled int, err error) {
	text := textOf(tokens)
	for n := 1; f.hasBudget && n < len(tokens) && n <= maxStartTag; n++ {
		head := tokens[:n]
		// If the model split a character of the tag in another way, the tag's next occurrence would start the dictation.
		mayStartLate := splitRuns(head) != nil && strings.LastIndex(text, textOf(head)) > 0
		if mayStartLate {
			continue
		}
		startTag, err := f.vocabulary.spell(ctx, head)
		if err != nil {
			return nil, 0, err
		}
		if startTag == "" {
			continue
		}
		if endTag, err := f.vocabulary.spell(ctx, tokens[n:]); endTag != "" || err != nil {
			return budgetOf(startTag, endTag), n, err
		}
	}
	return nil, len(tokens), nil
}

// tryBudget learns the end tokens, which ignore_eos lists among the biases, and whether a reasoning
// budget dictates tokens. A server must also disregard a start tag in the prompt, or it would
// dictate tokens where the grammar forbids them.
func (f *Forcer) tryBudget(ctx context.Context) error {
	const startTag, endTag = "a", "b c"
	start, err := f.vocabulary.tokenize(ctx, startTag)
	if err != nil {
		return err
	}
	rest, err := f.vocabulary.tokenize(ctx, endTag)
	if err != nil {
		return err
	}
	if len(start) == 0 {
		return errors.New("/tokenize returns no ids")
	}
	f.Trial = slices.Concat(start, rest)
	request := map[string]any{"prompt": slices.Concat(rest, start), "n_predict": len(f.Trial), "return_tokens": true,
		"ignore_eos": true, "logit_bias": map[uint32]int{start[0]: baseBias}}
	maps.Copy(request, budgetOf(startTag, endTag))
	var answer struct {
		Tokens   []uint32
		Settings struct {
			Biases []struct{ Token uint32 } `json:"logit_bias"`
		} `json:"generation_settings"`
	}
	if err := f.vocabulary.post(ctx, "/completion", request, &answer); err != nil {
		return err
	}
	f.hasBudget = slices.Equal(answer.Tokens, f.Trial)
	for _, b := range answer.Settings.Biases {
		if b.Token != start[0] {
			f.vocabulary.ends = append(f.vocabulary.ends, b.Token)
		}
	}
	if f.vocabulary.ends == nil {
		return errors.New("it does not list its end tokens, as llama.cpp b9222 does")
	}
	return nil
}
