package workload

import (
	"cmp"
	"fmt"
	"math"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/transform"
	"github.com/reprise-sim/reprise/metrics"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace"
)

// A population is a fixed number of users who each run one task after another ([Settings].Users). This file chooses the
// warm-up, the measured window and the duration of such a run, and judges afterwards whether the run was steady
// (docs/design/loads.md, "Users").

// The window of a population lasts for windowCalls calls at the recorded pace, within these limits.
const (
	shortestWindowS = 1800
	longestWindowS  = 7200
	windowCalls     = 5000
)

// warmUpShare is the largest share of an explicitly set duration that the default warm-up may take.
const warmUpShare = 0.25

// checkUsers checks the settings of a population.
func (s Settings) checkUsers(p *setting.Problems) {
	const reason = "both set the load"
	p.Check(*s.Users >= 1, "users", *s.Users, "at least 1")
	if s.Concurrency != nil {
		p.Add(invalid.Setting("concurrency", *s.Concurrency, conflictWith("users", reason)))
	}
	if s.MaxInFlight != nil {
		p.Add(invalid.Setting("max_in_flight", *s.MaxInFlight, conflictWith("users", reason)))
	}
	if s.SnapshotSeed != nil {
		p.Add(invalid.Setting("snapshot_seed", *s.SnapshotSeed, conflictWithStartOfUsers()))
	}
	if s.Rate != nil {
		p.Add(invalid.Setting("rate", *s.Rate, conflictWith("users", reason)))
	} else if process := s.DrawnArrivals(); process != nil {
		conflict := usererr.Conflict(s.drawnArrivalsKey(), usererr.Sibling("users")).Because("both set when requests arrive").
			Remedy("Remove one of them.")
		p.Add(invalid.Setting("process", process.Process, conflict))
	}
}

func conflictWithStartOfUsers() *usererr.Error {
	users := usererr.Sibling("users")
	return usererr.Conflict(usererr.This, users).Because("each user already starts at a moment of their own").
		Remedy("Remove %s, or replace %s with %s.", usererr.This, users, usererr.Sibling("concurrency"))
}

// Steady prepares a run of [Settings].Users, and does nothing for other loads. It returns the tasks that the users
// repeat, and fills in the duration in s and the warm-up and the window in w, where they are not set. s and w must be
// valid. seed is that of [Seed].
func Steady(t trace.Trace, s *Settings, w *metrics.Window, seed uint64) (trace.Trace, error) {
	if s.Users == nil {
		return t, nil
	}
	s.ImplyMode()
	if err := cmp.Or(Check(t, *s), CheckCopies(t.Report(), *s, Limits{})); err != nil {
		return nil, err
	}
	t, err := transform.Variant(t, "sessions", transform.JoinSessions)
	if err != nil {
		return nil, err
	}
	if err := checkRepeatable(t, *s.Users); err != nil {
		return nil, err
	}
	all, err := s.timelinesOf(t, seed)
	if err != nil {
		return nil, err
	}
	profile := *cmp.Or(s.Profile, &Profile{})
	s.Profile = &profile
	return t, s.schedule(all, w)
}

// timelinesOf returns the timelines of the tasks that the users repeat.
func (s Settings) timelinesOf(t trace.Trace, seed uint64) (*cappedTimelines, error) {
	paced, err := Paced(t, s, seed)
	if err != nil {
		return nil, err
	}
	all, err := newCappedTimelines(paced, capMs(s.idleCaps().TaskS))
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	return all, nil
}

// checkRepeatable refuses a log of unrelated calls (Independent), which does not show what one user does. Reprise's own
// recordings pass, because a single call in them is all that its user did.
func checkRepeatable(t trace.Trace, users int) error {
	r := t.Report()
	timedLog := r.LastMs > r.FirstMs && t.Header().Source.Format != "record"
	if !r.Independent || !timedLog {
		return nil
	}

	noSessions := usererr.New("%s needs a trace with sessions or tasks, but this one has single requests, "+
		"which do not show what one user does", usererr.This).
		Advise("arrival.scale", "Replace it with --scale 2 for twice the trace's users, "+
			"or with --concurrency %d for that many requests at a time.", users)
	return invalid.Setting("arrival.users", users, noSessions)
}

