package cli

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/metrics"
)

type liveProgress struct {
	progressBar
	last atomic.Pointer[live.Progress]

	warningLines []mpb.BarFiller
}

func newLiveProgress(w io.Writer, quiet bool) *liveProgress {
	return &liveProgress{progressBar: *newProgressBar(w, quiet)}
}

func (p *liveProgress) update(now live.Progress) {
	if p.container == nil {
		return
	}

	p.last.Store(&now)
	if p.bar == nil {
		p.bar = p.container.AddBar(int64(now.Calls),
			mpb.BarRemoveOnComplete(),
			mpb.BarBtmExtender(p.warningLines...),
			mpb.PrependDecorators(decor.Any(func(decor.Statistics) string {
				return p.last.Load().Title()
			})),
			mpb.AppendDecorators(decor.Any(func(decor.Statistics) string {
				return progressLine(p.last.Load())
			})))
	}
	p.bar.SetTotal(int64(now.Calls), false)
	p.bar.SetCurrent(int64(now.Ended))
}

// showWarnings shows warnings below the bar for as long as the bar is visible. Call it before the first update.
func (p *liveProgress) showWarnings(warnings metrics.Findings, width int) {
	for _, line := range warnings.Wrap(width) {
		p.warningLines = append(p.warningLines, mpb.BarFillerFunc(func(w io.Writer, _ decor.Statistics) error {
			_, err := fmt.Fprintln(w, line)
			return err
		}))
	}
}

// progressLine formats the progress as one line. Failures come first, because a narrow terminal cuts
// off the end.
func progressLine(p *live.Progress) string {
	failures := ""
	if p.Unfaithful > 0 {
		failures += fmt.Sprintf(", %d unfaithful", p.Unfaithful)
	}
	if p.Failed > 0 {
		failures += fmt.Sprintf(", %d failed", p.Failed)
	}
	return fmt.Sprintf("%d of %d calls, %d faithful%s, %d in flight, %.0f tokens/s, lag %.1f ms",
		p.Ended, p.Calls, p.Faithful, failures, p.InFlight, p.TokensPerS, p.LagMs)
}
