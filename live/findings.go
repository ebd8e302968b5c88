package live

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

// These are the codes of the findings that live.json shows only in its notes, because it has no field for them.
const (
	tokenizerUnchecked = "tokenizer_unchecked"
	journalDamaged     = "journal_damaged"
	olderNote          = "note" // the code for notes from a version without findings
)

// fromJournal is the note of a recovered run. It is not a warning, since recovery does not change the figures.
const fromJournal = "made from the journal: server metrics and routing decisions are missing"

// find records a finding of the preparation. Every repetition gets it, and [Replay.Notes] announces it.
func (r *Replay) find(code, format string, args ...any) {
	f := metrics.Finding{Code: code, Text: fmt.Sprintf(format, args...)}
	if !r.findings.Has(code) {
		r.findings.Join(f)
		r.notes = append(r.notes, preparationNote{kind: findingNote, text: f.Text})
	}
}

// examine adds the findings about the servers and the client to the summary. A finding is a warning with a stable code
// and a remedy (docs/findings.md). Those that have no field in live.json are also copied to the notes.
func (r *Repetition) examine() {
	f := &r.Summary.Findings
	if err := r.Outage(); err != nil {
		f.Add("server_lost", "%s, so replay again once the server is back.", usererr.Of(err).Statement())
	}
	if why := r.whyInvalid(); why != "" {
		f.Add("invalid_run", "The run is invalid: %s; lower the load or give the client more resources.", why)
	}
	if lag := &r.Lag; lag.stalledOften() {
		f.Add("client_lag", "The client stalled for up to %s while it read %s, and their latencies include that; replay from a less busy machine.",
			human.Duration(lag.StallMs), calls(lag.Stalled))
	} else if lag.Degraded && !f.Has("invalid_run") {
		advice := "replay from a less busy machine"
		if lag.PolicyMs > 0 {
			advice = "it waited " + human.Duration(lag.PolicyMs/float64(lag.N)) + " a call for the policy program, so make that faster or " + advice
		}
		f.Add("client_lag", "The client sent calls late, by %s at p99, and the latencies include that; %s.", human.Duration(float64(r.Lag.P99)), advice)
	}
	if c := &r.Client; c.CPUShare >= busyShare {
		f.Add("client_busy", "The client used %.0f %% of its %s, so the latencies may include its own delays; give it more cores.",
			100*c.CPUShare, human.Plural(c.Cores, "CPU core"))
	}
	if r.Warm.Calls > 0 {
		advice := "use a cache salt and a new --run-id, or restart the server"
		if f.Has(saltUnsupported) {
			advice = "restart the server before each repetition"
		} else if r.coldFlag != "" { // without this flag, the server keeps earlier runs in its cache
			advice = "use a cache salt and start the server with " + r.coldFlag + ", or restart it before each repetition"
		}
		f.Add("warm_cache", "The cache was warm: %s found at least %d cached tokens that this run had not sent; %s.", calls(r.Warm.Calls), r.Warm.Tokens, advice)
	}
	if r.drafts != nil {
		r.drafts.Examine(f, "The server")
	}
	if t := r.Fidelity.Text; t != nil {
		f.Add("text_prompts", "The prompts of %s were sent as text, and %s; only a server that takes token ids gets exact prompts.", calls(t.Calls), t)
	}
	if n := r.Fidelity.Unfaithful - r.Fidelity.WithImages; n > 0 {
		f.Add("unfaithful", "The outputs of %d of %s differ from the recording, so the server did different work; check that it can force the recorded output.",
			n, calls(int(r.Summary.Accounting.Completed)))
	} else if len(r.Astray) > 0 { // forcing failed in a way that belongs to no single call
		f.Add("unfaithful", "The run is not faithful: %s.", r.Astray[0])
	} else if n := r.Fidelity.WithImages; n > 0 {
		f.Add("unfaithful", "The images of %s were sent as text, so the server did less work; measure images with your own client.", calls(n))
	}
	if r.Info != nil && r.Info.Interrupted {
		f.Join(metrics.InterruptedRun)
	}
	for _, one := range *f {
		if slices.Contains([]string{tokenizerUnchecked, journalDamaged, olderNote}, one.Code) && !slices.Contains(r.Notes, one.Text) {
			r.Notes = append(r.Notes, one.Text)
		}
	}
}

// olderNotes returns the notes that a version without findings stored.
func olderNotes(notes []string) (f metrics.Findings) {
	for _, text := range notes {
		if text != fromJournal {
			f.Add(olderNote, "%s", text)
		}
	}
	return f
}

// warnings returns the texts of the findings, and the forcing failures.
func (r *Repetition) warnings() (texts []string) {
	for _, f := range r.Summary.Findings {
		texts = append(texts, f.Text)
	}
	return append(texts, r.Astray...)
}

// findings lists the findings of all repetitions. A finding that not every repetition has is prefixed with the number
// of its repetition.
func (r *Result) findings() (all metrics.Findings) {
	for i, one := range r.Repetitions {
		for _, f := range one.Summary.Findings {
			lacksIt := func(other *Repetition) bool { return !slices.Contains(other.Summary.Findings, f) }
			if slices.ContainsFunc(r.Repetitions, lacksIt) {
				f.Text = fmt.Sprintf("repetition %d: %s", i+1, f.Text)
			}
			all.Join(f)
		}
	}
	return all
}
