package work

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/token"
	"github.com/reprise-sim/reprise/internal/workload/transform"
)

// ColdPartFindings warns if the warm-up of a part of a log is too short for the conversations that began before it.
// These compute their whole history again, which the real fleet may have had cached.
func (p *Prepared) ColdPartFindings() (findings metrics.Findings, err error) {
	const maxPrefillRatio = 1.15
	fromMs := p.spec.sentFromMs()
	if fromMs == 0 {
		return nil, nil
	}

	warmUp := p.Window.WarmUp
	if p.mayEndInWarmUp() {
		warmUp = &metrics.WarmUp{}
	}

	part := measuredPart{
		fromMs:      fromMs,
		toMs:        p.spec.partEndMs(),
		warmUpMs:    float64(1000 * *cmp.Or(warmUp.Seconds, new(0.0)) * p.Arrival.Speedup),
		warmUpTasks: *cmp.Or(warmUp.Tasks, new(0)),
	}
	ratio, err := transform.Memoize(p.Source, fmt.Sprint("the prefill of ", part), func() (float64, error) {
		return part.prefillRatio(p.Source)
	})
	if ratio > maxPrefillRatio {
		remedy := "give a longer --duration or --window-after"
		if p.spec.isSlice() {
			remedy = "to measure only warm caches, give --window-after"
		}
		findings.Add("reuse_differs",
			"Prefixes from before this part of the log are not cached, so its measured requests compute up to %.1f times as many prompt tokens as within the whole log, and the fleet looks slower: %s.",
			ratio, remedy)
	}
	return findings, err
}

// measuredPart is a part of a log with its warm-up. Its times count from the log's first request.
type measuredPart struct {
	fromMs, toMs, warmUpMs float64
	warmUpTasks            int
}

// prefillRatio returns the new prompt tokens of the measured requests if the part runs alone, as a multiple of those
// within the whole log.
func (part measuredPart) prefillRatio(log trace.Trace) (float64, error) {
	cacheOfLog := unlimitedCache{isCached: map[token.Key]bool{}}
	cacheOfPart := unlimitedCache{isCached: map[token.Key]bool{}}
	var tokensInLog, tokensAlone int64
	numSent := 0

	err := eachRequest(log, func(call *trace.Node, atMs float64) error {
		if atMs > part.toMs {
			return errPastEnd
		}
		newInLog := cacheOfLog.add(call)
		if atMs < part.fromMs {
			return nil
		}

		newAlone := cacheOfPart.add(call)
		numSent++
		if atMs >= part.fromMs+part.warmUpMs && numSent > part.warmUpTasks {
			tokensInLog += int64(newInLog)
			tokensAlone += int64(newAlone)
		}
		return nil
	})
	if err != nil && !errors.Is(err, errPastEnd) {
		return 0, err
	}
	return float64(tokensAlone) / float64(max(1, tokensInLog)), nil
}
