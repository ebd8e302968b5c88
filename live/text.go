package live

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/drafts"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/metrics"
)

// Title names the current pass over the trace.
func (p *Progress) Title() string {
	switch {
	case p.Repetition == 0:
		return "warming up "
	case p.Repetitions > 1:
		return fmt.Sprintf("replaying %d of %d ", p.Repetition, p.Repetitions)
	}
	return "replaying "
}

// Plan describes the upcoming run for display.
func (r *Replay) Plan() []string {
	s := &r.settings
	salt := map[string]string{SaltTask: "a new cache salt for each task", SaltRun: "a new cache salt for each repetition",
		SaltNone: "no cache salt: calls may hit existing cache entries"}[s.CacheSalt]
	return []string{fmt.Sprintf("forcing %s to match the recording (method: %s); tool times: %s; think times: %s; %s; run %s", r.level(), r.forcing(), s.Tools, s.Think, salt, s.Run)}
}

// WriteText prints the last repetition's table, each repetition's fidelity, the variation between
// repetitions and the findings of all.
func (r *Result) WriteText(w io.Writer) error { return r.write(w, metrics.WriteTable) }

// WriteBrief is [Result.WriteText] without the rows that seldom decide.
func (r *Result) WriteBrief(w io.Writer) error {
	return r.write(w, func(w io.Writer, s *metrics.Summary) error { return metrics.WriteTableWith(w, s, nil, false) })
}

