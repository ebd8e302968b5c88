package servercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
)

// translateDrafter translates speculative decoding. It sets no key for a default that depends on the drafts, such as
// SGLang's limit on running requests, because a run may turn them off.
func (t *translator) translateDrafter(c *Command) {
	d := c.drafter(t.model)
	if d.method == "" {
		return
	}

	flag := specConfigFlag
	if c.syntax == sglang {
		flag = algorithmFlag
	}
	t.setKey(flag, tunable.DraftMethod, d.method)
	t.setKey(flag, tunable.DraftTokens, d.tokens)
	for _, name := range translatedDrafterFlags {
		t.take(name)
	}

	// vLLM's other ways to sample only change the acceptance rate, which the simulation assumes anyway.
	if c.syntax == sglang {
		translateAcceptanceSGLang(t, d.tokens)
	} else if t.take(specConfigPrefix+"rejection_sample_method") == "synthetic" {
		translateAcceptanceVLLM(t, d.tokens)
	}
}

// drafterIdentityFlags lists the flags and fields that make up a [drafter].
var drafterIdentityFlags = []string{
	algorithmFlag, draftModelFlag, draftRevisionFlag, draftStepsFlag, draftWindowFlag, dflashBlockFlag, dsparkBlockFlag,
	"spec-method", "spec-model", "spec-tokens",
	specConfigPrefix + "method", specConfigPrefix + "model", specConfigPrefix + "revision", specConfigPrefix + draftTokensField,
}

// translatedDrafterFlags adds the fields that change too little to count as unmodelled.
var translatedDrafterFlags = slices.Concat(drafterIdentityFlags, []string{
	specConfigPrefix + "prompt_lookup_min", specConfigPrefix + "prompt_lookup_max", specConfigPrefix + draftTPField,
})

// setAcceptance sets the probability that each draft token is accepted, given that the earlier ones were.
func (t *translator) setAcceptance(flag string, rates []float64) {
	text, _ := json.Marshal(rates) // they are finite
	t.setKey(flag, "engine.speculative.acceptance", string(text))
}

// minVarianceRates returns the acceptance rates that yield meanLength tokens per verification with the least variance,
// as both engines' synthetic acceptance does. It returns nil if no rates give that mean.
func minVarianceRates(meanLength float64, drafts int) (rates []float64) {
	if meanLength < 1 || meanLength > float64(drafts+1) || drafts > maxCount {
		return nil
	}
	for i := range min(drafts, int(meanLength)) {
		rates = append(rates, math.Round(min(1, meanLength-float64(i+1))*1e9)/1e9)
	}
	return rates
}

// translateAcceptanceVLLM translates synthetic acceptance, whose rates are not conditional on the earlier drafts.
func translateAcceptanceVLLM(t *translator, drafts int) {
	const lengthField, ratesField = specConfigPrefix + syntheticLengthField, specConfigPrefix + syntheticRatesField
	rates := minVarianceRates(t.peekNumber(lengthField, 0), drafts)
	if rates == nil && json.Unmarshal([]byte(t.remaining[ratesField]), &rates) == nil {
		for i := len(rates) - 1; i > 0; i-- {
			if rates[i-1] > 0 {
				rates[i] /= rates[i-1]
			}
		}
	}

	if len(rates) > 0 && slices.Max(rates) <= 1 && slices.Min(rates) >= 0 {
		t.take(lengthField)
		t.take(ratesField)
		t.setAcceptance("speculative-config", rates)
	}
}

// translateAcceptanceSGLang translates the variables by which SGLang forces a mean acceptance length.
func translateAcceptanceSGLang(t *translator, drafts int) {
	const length, method = "SGLANG_SIMULATE_ACC_LEN", "SGLANG_SIMULATE_ACC_METHOD"
	mean, _ := strconv.ParseFloat(t.envValue(length), 64)
	rates := minVarianceRates(min(mean, float64(drafts+1)), drafts)
	if len(rates) > 0 && cmp.Or(t.envValue(method), "match-expected") == "match-expected" {
		t.setAcceptance("speculative-algorithm", rates)
		t.markVariablesTranslated(length, method, "SGLANG_SIMULATE_ACC_TOKEN_MODE")
	}
}

const draftModelPlaceholder = "DRAFT_MODEL"

// DraftModelKey may stand among the settings of a command that is to be written. It names the draft model's checkpoint,
// or is empty if the model's own checkpoint holds the drafter.
const DraftModelKey = speculationSection + ".model"

// draftRevisionKey may stand beside [DraftModelKey], and names the revision of that checkpoint.
const draftRevisionKey = speculationSection + ".revision"

// drafterIn returns the drafter of the settings of a command that is to be written. Its model is [draftModelPlaceholder]
// if the method needs a separate checkpoint that the settings do not name.
func drafterIn(settings map[string]json.RawMessage) drafter {
	b := commandBuilder{remaining: settings}
	d := drafter{
		method:   b.peek(tunable.DraftMethod),
		tokens:   b.peekCount(tunable.DraftTokens),
		model:    b.peek(DraftModelKey),
		revision: b.peek(draftRevisionKey),
	}

	needsModel := !slices.Contains([]string{"", "ngram", "mtp"}, d.method)
	if needsModel && settings[DraftModelKey] == nil {
		d.model = draftModelPlaceholder
	}
	return d
}

// takeDrafter takes the keys of speculative decoding.
func (b *commandBuilder) takeDrafter() drafter {
	d := drafterIn(b.remaining)
	for _, key := range []string{tunable.DraftMethod, tunable.DraftTokens, DraftModelKey, draftRevisionKey} {
		b.take(key)
	}
	return d
}

// composeDraftsVLLM is the inverse of [Command.vllmDrafter].
func composeDraftsVLLM(b *commandBuilder) {
	d := b.takeDrafter()
	if d.method == "" {
		return
	}

	members := `"method": ` + quoteJSON(d.method)
	if d.model != "" {
		members += `, "model": ` + quoteJSON(d.model)
	}
	if d.revision != "" {
		members += `, "revision": ` + quoteJSON(d.revision)
	}
	b.addFlag(specConfigFlag, fmt.Sprintf(`{%s, %q: %d}`, members, draftTokensField, d.tokens))
}

// composeDraftsSGLang is the inverse of [Command.sglangDrafter].
func composeDraftsSGLang(b *commandBuilder) {
	d := b.takeDrafter()
	if d.method == "" {
		return
	}

	// The models' hooks run before SGLang resolves the alias NEXTN, and several know only EAGLE (arg_groups/pipeline.py).
	b.addFlag(algorithmFlag, strings.Replace(strings.ToUpper(d.method), "MTP", "EAGLE", 1))
	if d.model != "" {
		b.addFlag(draftModelFlag, d.model)
	}
	if d.revision != "" {
		b.addFlag(draftRevisionFlag, d.revision)
	}
	for _, change := range new(Command).sglangNumberChanges(d) {
		b.addFlag(change.Name, change.Value)
	}
}
