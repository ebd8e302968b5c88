package tasks

import "github.com/reprise-sim/reprise/trace"

// The names of a log's assumptions. Each comment gives the guess, and then its opposite.
const (
	// LengthsOnly: no prompts share a prefix. The opposite depends on a run's arrivals, so the reader has none.
	LengthsOnly = "lengths_only"
	// InferredSessions: a hit continues the latest call that fits it. It continues the oldest.
	InferredSessions = "inferred_sessions"
	// LostHits: the hits that no row explains are lost, even ten minutes into the log. All hits lie on one prefix.
	LostHits = "lost_hits"
	// UnexplainedHits: a hit that no logged session explains may be lost. Such hits lie on one prefix, so that
	// a simulated server has the hits that the logged one had.
	UnexplainedHits = "unexplained_hits"
	// WholeMinutes: the arrivals of a minute are spread over it. They lie in its first half.
	WholeMinutes = "whole_minutes"
	// FailedAnswers: an answer that failed has its logged length. It is three times as long.
	FailedAnswers = "failed_answers"
	// WholeSteps: rebuilt arrivals are spread over the step between two samples. They lie in its first half.
	WholeSteps = "whole_steps"
	// AssumedConversations: the hits of rebuilt traffic continue conversations. They lie on one prefix.
	AssumedConversations = "assumed_conversations"
	// TodaysHits: rebuilt traffic repeats only what a router that ignores prompts has found cached. Each server
	// has found only its share of the repeats.
	TodaysHits = "todays_hits"
	// NewSessions: the sessions that crowd the start of a log begin there. They began before it.
	NewSessions = "new_sessions"
	// SessionsOnly: each prompt extends an earlier one of its session. This has no opposite.
	SessionsOnly = "sessions_only"
)

// WithOppositeAssumption returns a log under the opposite of an assumption, or t if its reader did not make that one.
func WithOppositeAssumption(t trace.Trace, assumption string) (trace.Trace, error) {
	for _, a := range t.Report().Assumptions {
		if a.Name == assumption && a.Opposite != nil {
			return a.Opposite()
		}
	}
	return t, nil
}
