package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"

	"github.com/reprise-sim/reprise/internal/servers/traffic"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// progress is a progress bar for terminals. Its zero value prints nothing.
type progress struct {
	container *mpb.Progress
	bar       *mpb.Bar
}

// newProgress returns a bar that is visible only if w is a terminal and quiet is false.
func newProgress(w io.Writer, quiet bool) *progress {
	f, ok := w.(*os.File)
	if quiet || !ok || !term.IsTerminal(int(f.Fd())) {
		return &progress{}
	}
	return &progress{container: mpb.New(mpb.WithOutput(w), mpb.WithWidth(48))}
}

// update sets the number of finished calls.
func (p *progress) update(ended, calls int) {
	if p.container == nil {
		return
	}
	if p.bar == nil {
		p.bar = p.container.AddBar(int64(calls),
			mpb.BarRemoveOnComplete(),
			mpb.PrependDecorators(decor.Name("simulating ")),
			mpb.AppendDecorators(decor.CountersNoUnit("%d of %d requests")))
	}
	p.bar.SetCurrent(int64(ended))
}

// trials sets the number of finished trials. all is 0 if their number is not known.
func (p *progress) trials(done, all int) {
	if p.container == nil {
		return
	}
	if p.bar == nil && all == 0 {
		p.bar = p.container.AddSpinner(0, mpb.BarWidth(2), mpb.PrependDecorators(decor.CurrentNoUnit("searching: %d trials ")))
	} else if p.bar == nil {
		p.bar = p.container.AddBar(int64(all), mpb.BarRemoveOnComplete(), mpb.PrependDecorators(decor.Name("simulating ")),
			mpb.AppendDecorators(decor.CountersNoUnit("%d of %d trials")))
	}
	p.bar.SetCurrent(int64(done))
}

// beside returns a writer for lines that are to appear above the bar on w.
func (p *progress) beside(w io.Writer) io.Writer {
	if p.container == nil {
		return w
	}
	return p.container
}

// stop removes the bar. It may be called more than once.
func (p *progress) stop() {
	if p.container == nil {
		return
	}
	if p.bar != nil {
		p.bar.Abort(true)
	}
	p.container.Wait()
	p.container = nil
}

// trialLines returns the progress of a search for a log or a pipe. It writes a line when a trial ends after a
// first silence, and then every few seconds.
func trialLines(w io.Writer, silence time.Duration) func(done int) {
	const every = 10 * time.Second
	next := time.Now().Add(silence)
	return func(done int) {
		if !time.Now().Before(next) {
			next = time.Now().Add(every)
			remark(w, "searching: "+human.Plural(done, "trial")+" so far")
		}
	}
}

// followPrometheus makes the reading of a period write a line after each day of it, and after some seconds of silence.
func followPrometheus(cmd *cobra.Command) {
	const silence = 5 * time.Second
	quiet, _ := cmd.Flags().GetBool("quiet") // not every command has the flag
	quiet = quiet || cmd.Flags().Changed("progress")
	last := time.Now()
	traffic.Progress.Store(new(func(done, hours int) {
		endsDay := done > 0 && done%24 == 0
		if !quiet && done < hours && (endsDay || time.Since(last) > silence) {
			last = time.Now()
			remark(cmd.ErrOrStderr(), fmt.Sprintf("reading Prometheus: %d of %d hours", done, hours))
		}
	}))
}
