package metrics

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/screen"
)

// ClassSummary holds the metrics of the requests of one class.
type ClassSummary struct {
	Name                string // "" for the requests without a class
	Requests, Completed int64  // offered in the whole run
	Measured            Measurement
	SLA                 *SLA    // the bounds that apply to it; nil if the run has none
	GoodRate            float64 // requests within them per second of the measurement; NaN without an SLA
	TTFT, TPOT, E2E     Distribution
}

// ClassName formats the name of a class for people.
func ClassName(name string) string { return cmp.Or(human.Printable(name), "(no class)") }

// MarshalJSON implements [json.Marshaler].
func (c *ClassSummary) MarshalJSON() ([]byte, error) { return writeFields(c.fields()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (c *ClassSummary) UnmarshalJSON(b []byte) error { return readFields(b, c.fields()) }

func (c *ClassSummary) fields() []field {
	return slices.Concat([]field{
		{"name", &c.Name}, {"requests", &c.Requests}, {"completed", &c.Completed}, {"measured", &c.Measured},
		{"sla", ifSet{&c.SLA}}, {"attainment", new(c.Measured.Attainment())}, {"goodput_request_throughput_rps", &c.GoodRate},
	}, c.TTFT.fields("ttft", "_ms"), c.TPOT.fields("tpot", "_ms"), c.E2E.fields("e2e_latency", "_ms"))
}

// class accumulates the requests of one class.
type class struct {
	measuring
	samples            *group
	offered, completed int64
}

func (t *Tally) startClasses() {
	if t.setup.Classes == nil {
		return
	}
	t.classes = map[string]*class{}
	for _, name := range append(slices.Collect(maps.Keys(t.setup.Classes)), "") {
		t.classes[name] = &class{measuring: measuring{window: t.measured.window}, samples: newGroup(t.spill)}
	}
}

// classOf returns the class of a row, or nil in a run without classes.
func (t *Tally) classOf(r *Row) *class {
	if t.classes == nil {
		return nil
	}
	return cmp.Or(t.classes[r.Class], t.classes[""])
}

func (c *class) count(r *Row) {
	c.offered++
	if r.Status == Completed {
		c.completed++
	}
}

// perClass describes the classes of a summary that has its measurement.
//
// A call that was never released has no row, so a class is charged with as many of them as it can
// have had. That is exact unless the run also leaves calls out on purpose or repeats the trace.
func (t *Tally) perClass(s *Summary) error {
	inTrace := int64(0)
	for _, calls := range t.setup.Classes {
		inTrace += int64(calls)
	}
	for _, name := range slices.Sorted(maps.Keys(t.classes)) {
		c, calls := t.classes[name], int64(t.setup.Classes[name])
		if name == "" && calls+c.offered == 0 {
			continue
		}
		c.unsent = t.measured.unsent
		if inTrace == s.Accounting.InTrace {
			c.unsent = min(c.unsent, max(0, calls-c.offered))
		}
		l, err := t.describe([]*group{c.samples}, c.samples.sums, gapMoments{})
		if err != nil {
			return err
		}
		one := ClassSummary{Name: name, Requests: c.offered, Completed: c.completed, Measured: c.settle(&t.measured, t.setup.SLA),
			GoodRate: math.NaN(), TTFT: l.TTFT, TPOT: l.TPOT, E2E: l.E2E}
		if t.setup.SLA != nil {
			one.SLA, one.GoodRate = new(t.setup.SLA.For(name)), ratio(float64(c.good), (c.EndMs-c.StartMs)/1000)
		}
		s.PerClass = append(s.PerClass, one)
	}
	for _, own := range t.setup.SLA.OwnTargets() {
		if c := t.classes[own.Name]; c != nil && c.Calls == 0 {
			s.Findings.Join(NoEffect(fmt.Sprintf("The SLO of the class %q", own.Name), "no measured request has that class"))
		}
	}
	return nil
}

// lowestClass returns the class with the lowest attainment, or nil unless several were measured.
func (s *Summary) lowestClass() *ClassSummary {
	classes := slices.DeleteFunc(slices.Clone(s.PerClass), func(c ClassSummary) bool { return c.Measured.Calls == 0 })
	if len(classes) < 2 {
		return nil
	}
	byAttainment := func(a, b ClassSummary) int { return cmp.Compare(a.Measured.Attainment(), b.Measured.Attainment()) }
	return new(slices.MinFunc(classes, byAttainment))
}

// judgesClasses reports whether each class must reach the target by itself.
func (s *Summary) judgesClasses() bool { return s.Goodput != nil && s.Goodput.SLA.OwnTargets() != nil }

// classTable renders a row for each class.
func classTable(s *Summary, width int) []string {
	if len(s.PerClass) == 0 {
		return nil
	}
	header := []string{"class (ms)", "requests", "lost", "TTFT p50", "p99", "TPOT p99", "E2E p99"}
	if s.Goodput != nil {
		header = append(header, "met %")
	}
	t := screen.NewTable(header...)
	for i := range s.PerClass {
		c, met := &s.PerClass[i], "–"
		if c.Measured.Calls > 0 {
			met = fmt.Sprint(human.Attained(c.Measured.Attainment()))
		}
		row := []any{
			ClassName(c.Name), c.Measured.Calls, c.Measured.Lost,
			figure(c.TTFT.Median), figure(c.TTFT.P99), figure(c.TPOT.P99), figure(c.E2E.P99), met,
		}
		t.Add(row[:len(header)]...)
	}
	return t.Lines(width)
}
