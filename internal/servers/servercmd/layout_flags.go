package servercmd

import (
	"slices"
	"strconv"
	"strings"
)

// layoutRule describes flags that work only with some parallel layouts.
type layoutRule struct {
	flags         string // the main flag, followed by the flags that only configure it
	valuePatterns string // the values of the main flag to which the rule applies
	isMet         bool
	requirement   string // what the engine refuses to start without; "" if some versions or models start anyway
}

// layoutRules follows vLLM's ParallelConfig, KernelConfig and VllmConfig, and SGLang's arg_groups.
func (c *Command) layoutRules() []layoutRule {
	if c.syntax == vllm {
		hasEP := c.flagValues["enable-expert-parallel"] == "true"
		return []layoutRule{
			{"moe-backend", "deep-gemm-mega-moe", hasEP, "--enable-expert-parallel"},
			{"moe-backend", "aiter-mega-moe flashinfer-moe-ep-*", hasEP, ""},
			{"enable-eplb eplb-config num-redundant-experts enable-elastic-ep",
				"true", hasEP, "--enable-expert-parallel"},
		}
	}

	gpus, allToAll := c.flagCount("tp-size"), c.flagValues["moe-a2a-backend"]
	ranks := c.flagCount("attn-dp-size")
	if c.flagValues["enable-dp-attention"] == "true" {
		ranks = c.flagCount("attn-dp-size", "dp-size")
	}
	explicitSize := func(name string) int {
		return max(1, int(positiveOrZero(c.Argument(name).Value.Text())))
	}
	hasAllToAll := allToAll != "" && allToAll != "none"
	hasEP := c.flagCount("ep-size") > 1 || (hasAllToAll && gpus > 1)

	return []layoutRule{
		{"moe-a2a-backend moe-runner-backend", "flashinfer-megamoe", ranks == gpus, ""},
		{"moe-a2a-backend", "flashinfer flashinfer-nvlink-one-sided pplx", ranks > 1, ""},
		{"enable-eplb", "*", hasEP, ""},
		{"enable-waterfill", "*", hasAllToAll, ""}, // it would turn DeepEP on again
		{"elastic-ep-backend max-ep-size", "*", hasEP, ""},
		{"speculative-moe-a2a-backend", "*", hasEP, ""},
		{"flashinfer-a2a-dispatch-type", "*", allToAll == oneSidedBackend || allToAll == "flashinfer", ""},
		{"moe-runner-backend", "flashinfer-megamoe", allToAll == "flashinfer_megamoe", ""},
		{"enable-two-batch-overlap", "true", hasAllToAll || ranks > 1, "--moe-a2a-backend or DP attention"},
		{"enable-dp-lm-head", "*", ranks > 1, ""},
		{"enable-tp-lm-head-all-to-all", "*", ranks > 1 && ranks == gpus, ""},
		{"enable-layernorm-sp", "*", gpus > 1 && ranks == 1, ""},
		{"enable-quant-communications", "*", gpus > 1, "tensor parallelism"},
		{"moe-dense-tp-size", "*", slices.Contains([]int{1, gpus}, explicitSize("moe-dense-tp-size")),
			"the same --tp-size"},
		{"dwdp-size", "*", slices.Contains([]int{1, gpus}, explicitSize("dwdp-size")), "the same --tp-size"},
		{"attn-cp-size moe-dp-size enable-prefill-cp cp-strategy", "*",
			gpus%(ranks*c.flagCount("attn-cp-size")) == 0, ""},
	}
}

// violatesRule reports whether the command has a rule's main flag without the layout that the flag needs.
func (c *Command) violatesRule(rule layoutRule) bool {
	mainFlag := strings.Fields(rule.flags)[0]
	return !rule.isMet && c.Argument(mainFlag).Name != "" && matchesAny(rule.valuePatterns, c.flagValues[mainFlag])
}

// fixLayoutFlags returns the changes that fit the flags to the command's layout. Flags that violate a rule are removed
// if the original layout met that rule, or if the engine would refuse to start.
func (c *Command) fixLayoutFlags(originalRules []layoutRule) (changes []Change) {
	for i, rule := range c.layoutRules() {
		mustGo := c.violatesRule(rule) && (originalRules[i].isMet || rule.requirement != "")
		for name := range strings.FieldsSeq(rule.flags) {
			if affected, _ := c.Affected(Change{Name: name}); mustGo && affected != nil {
				changes = append(changes, Change{Name: name})
			}
		}
	}

	// A draft model has TP 1 or the TP of its target (SpeculativeConfig).
	tp, draftTP := c.flagCount("tensor-parallel-size"), c.flagCount(specConfigPrefix+draftTPField)
	if draftTP != 1 && draftTP != tp {
		changes = append(changes, c.specFieldChanges(map[string]string{draftTPField: strconv.Itoa(tp)})...)
	}
	return changes
}
