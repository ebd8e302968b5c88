package metrics

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
)

// Load says which load ran: the key `load` of summary.json. A nil field does not apply to the run.
type Load struct {
	Scale float64 `json:"scale"` // multiple of the trace's conversations, or of the slots
	Users *int    `json:"users"` // size of a steady population

	// Repeats is the number of tasks that a run of fixed duration repeats. IdleCapS is the longest
	// pause that they keep.
	Repeats  *int     `json:"repeats,omitempty"`
	IdleCapS *float64 `json:"idle_cap_s,omitempty"`

	WarmUpS *float64 `json:"warm_up_s"` // from the end of any priming calls to the window
	WindowS *float64 `json:"window_s"`  // measured time
	TaskS   *float64 `json:"task_s"`    // Users ÷ the rate at which tasks end
}

// facts returns the lines of the printed summary; a nil load has none.
func (l *Load) facts() (facts [][2]string) {
	if l == nil {
		return nil
	}
	parts := l.given()
	if parts == nil {
		return nil
	}
	if l.Users != nil && l.IdleCapS != nil {
		parts = append(parts, "pauses above "+human.Short(*l.IdleCapS)+" s are cut")
	}
	if l.Users != nil && l.WindowS != nil && l.WarmUpS != nil {
		parts = append(parts, fmt.Sprintf("measured for %s after %s", minutes(*l.WindowS), minutes(*l.WarmUpS)))
	}
	return [][2]string{{"load", strings.Join(parts, "; ")}}
}

// given describes the load that was asked for. It is nil for a trace as recorded.
func (l *Load) given() (parts []string) {
	switch {
	case l.Users != nil && l.Repeats != nil:
		return []string{human.Plural(*l.Users, "active user") + ", repeating " + human.Plural(*l.Repeats, "task")}
	case l.Users != nil:
		return []string{human.Plural(*l.Users, "active user")}
	case l.Scale != 1:
		return []string{human.Short(l.Scale) + " times the conversations"}
	}
	return nil
}

// taskTime returns the line on the time of a population's tasks.
func (l *Load) taskTime() [][2]string {
	if l == nil || l.TaskS == nil {
		return nil
	}
	return [][2]string{{"task time", human.Short(*l.TaskS) + " s on average"}}
}

// minutes formats seconds, as minutes from two of them on.
func minutes(seconds float64) string {
	if seconds < 120 {
		return human.Short(seconds) + " s"
	}
	return human.Short(seconds/60) + " min"
}
