package servercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// blockDrafts holds the usual number of drafts of the methods that draft a block at once. The engines read
// it from the draft's checkpoint; these are SGLang's fallbacks (arg_groups/speculative_hook.py).
var blockDrafts = map[string]float64{"dflash": 15, "dspark": 7}

// speculate turns speculative decoding on.
func (t *translation) speculate(name, method string, drafts int) {
	t.set(name, "engine.speculative.method", method)
	t.set(name, "engine.speculative.num_speculative_tokens", drafts)
}

// accept sets the probability of each draft, given the earlier ones.
func (t *translation) accept(name string, rates []float64) {
	text, _ := json.Marshal(rates) // they are finite
	t.set(name, "engine.speculative.acceptance", string(text))
}

// evenRates returns the rates that yield a mean number of tokens from a verification with the least
// variance, as both engines' synthetic acceptance does. It returns nil if no rates do.
func evenRates(length float64, drafts int) (rates []float64) {
	if length < 1 || length > float64(drafts+1) || drafts > maxCount {
		return nil
	}
	for i := range min(drafts, int(length)) {
		rates = append(rates, math.Round(min(1, length-float64(i+1))*1e9)/1e9)
	}
	return rates
}

// vllmDrafts begins the names of the fields of --speculative-config.
const vllmDrafts = "speculative-config."

// speculateVLLM translates speculative decoding. Without a method, vLLM takes it from the draft model.
func speculateVLLM(t *translation) {
	named := strings.ToLower(cmp.Or(t.left["spec-method"], t.left[vllmDrafts+"method"], t.left["spec-model"], t.left[vllmDrafts+"model"]))
	methods := []string{"ngram", "dspark", "dflash", "eagle", "mtp"}
	i := slices.IndexFunc(methods, func(method string) bool { return strings.Contains(named, method) })
	if i < 0 {
		return
	}
	drafts := int(t.peek("spec-tokens", t.peek(vllmDrafts+"num_speculative_tokens", max(1, blockDrafts[methods[i]]))))
	t.speculate("speculative-config", methods[i], drafts)
	for _, name := range []string{"spec-method", "spec-model", "spec-tokens"} {
		t.take(name)
	}
	for _, field := range []string{"method", "model", "revision", "num_speculative_tokens", "prompt_lookup_min", "prompt_lookup_max", "draft_tensor_parallel_size"} {
		t.take(vllmDrafts + field)
	}
	if t.take(vllmDrafts+"rejection_sample_method") == "synthetic" { // the others only change the acceptance, which is assumed
		acceptVLLM(t, drafts)
	}
}

// acceptVLLM translates synthetic acceptance, whose rates are not conditional on the earlier drafts.
func acceptVLLM(t *translation, drafts int) {
	const length, list = vllmDrafts + "synthetic_acceptance_length", vllmDrafts + "synthetic_acceptance_rates"
	rates := evenRates(t.peek(length, 0), drafts)
	if rates == nil && json.Unmarshal([]byte(t.left[list]), &rates) == nil {
		for i := len(rates) - 1; i > 0; i-- {
			if rates[i-1] > 0 {
				rates[i] /= rates[i-1]
			}
		}
	}
	if len(rates) > 0 && slices.Max(rates) <= 1 && slices.Min(rates) >= 0 {
		t.take(length)
		t.take(list)
		t.accept("speculative-config", rates)
	}
}

// speculateSGLang translates speculative decoding. A tree of drafts is taken for a chain of its depth.
func speculateSGLang(t *translation) {
	methods := map[string]string{"EAGLE": "eagle", "EAGLE3": "eagle", "NEXTN": "mtp", "NGRAM": "ngram", "DFLASH": "dflash", "DSPARK": "dspark"}
	method := methods[strings.ToUpper(t.left["speculative-algorithm"])]
	if method == "" {
		return
	}
	const window = "speculative-num-draft-tokens" // it includes the token that is verified anyway
	drafts := t.peek("speculative-num-steps", 3)
	switch draft := t.take("speculative-draft-model-path"); {
	case method == "ngram":
		drafts = t.peek(window, 12) - 1
	case method == "dflash":
		drafts = t.peek("speculative-dflash-block-size", t.peek(window, blockDrafts[method]+1)) - 1
	case method == "dspark":
		drafts = t.peek("speculative-dspark-block-size", t.peek(window, blockDrafts[method]+1)-1)
	case draft == "": // the checkpoint's own layer drafts
		method = "mtp"
	}
	for _, name := range []string{"speculative-num-steps", window, "speculative-dflash-block-size", "speculative-dspark-block-size"} {
		t.take(name)
	}
	t.speculate("speculative-algorithm", method, int(drafts))
	acceptSGLang(t, int(drafts))
	if t.left["max-running-requests"] == "" {
		t.left["max-running-requests"] = "48" // SGLang's default with speculation
	}
}

// acceptSGLang translates simulated acceptance.
func acceptSGLang(t *translation, drafts int) {
	const length, method = "SGLANG_SIMULATE_ACC_LEN", "SGLANG_SIMULATE_ACC_METHOD"
	mean, _ := strconv.ParseFloat(t.variable(length), 64)
	rates := evenRates(min(mean, float64(drafts+1)), drafts)
	if len(rates) > 0 && cmp.Or(t.variable(method), "match-expected") == "match-expected" {
		t.accept("speculative-algorithm", rates)
		t.readVariables(length, method, "SGLANG_SIMULATE_ACC_TOKEN_MODE")
	}
}

const draftModel = "DRAFT_MODEL"

// drafts takes the keys of speculative decoding. model stands for the draft's checkpoint, if it has its own.
func (c *commandBuilder) drafts() (method, model string, tokens int) {
	tokens = c.count("engine.speculative.num_speculative_tokens")
	c.take("engine.speculative.num_speculative_tokens")
	method = c.take("engine.speculative.method")
	if method == "eagle" || method == "dflash" || method == "dspark" {
		model = draftModel
	}
	return method, model, tokens
}

// composeDraftsVLLM is the inverse of [speculateVLLM].
func composeDraftsVLLM(c *commandBuilder) {
	switch method, model, tokens := c.drafts(); {
	case model != "":
		c.add("speculative-config", fmt.Sprintf(`{"method": %q, "model": %q, "num_speculative_tokens": %d}`, method, model, tokens))
	case method != "":
		c.add("speculative-config", fmt.Sprintf(`{"method": %q, "num_speculative_tokens": %d}`, method, tokens))
	}
}

// composeDraftsSGLang is the inverse of [speculateSGLang].
func composeDraftsSGLang(c *commandBuilder) {
	method, model, tokens := c.drafts()
	if method == "" {
		return
	}
	// The models' hooks run before SGLang resolves the alias NEXTN, and several know only EAGLE (arg_groups/pipeline.py).
	c.add("speculative-algorithm", strings.Replace(strings.ToUpper(method), "MTP", "EAGLE", 1))
	if model != "" {
		c.add("speculative-draft-model-path", model)
	}
	switch method {
	case "dspark": // the checkpoint's block would override a number of draft tokens
		c.add("speculative-dspark-block-size", tokens)
		return
	case "eagle", "mtp":
		c.add("speculative-num-steps", tokens)
		c.add("speculative-eagle-topk", 1)
	}
	c.add("speculative-num-draft-tokens", tokens+1)
}