// schedule fills in the warm-up, the window and the duration of s.Profile.
func (s *Settings) schedule(all *cappedTimelines, w *metrics.Window) error {
	durationS := s.Profile.DurationS
	if w.WarmUp == nil {
		w.WarmUp = &metrics.WarmUp{Seconds: new(s.warmUpS(all, w.Seconds))}
	}
	warmUpS := w.WarmUp.Seconds
	switch {
	case warmUpS == nil && durationS == nil:
		duration := usererr.Key("arrival.profile.duration_s")
		endless := usererr.New("%s counts the warm-up in tasks, so a run with %s needs %s to know when it ends",
			usererr.This, usererr.Key("arrival.users"), duration).
			Remedy("Add it, such as %s, or give the warm-up as a time.", duration.To(1800))
		return invalid.Setting("metrics.warm_up.tasks", *w.WarmUp.Tasks, endless)
	case warmUpS == nil: // a warm-up in tasks, within a set duration, leaves nothing to derive
	case durationS == nil:
		callsS := math.Ceil(windowCalls * all.callEveryMs() / 1000 / float64(s.slots()))
		w.Seconds = cmp.Or(w.Seconds, new(min(max(shortestWindowS, callsS), longestWindowS)))
		s.Profile.DurationS = new(*warmUpS + *w.Seconds)
	case *warmUpS >= *durationS:
		tooShort := usererr.Invalid(usererr.This, usererr.Words("%v s", *durationS), fmt.Sprintf("longer than the warm-up of %v s", *warmUpS)).
			Remedy("Raise it, or shorten %s.", usererr.Key("metrics.warm_up.seconds"))
		return invalid.Setting("arrival.profile.duration_s", *durationS, tooShort)
	default:
		w.Seconds = cmp.Or(w.Seconds, new(*durationS-*warmUpS))
	}
	return nil
}

// warmUpS returns the default warm-up of a population. It lasts as long as the idle cap, the limit on a pause, so that
// every user has sent a call by its end. A cap above the default counts only as far as the trace has such long pauses.
// If the run's duration is set, the warm-up shrinks to leave room for the window.
func (s *Settings) warmUpS(all *cappedTimelines, windowS *float64) float64 {
	seconds := min(*s.idleCaps().TaskS, max(defaultTaskIdleS, math.Ceil(all.pauseMs/1000)))
	switch durationS := s.Profile.DurationS; {
	case durationS == nil:
		return seconds
	case windowS == nil:
		return min(seconds, *durationS*warmUpShare)
	default:
		return min(seconds, max(0, *durationS-*windowS))
	}
}

// settlingMs returns the warm-up that users need to fill queues and caches: the longest pause or the time for a few
// calls, whichever is longer, but no more than the idle cap or its default.
func (c *cappedTimelines) settlingMs(caps *IdleCaps) float64 {
	const settlingCalls = 3 // calls per user
	return min(capMs(caps.TaskS), defaultTaskIdleS*1000, max(c.pauseMs, settlingCalls*c.callEveryMs()))
}

// Settling returns the warm-up below which a run of [Settings].Users is not steady, and the duration
// that allows it, in seconds. t and s are those that [Steady] has prepared.
func Settling(t trace.Trace, s Settings, seed uint64) (warmUpS, durationS float64, err error) {
	all, err := s.timelinesOf(t, seed)
	if err != nil {
		return 0, 0, err
	}
	warmUpS = seconds(all.settlingMs(s.idleCaps()))
	return warmUpS, math.Ceil(warmUpS / warmUpShare), nil
}

// judgeUsers completes the load of a population, and returns the findings that say why the run was not steady, if any.
func (m *meter) judgeUsers(l *metrics.Load, s *metrics.Summary) (found metrics.Findings) {
	d := m.driver
	p := d.profile
	all := d.profile.users.timelines
	if ms := s.Tasks.TaskTimeMs(); ms > 0 {
		l.TaskS = new(seconds(ms))
	}
	if all.pauseMs == 0 && all.calls > 0 {
		s.Findings.Add("no_pauses", "The trace has no think times, so each user sends the next request as soon as one ends, %s.",
			advice.On("", "as with --concurrency: to simulate people, use a trace with think times"))
	}
	s.Findings.Join(m.judgeLockStep(s)...)
	if d.primingSlots > 0 || l.WindowS == nil || *l.WindowS == 0 {
		l.Level = 0
	}
	neededMs := all.settlingMs(d.caps)
	endedEarly := d.nowMs < p.CutOffMs-p.OvertimeMs // something stopped the run before its planned duration
	switch {
	case l.Level == 0, endedEarly && *l.WindowS*1000 < neededMs/warmUpShare:
		found.Add("load_not_reached", "The run ended before the %s had been measured in their steady state: %s.",
			human.Plural(p.Users, "user"), m.advise(m.fillAdvice(p.Users)))
	case *l.WarmUpS < seconds(neededMs):
		found.Add("not_steady", "The warm-up of %s is shorter than the %s that this traffic needs to fill queues and caches, so an overloaded fleet may seem to meet the SLO: %s.",
			human.Duration(*l.WarmUpS*1000), human.Duration(neededMs),
			advice.On("metrics.warm_up.seconds", "allow that warm-up, as a --duration of %s does", human.Duration(neededMs/warmUpShare)))
	default:
		return all.correctForMix(l, s.Tasks)
	}
	return found
}
