package sheet

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/trace"
)

// sharing says how the prompts of a log get their content.
type sharing struct {
	source string           // one of the Sharing constants
	prefix int32            // tokens with which all prompts start
	turns  map[uint64]int32 // rows by hashed session, if there are several
	// reported is nil unless some rows lack their cached tokens, and may follow the rule of [SharingSessions].
	reported *firstHits
	guesses  bool    // see [Options.guesses]
	opening  opening // nil unless the log starts with sessions under way

	// With limitsHits, only a system prompt is common to all sessions. The other fields apply only then.
	limitsHits     bool
	systemPrompt   int32 // tokens
	cacheStep      int32 // tokens, to whose multiples the logged cache rounds its hits
	infers         bool  // a row without a session continues the call that its hit fits
	oldest         bool  // if several fit, it takes the oldest instead of the latest
	madeUpSessions bool  // a session with one row is none
}

// chooseSharing decides on the source of shared prefixes, and states what that assumes. What the log
// itself says and what the user chose are minor notes.
func (c *census) chooseSharing(o *Options, report *trace.Report) (sharing, error) {
	s := sharing{source: o.Sharing, prefix: int32(o.SharedPrefix), turns: repeats(c.sessions), guesses: o.guesses()}
	if s.source == "" {
		s.source = c.bestSource(o, len(s.turns) > 0, report)
	}
	if s.source == SharingLogged && o.guesses() {
		c.limitHits(&s)
	}
	isGuess := o.guesses() && o.Sharing == ""
	share := human.Percent(float64(c.cachedTokens) / float64(report.InputTokens))
	switch {
	case s.source == SharingLogged && s.prefix > 0:
		message := usererr.Conflict(usererr.This, "a log that has cached tokens").
			Remedy("Remove it.").
			Advise("", "Or ignore the cached tokens with --sharing none or --sharing sessions.")
		return s, invalid.Setting("shared_prefix", s.prefix, message)
	case s.source == SharingLogged && len(s.turns) > 0:
		report.Summary = fmt.Sprintf("shared prefixes from logged sessions and cached tokens (%s)", share)
		addNote(report, &report.Minor, fmt.Sprintf("the logged prefix cache hit rate is %s; shared prefixes are inferred only from those hits and the sessions, "+
			"so a better cache or router may gain more than is shown", share))
	case s.limitsHits:
		report.Summary = fmt.Sprintf("shared prefixes from logged cached tokens (%s)", share)
		addNote(report, &report.Minor, fmt.Sprintf("shared prefixes reproduce the cached tokens (%s of the prompts), a lower bound on sharing", share))
	case s.source == SharingLogged:
		report.Summary = fmt.Sprintf("one shared prefix from logged cached tokens (%s); without sessions, the log cannot rank routers or size caches", share)
		addNote(report, &report.Minor, fmt.Sprintf("shared prefixes reproduce the cached tokens (%s of the prompts), a lower bound on sharing; without sessions "+
			"all hits fall on one prefix, so this log cannot rank routers or size caches: add a column session_id", share))
	case s.source == SharingSessions:
		report.Summary = "shared prefixes assumed from logged sessions"
		isConfirmed := o.Sharing != "" // nothing in the log bears the assumption out
		note := "each prompt is assumed to extend the latest shorter one of its session, which overstates sharing if clients edit their history " + confirmSessions.Text
		report.AddNote(trace.Note{Text: note, Advice: confirmSessions, Minor: isConfirmed})
		if isGuess {
			report.Assumptions = append(report.Assumptions, trace.Assumption{Name: tasks.SessionsOnly, Note: note})
		}
	case s.prefix == 0:
		report.Summary = "lengths only, so no prompts share a prefix"
		if isGuess && c.logged == 0 {
			report.Assumptions = append(report.Assumptions, trace.Assumption{Name: tasks.LengthsOnly})
		}
	}
	if s.prefix > 0 {
		note := fmt.Sprintf("all prompts start with the same %s", human.Plural(s.prefix, "token"))
		report.Summary = human.Join("; ", report.Summary, note)
		addNote(report, &report.Minor, note)
	}
	return s, nil
}

// limitHits sets the rules for the hits that no session explains.
func (c *census) limitHits(s *sharing) {
	const largestStep = 2048 // a larger divisor of all hits is chance
	s.limitsHits = true
	s.infers = true
	if c.logged < c.calls {
		s.reported = new(c.firstHits)
	}
	s.systemPrompt = c.firstHits.systemPrompt()
	s.cacheStep = min(max(blockSize, c.firstHits.step), largestStep)
	s.madeUpSessions = 100*len(s.turns) <= len(c.firstHits.ofSessions) // a few retries repeat even the ids of requests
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
		const text = "no row has cached tokens, so the turns of a session share nothing; "
		report.AddNote(trace.Note{Text: text + useSessions.Text, Advice: useSessions})
	}
	return SharingNone
}

// hasContent reports whether prompts get block ids.
func (s *sharing) hasContent() bool { return s.source != SharingNone || s.prefix > 0 }
