package sheet

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace"
)

// sharing says how the prompts of a log get their content.
type sharing struct {
	source string           // one of the Sharing constants
	prefix int32            // tokens with which all prompts start
	turns  map[uint64]int32 // rows by hashed session, if there are several
}

// chooseSharing decides on the source of shared prefixes, and states what that assumes. What the log
// itself says and what the user chose are minor notes.
func (c *census) chooseSharing(o *Options, report *trace.Report) (sharing, error) {
	s := sharing{source: o.Sharing, prefix: int32(o.SharedPrefix), turns: repeats(c.sessions)}
	if s.source == "" {
		s.source = c.bestSource(o, len(s.turns) > 0, report)
	}
	share := human.Percent(float64(c.cachedTokens) / float64(report.InputTokens))
	switch {
	case s.source == SharingLogged && s.prefix > 0:
		return s, &setting.Error{Field: "shared_prefix", Value: s.prefix, Want: "nothing: the log has cached tokens, which --sharing none or sessions ignores"}
	case s.source == SharingLogged && len(s.turns) > 0:
		report.Summary = fmt.Sprintf("shared prefixes from logged sessions and cached tokens (%s)", share)
		addNote(report, &report.Minor, fmt.Sprintf("shared prefixes are rebuilt from sessions and cached tokens (%s of the prompt tokens); what the logged cache missed is missed here too, "+
			"so a better cache or router may gain more than is shown", share))
	case s.source == SharingLogged:
		report.Summary = fmt.Sprintf("one shared prefix from logged cached tokens (%s); without sessions, the log cannot rank routers or size caches", share)
		// Losing a smaller share of the prompts hardly changes a result, and fewer tokens fit into most caches.
		const fewHits, fewTokens = 0.2, 100_000
		lesser := &report.Minor
		hitsMatter := float64(c.cachedTokens) > max(fewTokens, fewHits*float64(report.InputTokens))
		if hitsMatter && o.Sharing == "" {
			lesser = nil
		}
		addNote(report, lesser, fmt.Sprintf("shared prefixes reproduce the cached tokens (%s of the prompts), a lower bound on sharing; without sessions "+
			"all hits fall on one prefix, so this log cannot rank routers or size caches: add a column session_id", share))
	case s.source == SharingSessions:
		report.Summary = "shared prefixes assumed from logged sessions"
		lesser := &report.Minor
		if o.Sharing == "" { // nothing in the log bears the assumption out
			lesser = nil
		}
		addNote(report, lesser, "each prompt is assumed to extend the latest shorter one of its session, which overstates sharing if clients edit their history (--sharing sessions confirms this)")
	case s.prefix == 0:
		report.Summary = "lengths only, so no prompts share a prefix"
	}
	if s.prefix > 0 {
		note := fmt.Sprintf("all prompts start with the same %s", human.Plural(s.prefix, "token"))
		report.Summary = strings.TrimPrefix(report.Summary+"; "+note, "; ")
		addNote(report, &report.Minor, note)
	}
	return s, nil
}

// bestSource returns the source of shared prefixes that a log has. turns says that some session has
// several rows.
func (c *census) bestSource(o *Options, turns bool, report *trace.Report) string {
	switch {
	case o.Plain:
	case c.cachedTokens > 0:
		return SharingLogged
	case c.logged == 0 && turns:
		return SharingSessions
	case turns:
		addNote(report, nil, "no row has cached tokens, so the turns of a session share nothing; if the server did not cache or report them, use --sharing sessions")
	}
	return SharingNone
}

// hasContent reports whether prompts get block ids.
func (s *sharing) hasContent() bool { return s.source != SharingNone || s.prefix > 0 }

// apply returns t with the content and the turn of each call.
func (s sharing) apply(t trace.Trace) trace.Trace {
	if !s.hasContent() && len(s.turns) == 0 {
		return t
	}
	h := t.Header()
	if s.hasContent() {
		h.Depth, h.BlockSize, h.IDs, h.IDsCover = trace.Blocks, blockSize, trace.IDsFile, trace.CoverStarted
	}
	return &tasks.Derived{Head: h, Counts: *t.Report(), Open: func() (trace.Source, error) {
		src, err := t.Tasks()
		if err != nil {
			return nil, err
		}
		r := newRebuilder(s)
		return tasks.Map(src, func(task *trace.Task) bool {
			for i := range task.Nodes {
				r.call(&task.Nodes[i])
			}
			return true
		}), nil
	}}
}