func (r *Result) write(w io.Writer, table func(io.Writer, *metrics.Summary) error) error {
	n := len(r.Repetitions)
	if n == 0 {
		return nil
	}
	var b strings.Builder
	width := screen.Within(w, metrics.TableWidth)
	last := *r.Repetitions[n-1].Summary
	last.Findings = r.findings().Of(metrics.Void) // the others follow the lines of the repetitions
	if err := table(screen.Writer{Out: &b, Width: width}, &last); err != nil {
		return err
	}
	b.WriteByte('\n')
	if n > 1 {
		fmt.Fprintf(&b, "The figures above are those of repetition %d.\n", n)
	}
	for i, one := range r.Repetitions {
		for _, line := range one.lines() {
			if n > 1 {
				fmt.Fprintf(&b, "repetition %d: ", i+1)
			}
			fmt.Fprintln(&b, line)
		}
	}
	if v := r.Variation(); v != nil {
		fmt.Fprintln(&b, v)
	}
	if lines := r.findings().Closing(width, "--json"); lines != nil {
		fmt.Fprintf(&b, "\n%s\n", strings.Join(lines, "\n"))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// lines returns the live-only part of the summary.
func (r *Repetition) lines() []string {
	v, lag := &r.Fidelity, &r.Lag
	lines := []string{fmt.Sprintf("tokens: %d forced and %d verified of %d planned; calls: %s of %d",
		v.ForcedTokens, v.VerifiedTokens, v.PlannedTokens, r.outcomes(), v.PlannedCalls)}
	if v.PlannedExperts > 0 {
		lines = append(lines, fmt.Sprintf("experts: %d choices forced and %d verified of %d planned", v.ForcedExperts, v.VerifiedExperts, v.PlannedExperts))
	}
	if d := r.drafts; d != nil && d.Accepted > 0 {
		lines = append(lines, fmt.Sprintf("drafts: %d of %d output tokens were accepted drafts (%s)", d.Accepted, d.Outputs, human.Percent(d.Share())))
	}
	if r.Tools.Run > 0 {
		lines = append(lines, r.Tools.String())
	}
	if lag.N > 0 {
		lines = append(lines, fmt.Sprintf("lag of sending: p50 %.2f, p90 %.2f, p99 %.2f, max %.2f ms", float64(lag.P50), float64(lag.P90), float64(lag.P99), float64(lag.Max)))
	}
	if slices.Contains(r.Notes, fromJournal) {
		lines = append(lines, fromJournal)
	}
	for _, u := range v.First {
		for _, d := range u.Differences {
			lines = append(lines, fmt.Sprintf("unfaithful: line %d, call %s: %s", u.Line, u.Request, d))
		}
	}
	for _, line := range r.Astray {
		lines = append(lines, "unfaithful: "+line)
	}
	for _, f := range r.Failures.First {
		line := fmt.Sprintf("failed: line %d, call %s: %s: ", f.Line, f.Request, f.Kind)
		if f.Status > 0 {
			line += fmt.Sprintf("%d: ", f.Status)
		}
		lines = append(lines, line+f.Detail)
	}
	return lines
}

// outcomes partitions the planned calls by outcome, omitting most zeros.
func (r *Repetition) outcomes() string {
	const always = 3 // faithful, unfaithful and failed are always shown
	v, a := &r.Fidelity, &r.Summary.Accounting
	ends := []struct {
		n    int64
		what string
	}{
		{int64(v.Faithful), "faithful"}, {int64(v.Unfaithful), "unfaithful"}, {a.Failed, "failed"},
		{a.Completed - int64(v.Faithful+v.Unfaithful), "with nothing to compare"},
		{a.Rejected, "rejected"}, {a.Cancelled + a.Unfinished, "cut off"}, {a.NotReleased - a.Reasons["not_released"][metrics.Limit], "not sent"},
	}
	var words []string
	for i, e := range ends {
		if i < always || e.n > 0 {
			words = append(words, fmt.Sprintf("%d %s", e.n, e.what))
		}
	}
	return strings.Join(words, ", ")
}

// Variation measures how much repetitions differ: each task's coefficient of variation (standard
// deviation over mean), averaged over the tasks that completed in every repetition.
type Variation struct {
	Repetitions  int    `json:"repetitions"`
	Tasks        int    `json:"tasks"`
	ModelTime    number `json:"cv_model_time"`
	Cumulative   number `json:"cv_cumulative_time"`
	Makespan     number `json:"cv_makespan"`
	OutputTokens number `json:"cv_output_tokens"`
}

func (v *Variation) String() string {
	if v.Tasks == 0 {
		return fmt.Sprintf("variation: none available, no task was complete in all %d repetitions", v.Repetitions)
	}
	return fmt.Sprintf("variation over %d repetitions of %s: model time %.2f %%, with tools %.2f %%, task time %.2f %%, output tokens %.2f %%",
		v.Repetitions, human.Plural(v.Tasks, "task"), 100*v.ModelTime, 100*v.Cumulative, 100*v.Makespan, 100*v.OutputTokens)
}

// Variation returns the variation between repetitions, or nil if there are fewer than two.
func (r *Result) Variation() *Variation {
	n := len(r.Repetitions)
	if n < 2 {
		return nil
	}
	runs := map[string][]*Task{}
	for _, one := range r.Repetitions {
		for _, t := range one.Tasks {
			if t.Complete {
				runs[t.ID] = append(runs[t.ID], t)
			}
		}
	}
	v := &Variation{Repetitions: n}
	var sums [4]float64
	for _, t := range r.Repetitions[0].Tasks { // a fixed order keeps the sums deterministic
		of := runs[t.ID]
		if len(of) != n {
			continue
		}
		v.Tasks++
		for i, figure := range []func(*Task) float64{
			func(t *Task) float64 { return t.ModelMs }, (*Task).CumulativeMs, (*Task).MakespanMs,
			func(t *Task) float64 { return float64(t.OutputTokens) },
		} {
			sums[i] += variation(of, figure)
		}
	}
	mean := func(i int) number { return number(sums[i] / float64(v.Tasks)) }
	v.ModelTime = mean(0)
	v.Cumulative = mean(1)
	v.Makespan = mean(2)
	v.OutputTokens = mean(3)
	return v
}

// variation returns the coefficient of variation of one figure.
func variation(tasks []*Task, figure func(*Task) float64) float64 {
	var values []float64
	for _, t := range tasks {
		values = append(values, figure(t))
	}
	return stats.Variation(values)
}

// MarshalJSON implements [json.Marshaler].
func (r *Result) MarshalJSON() ([]byte, error) {
	type repetition struct {
		Faithful bool             `json:"faithful"`
		Summary  *metrics.Summary `json:"summary"`
		Fidelity Fidelity         `json:"fidelity"`
		Failures Failures         `json:"failures"`
		Tools    ToolRuns         `json:"tools"`
		Lag      Lag              `json:"lag"`
		Dir      string           `json:"dir,omitempty"`
		Valid    bool             `json:"valid"`
		Client   Client           `json:"client"`
		Warm     WarmCache        `json:"warm_cache"`
		Drafts   *drafts.Run      `json:"drafts,omitempty"`
		Warnings []string         `json:"warnings,omitempty"`
	}
	out := struct {
		Faithful    bool         `json:"faithful"`
		Interrupted bool         `json:"interrupted"`
		Repetitions []repetition `json:"repetitions"`
		Variation   *Variation   `json:"variation"`
	}{Faithful: r.Faithful(), Interrupted: r.Interrupted, Repetitions: []repetition{}, Variation: r.Variation()}
	for _, one := range r.Repetitions {
		out.Repetitions = append(out.Repetitions, repetition{
			Faithful: one.Faithful(), Summary: one.Summary, Fidelity: one.Fidelity, Failures: one.Failures,
			Tools: one.Tools, Lag: one.Lag, Dir: one.Dir, Valid: one.Invalid() == nil,
			Client: one.Client, Warm: one.Warm, Drafts: one.drafts, Warnings: one.warnings(),
		})
	}
	return json.Marshal(out)
}
