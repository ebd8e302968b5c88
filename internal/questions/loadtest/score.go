package loadtest

import (
	"io"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/trial"
	"github.com/reprise-sim/reprise/live/force"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/rundir"
)

// Calls passes the row of each call of a run to a callback, which may modify the row but must not retain it.
type Calls func(each func(*metrics.Row)) error

// CallsOf returns the calls in the folder of a run.
func CallsOf(run *rundir.Run) Calls {
	return func(each func(*metrics.Row)) error {
		requests, err := run.Requests()
		if err != nil {
			return err
		}
		defer requests.Close()

		var r rundir.Record
		for err = requests.Next(&r); err == nil; err = requests.Next(&r) {
			each(&r.Row)
		}
		if err == io.EOF {
			return nil
		}
		return err
	}
}

// Score returns the trial of a load. An answer that is far shorter than requested counts like one that the context
// clipped: it misses the target however fast it came, because the server did less work than was asked.
func (w *Work) Score(load string, run *rundir.Run, calls Calls, target *study.Target) (*study.Trial, error) {
	strict, err := shortAnswersMiss(&run.Info, calls)
	if err != nil {
		return nil, err
	}

	// Clipping changes the summary, so work on a copy.
	summary := run.Summary
	summary.PerClass = slices.Clone(summary.PerClass)
	summary.Findings = slices.Clone(summary.Findings)

	scorer := trial.NewScorer(target.SLA, target)
	numShort := 0
	err = calls(func(r *metrics.Row) {
		if strict && fallsShort(r) && summary.Measured.Contains(r.EndMs) {
			markClipped(&summary, r, target.SLA)
			numShort++
		}
		scorer.Add(r)
	})
	if err != nil {
		return nil, err
	}

	if numShort > 0 {
		summary.Findings.Add("short_answers",
			"The outputs of %d of %s have less than three quarters of the tokens that were asked for, and count as misses: check the server's limits on output and context.",
			numShort, human.Plural(summary.Measured.Calls, "call"))
	}

	digest, err := sweep.Digest(w.facts(), sweep.ParseLoad(load))
	if err != nil {
		return nil, err
	}
	return scorer.Trial(digest, &summary)
}

// fallsShort reports whether a completed answer has under three quarters of the requested tokens. One missing token is
// always allowed, since a server may not count the token that ends the answer.
func fallsShort(r *metrics.Row) bool {
	got := int64(r.OutputTokens)
	asked := int64(r.RequestedTokens)
	return r.Status == metrics.Completed && 4*got < 3*asked && got < asked-1
}

// shortAnswersMiss reports whether short answers count as misses. If the model was free to end its answers, they count
// only if the whole run produced less than half of the requested tokens.
func shortAnswersMiss(info *rundir.Info, calls Calls) (bool, error) {
	if force.Level(info.Live.Level) != force.Floating {
		return true, nil
	}

	var got, asked int64
	err := calls(func(r *metrics.Row) {
		if r.Status == metrics.Completed {
			got += int64(r.OutputTokens)
			asked += int64(r.RequestedTokens)
		}
	})
	return 2*got < asked, err
}

// markClipped marks a completed call as cut short, in its row and in the summary's counts.
func markClipped(s *metrics.Summary, r *metrics.Row, sla *metrics.SLA) {
	counts := []*metrics.Measurement{&s.Measured}
	if i := slices.IndexFunc(s.PerClass, func(c metrics.ClassSummary) bool { return c.Name == r.Class }); i >= 0 {
		counts = append(counts, &s.PerClass[i].Measured)
	}

	for _, m := range counts {
		m.Clipped++
		if sla != nil && sla.Good(r) {
			m.Good--
		}
	}
	r.Reason = metrics.ContextClipped
}
