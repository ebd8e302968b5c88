package report

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/reasontext"
	"github.com/reprise-sim/reprise/metrics"
)

// outcomeInWords words the key of an outcome, such as "rejected: needs_blocks", and returns any other text as it is.
func outcomeInWords(text string) string {
	status, code, _ := strings.Cut(text, ": ")
	if !slices.Contains(metrics.Reasons(), code) {
		return text
	}
	return status + ": " + reasontext.Of(code)
}
