package report

import (
	"regexp"
	"strings"

	"github.com/reprise-sim/reprise/metrics"
)

// reasonWords stand for the reasons whose codes are no plain words.
var reasonWords = map[metrics.Reason]string{
	metrics.NoBucket:          "a length that no bucket takes",
	metrics.NeedsBlocks:       "lack of KV cache",
	metrics.NeedsBudget:       "a prompt above the token budget",
	metrics.MaxModelLen:       "a prompt beyond the context length",
	metrics.ContextClipped:    "cut at the context length",
	metrics.TimeCap:           "the time limit",
	metrics.Limit:             "the limit on requests",
	metrics.PredecessorFailed: "the loss of an earlier call",
	metrics.BeforeSnapshot:    "a start in mid-task",
	metrics.UnknownTokens:     "missing token ids",
	metrics.OutsideVocabulary: "token ids that the model lacks",
	metrics.ClientLimit:       "the client's limit on files or ports",
}

// reasonInWords words the code of a reason, and returns any other text as it is.
func reasonInWords(text string) string {
	if code, known := metrics.Code(text); !known || code != text {
		return text
	}
	if words := reasonWords[text]; words != "" {
		return words
	}
	return strings.ReplaceAll(text, "_", " ")
}

// outcomeInWords words an outcome such as "rejected: needs_blocks", and returns any other text as it is.
func outcomeInWords(text string) string {
	if status, code, found := strings.Cut(text, ": "); found {
		return status + ": " + reasonInWords(code)
	}
	return text
}

// listedReason matches a code in a finding's list of reasons: "(2 for time_cap, 1 for stalled)".
var listedReason = regexp.MustCompile(`[a-z_]+[,)]`)

// withReasonsInWords words the reasons that the findings of a stored run list by their codes.
func withReasonsInWords(all metrics.Findings) metrics.Findings {
	for i, f := range all {
		if f.Code == "rejected" || f.Code == "not_completed" {
			all[i].Text = listedReason.ReplaceAllStringFunc(f.Text, func(match string) string {
				end := len(match) - 1
				return reasonInWords(match[:end]) + match[end:]
			})
		}
	}
	return all
}
