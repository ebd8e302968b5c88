package workload

import (
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/trace"
)

// CopyFindings returns the warnings for a run that repeats or multiplies the tasks of t. They say where the copies may
// behave otherwise than more real users would, above all in the prefixes that they share.
func CopyFindings(t trace.Trace, s Settings) (found metrics.Findings, err error) {
	repeats := s.Users != nil || s.Profile != nil
	scalesUp := s.scale() > 1 && (s.Mode == ModeTrace || s.Capped())
	if !repeats && !scalesUp {
		return nil, nil
	}
	if why := t.Header().Doubt; why != "" {
		found.Add("tasks_in_doubt", "The recorder had to guess the tasks: %s.", tasks.Doubt(why))
	}
	hidden, err := transform.HidesPreambles(t)
	if hidden {
		found.Add("copies_share_nothing", "The copies of a task share no prefix, because Reprise cannot tell from this trace which part is the system prompt and the tool definitions, "+
			"so real users may need fewer GPUs: use a trace with the text of its messages, or with several sessions whose ids can be compared.")
	}
	if hidden || err != nil {
		return found, err
	}
	return found, addReuseFinding(t, s, &found)
}

// maxComparedCalls limits the traces, other than recordings, that are read once more to measure their copies.
const maxComparedCalls = 2000

// addReuseFinding says so if copies compute less than half of the prompt tokens that their originals did, and
// that saves a tenth of all.
func addReuseFinding(t trace.Trace, s Settings, found *metrics.Findings) (err error) {
	if t.Report().Calls > maxComparedCalls && t.Header().Source.Format != "record" {
		return nil
	}
	if s.Users != nil { // as in [Steady]
		t, err = transform.Variant(t, "sessions", transform.JoinSessions)
		if err != nil {
			return err
		}
	}
	c, err := transform.CompareCopies(t, s.Users == nil && s.Profile == nil)
	// These are prefix cache hit rates, so 1 − rate is the share of the prompt tokens that is computed.
	expected := c.Recorded + c.Explained
	isFarMore := c.Copied-expected >= 0.1 && 1-c.Copied < (1-expected)/2
	if err != nil || !isFarMore {
		return err
	}
	why := "a prefix that any two tasks share is given to all copies: name the parts of one job as one task, or record more users"
	if c.HasOneUser {
		why = "it has one task, whose system prompt and tool definitions are taken to be the same for all users: record a second user"
	}
	found.Add("copies_share_more", "The copies of the trace allow a prefix cache hit rate of %.0f %% and the trace itself %.0f %%, so real users may need many more GPUs, because %s.", 100*c.Copied, 100*c.Recorded, why)
	return nil
}
