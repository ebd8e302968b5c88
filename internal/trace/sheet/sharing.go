package sheet

import (
	"fmt"

	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/tasks"
)

// sharingRules says how the prompts of a log get their content.
type sharingRules struct {
	sharingSource      string           // one of the Sharing constants
	sharedPrefixTokens int32            // the length of a prefix that all prompts share
	turnsBySession     map[uint64]int32 // row counts of the sessions with several rows, by hashed session
	// reportedHits is nil unless some rows lack their cached tokens. It tells which of these rows follow the rule of
	// [SharingSessions].
	reportedHits *firstHits
	fillsGaps    bool       // see [Options.fillsGaps]
	earlyCalls   earlyCalls // nil unless the log starts with ongoing sessions

	// With limitsHits, a hit that no session explains is capped at the system prompt. The fields below apply only then.
	limitsHits         bool
	systemPromptTokens int32
	cacheStep          int32 // the logged hits are multiples of this many tokens
	infersSessions     bool  // a row without a session continues the call that its hit fits
	prefersOldest      bool  // if several calls fit, take the oldest instead of the latest
	madeUpSessions     bool  // the only row of a session is treated as having no session
}

// chooseSharing decides on the source of shared prefixes, and notes the assumptions in the report. A note is minor if
// it rests on the log's own data or on the user's choice.
func (s *logStats) chooseSharing(options *Options, report *trace.Report) (sharingRules, error) {
	rules := sharingRules{
		sharingSource:      options.Sharing,
		sharedPrefixTokens: int32(options.SharedPrefix),
		turnsBySession:     countDuplicates(s.sessionHashes),
		fillsGaps:          options.fillsGaps(),
	}
	if options.ReadsText {
		report.Summary = "shared prefixes from the logged text"
		if s.numWithCachedCount > 0 {
			hitRate := human.Percent(s.hitRatio(report))
			report.Summary += " (logged hit rate: " + hitRate + ")"
			addNote(report, &report.Minor, "the logged prefix cache hit rate is "+hitRate)
		}
	}
	if options.readsBlockIDs() || options.ReadsText { // nothing needs to be inferred
		rules.sharingSource = SharingNone
		return rules, nil
	}

	if rules.sharingSource == "" {
		rules.sharingSource = s.bestSharingSource(options, len(rules.turnsBySession) > 0, report)
	}
	if rules.sharingSource == SharingLogged && options.fillsGaps() {
		s.limitHits(&rules)
	}

	isGuess := options.fillsGaps() && options.Sharing == ""
	hitRate := human.Percent(s.hitRatio(report))
	switch {
	case rules.sharingSource == SharingLogged && rules.sharedPrefixTokens > 0:
		message := usererr.Conflict(usererr.This, "a log that has cached tokens").
			Remedy("Remove it.").
			Advise("", "Or ignore the cached tokens with --sharing none or --sharing sessions.")
		return rules, setting.Invalid("shared_prefix", rules.sharedPrefixTokens, message)
	case rules.sharingSource == SharingLogged && len(rules.turnsBySession) > 0:
		report.Summary = fmt.Sprintf("shared prefixes are inferred from the log's sessions and cached tokens (logged hit rate: %s)", hitRate)
		addNote(report, &report.Minor,
			fmt.Sprintf("the logged prefix cache hit rate is %s; shared prefixes are inferred only from those hits and the sessions, "+
				"so a better cache or router may gain more than is shown", hitRate))
	case rules.limitsHits:
		report.Summary = fmt.Sprintf("shared prefixes are inferred from the log's cached tokens (logged hit rate: %s)", hitRate)
		addNote(report, &report.Minor, fmt.Sprintf(
			"shared prefixes reproduce the cached tokens (%s of the prompts), a lower bound on sharing",
			hitRate))
	case rules.sharingSource == SharingLogged:
		report.Summary = fmt.Sprintf("one shared prefix is inferred from the log's cached tokens (logged hit rate: %s); without sessions, the log cannot rank routers or size caches",
			hitRate)
		addNote(report, &report.Minor,
			fmt.Sprintf("shared prefixes reproduce the cached tokens (%s of the prompts), a lower bound on sharing; without sessions "+
				"all hits fall on one prefix, so this log cannot rank routers or size caches: add a column session_id",
				hitRate))
	case rules.sharingSource == SharingSessions:
		report.Summary = "shared prefixes are assumed from the log's sessions"
		isConfirmed := options.Sharing != "" // only the user can confirm the assumption
		note := "each prompt is assumed to extend the latest shorter one of its session, which overstates sharing if clients edit their history " +
			confirmSessionsAdvice.Text
		report.AddNote(trace.Note{Text: note, Advice: confirmSessionsAdvice, Minor: isConfirmed})
		if isGuess {
			report.Assumptions = append(report.Assumptions, trace.Assumption{Name: tasks.SessionsOnly, Note: note})
		}
	case rules.sharedPrefixTokens == 0:
		report.Summary = "lengths only, so no prompts share a prefix"
		if isGuess && s.numWithCachedCount == 0 {
			report.Assumptions = append(report.Assumptions, trace.Assumption{Name: tasks.LengthsOnly})
		}
	}

	if rules.sharedPrefixTokens > 0 {
		note := fmt.Sprintf("all prompts start with the same %s", human.Counted(rules.sharedPrefixTokens, "token"))
		report.Summary = human.Join("; ", report.Summary, note)
		addNote(report, &report.Minor, note)
	}
	return rules, nil
}

// hitRatio returns the value of [trace.Report].LoggedHitRatio.
func (s *logStats) hitRatio(report *trace.Report) float64 {
	return float64(s.cachedTokens) / float64(max(1, report.InputTokens))
}

// limitHits sets the rules for the hits that no session explains.
func (s *logStats) limitHits(rules *sharingRules) {
	const maxStep = 2048 // a larger divisor of all hits is chance
	rules.limitsHits = true
	rules.infersSessions = true
	if s.numWithCachedCount < s.numCalls {
		rules.reportedHits = new(s.firstHits)
	}
	rules.systemPromptTokens = s.firstHits.systemPromptTokens()
	rules.cacheStep = min(max(blockSize, s.firstHits.gcdTokens), maxStep)

	// If at most 1% of the session ids repeat, they are really request ids, which a few retries repeat too.
	rules.madeUpSessions = 100*len(rules.turnsBySession) <= len(s.firstHits.bySession)
}

// bestSharingSource returns the source of shared prefixes that a log has.
// hasTurns says that some session has several rows.
func (s *logStats) bestSharingSource(o *Options, hasTurns bool, report *trace.Report) string {
	switch {
	case o.Plain:
	case s.cachedTokens > 0:
		return SharingLogged
	case s.numWithCachedCount == 0 && hasTurns:
		return SharingSessions
	case hasTurns:
		const text = "no row has cached tokens, so the turns of a session share nothing; "
		report.AddNote(trace.Note{Text: text + useSessionsAdvice.Text, Advice: useSessionsAdvice})
	}
	return SharingNone
}

// hasContent reports whether prompts get block ids.
func (s *sharingRules) hasContent() bool {
	return s.sharingSource != SharingNone || s.sharedPrefixTokens > 0
}
