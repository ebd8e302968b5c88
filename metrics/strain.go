package metrics

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// Strain says how a fleet bore its load. The finding overload puts it into words.
type Strain uint8

// The strains, from the lightest to the heaviest.
const (
	KeptUp     Strain = iota
	Batched           // the work was there from the start, and waited by design
	Peaked            // a long queue built up in some period, but is not shown to keep growing
	FellBehind        // the queue grows or stands; the same as [Summary.Overloaded]
)

// Strain returns the heaviest strain of any part of the fleet.
func (s *Summary) Strain() Strain {
	if s.Saturation.holds() || s.failsByQueue() {
		return FellBehind
	}
	strain := KeptUp
	switch {
	case s.Queue != nil, len(s.olderPeriods) > 0 && s.Load.IsJob():
		strain = Batched
	case len(s.olderPeriods) > 0:
		strain = Peaked
	}
	for i := range s.PerBucket {
		switch b := &s.PerBucket[i]; {
		case b.WorstPeriod == nil:
		case b.WorstPeriod.isBatchOf(b.Requests):
			strain = max(strain, Batched)
		default:
			return Peaked
		}
	}
	return strain
}

// Overloaded reports whether the fleet cannot keep up: its queue grows or stands, or its rate is not sustainable.
func (s *Summary) Overloaded() bool { return s.Strain() == FellBehind }

func (s *Saturation) holds() bool { return optional.Or(s.State, false) }

// failsByQueue reports whether a standing queue counts. A job without an SLO is judged by its end alone.
func (s *Summary) failsByQueue() bool {
	hasSLO := s.Goodput != nil || s.restated
	return s.Queue != nil && (hasSLO || !s.Load.IsJob())
}

// SetSaturated records that the fleet cannot sustain its load, on evidence that the rows of the run lack. reason is a
// clause that can follow "because", and growth is as in [Saturation].
func (s *Summary) SetSaturated(reason string, growth float64) {
	s.Saturation = Saturation{State: new(true), Reason: reason, Growth: growth}
	s.olderPeriods = nil
	s.describeStrain()
}

func isOverload(f Finding) bool { return f.Code == "overload" }

// describeStrain is the only writer of the finding overload. Whatever changes a fact of [Summary.Strain] calls it
// last. The finding keeps its place among the others.
func (s *Summary) describeStrain() {
	found := s.describeBuckets()
	if s.failsByQueue() {
		found.Add("overload", "%s", s.describeQueue())
	}
	if s.allowsItsPeaks() {
		for i, f := range found {
			found[i] = f.AtMost(Note)
		}
	}
	at := slices.IndexFunc(s.Findings, isOverload)
	if at < 0 {
		at = len(s.Findings)
	}
	s.Findings = slices.Concat(s.Findings[:at], found, slices.DeleteFunc(slices.Clone(s.Findings[at:]), isOverload))
}

// allowsItsPeaks reports whether the run keeps up and reaches its target, and no quarter of an hour is far worse.
func (s *Summary) allowsItsPeaks() bool {
	reached := s.Goodput != nil && s.LowestAttainment() >= s.Goodput.SLA.Share()-shareRounding
	return reached && !s.Overloaded() && !s.Findings.Has("peak_missed")
}

// describeBuckets describes the worst period or the growing queue of each bucket.
func (s *Summary) describeBuckets() (found Findings) {
	if len(s.olderPeriods) > 0 {
		return slices.Clone(s.olderPeriods)
	}
	showsGrowth := slices.ContainsFunc(s.PerBucket, func(b BucketSummary) bool { return b.Saturation.holds() })
	if s.Saturation.holds() && !showsGrowth { // by SetSaturated, which says more than any period
		found.Add("overload", "A longer run would be slower, because %s: add instances or lower the load.", s.Saturation.Reason)
		return found
	}
	for i := range s.PerBucket {
		b := &s.PerBucket[i]
		where := s.within(b.Name, "")
		remedy := "add instances or lower the load"
		if b.lopsided {
			remedy = "try another router before you add instances, because this one left some underused"
		}
		switch p := b.WorstPeriod; {
		case p != nil && p.isBatchOf(b.Requests):
			found.Add("overload", "%d requests%s arrived at once and waited up to %s for their turn: judge a batch job by the time at which it ends.",
				p.Requests, where, human.Duration(p.LongestWaitMs))
		case p != nil:
			found.Add("overload", "The load%s exceeded the capacity %s, when %d requests arrived and waited up to %s: %s.",
				where, p.when(), p.Requests, human.Duration(p.LongestWaitMs), remedy)
		case b.Saturation.holds():
			found.Add("overload", "The load%s exceeds the capacity, and a longer run would be slower still (%s): %s.", where, b.Saturation.Reason, remedy)
		}
	}
	return found
}

func (s *Summary) describeQueue() string {
	if !s.queuesForSlots {
		return s.Queue.String()
	}
	return fmt.Sprintf("The load is too high, because arrivals wait %s on average at the concurrency limit of %d and are served for only %s: add instances, raise the limit or lower the rate.",
		human.Duration(s.Queue.WaitMs), *s.Load.Concurrency, human.Duration(s.Queue.ServiceMs))
}

// interpretOlderStrain completes a summary of version 0.9.0 or older, which tells of its periods only in findings. The
// finding on a standing queue came last, and only under an SLO or with a wait for slots.
func (s *Summary) interpretOlderStrain() {
	s.olderPeriods = lists.Filter(s.Findings, isOverload)
	waitsForSlots := s.Load != nil && s.Load.SlotWaitMs > 0
	toldOfQueue := s.Queue != nil && (s.Goodput != nil || waitsForSlots)
	if n := len(s.olderPeriods); n > 0 && toldOfQueue {
		s.olderPeriods = s.olderPeriods[:n-1]
		return
	}
	s.describeStrain()
}
