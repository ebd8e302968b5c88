package retokenize

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/trace"
)

// hitRateNote gives both hit rates if a trace's prefixes contradict the cached tokens that its server reported, and is
// empty otherwise.
//
// A recording's prefixes are estimates that already include the reported hits, so they may share too much. A server's
// block hashes are exact, and evictions explain fewer hits. But they cover no outputs, so they may share too little.
func hitRateNote(source trace.Trace) string {
	header := source.Header()
	isEstimated := header.Source.Format == "record" || header.Source.Format == "otlp"
	isHashed := header.Source.Format == "dynamo" || header.Source.Format == "vllm-vcr"
	reportedRate := source.Report().RecordedHitRatio()
	if (!isEstimated && !isHashed) || header.Depth == trace.Tokens || reportedRate == nil {
		return ""
	}

	prefixRate, minReportedRate, err := hitRatesOf(source)
	switch {
	case err != nil: // the run itself will meet the error
	case isEstimated && isFarLower(*reportedRate, prefixRate):
		return fmt.Sprintf("the recording's estimated prefixes give a hit rate of %.1f %%, but its server reported only %.1f %%, "+
			"so the load may be heavier than assumed; --tokenizer finds what the texts share", 100*prefixRate, 100**reportedRate)
	case isHashed && isFarLower(prefixRate, minReportedRate):
		return fmt.Sprintf("the trace's prefixes give a hit rate of only %.1f %%, but its server reported %.1f %%, "+
			"so the load may be lighter than assumed; the trace lacks generated tokens, and what was cached before it began",
			100*prefixRate, 100*minReportedRate)
	}
	return ""
}

// isFarLower compares two hit rates by the fractions of the prompts that they leave to be computed.
func isFarLower(hitRate, otherRate float64) bool {
	const factor, margin = 1.2, 0.02
	return 1-hitRate > float64(factor*(1-otherRate))+margin
}

// hitRatesOf returns the hit rate of a trace's prompts in an unlimited cache, and the reported one if a call without a
// count of cached tokens had none.
func hitRatesOf(source trace.Trace) (prefixRate, minReportedRate float64, err error) {
	reuse := transform.NewReuse(source.Header())
	var cachedTokens int64
	err = trace.Each(source, func(task *trace.Task) error {
		reuse.Add(task)
		for i := range task.Nodes {
			if recorded := tasks.Recorded(&task.Nodes[i]); recorded != nil {
				cachedTokens += int64(recorded.CachedTokens)
			}
		}
		return nil
	})

	if fraction, hasContent := reuse.Share(); hasContent {
		prefixRate = fraction
	}
	return prefixRate, float64(cachedTokens) / float64(source.Report().InputTokens), err
}
