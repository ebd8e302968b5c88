package metrics

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics/schedule"
)

// TaskSummary is the key `tasks` of summary.json; docs/outputs.md has the formulas. Released, Completed, Failed and
// Unfinished cover the whole run. The latencies of calls follow [Measurement.Covers]. The other fields cover the tasks and
// calls that ended inside the window.
type TaskSummary struct {
	Released, Completed, Failed, Unfinished int64

	Windowed       bool    // the window is not simply the whole run
	StartMs, EndMs float64 // bounds of the window
	Measured       int64   // completed tasks
	Calls          int64   // completed calls
	OutputTokens   int64

	PerHour, PerUser, PerGPU float64 // tasks per hour
	OutputRate               float64 // tokens/s
	Interactivity            float64 // tokens/s: 1 / p90 of PerToken

	Makespan, InModel, InTools, Waiting Distribution // ms, of tasks
	TTFT, TPOT, E2E                     Distribution // ms, of calls
	PerToken                            Distribution // E2E / output tokens, ms
	Moved                               Distribution // shift of a call's start within its task from the recording, ms

	Targets *TaskTargets // nil without bounds for tasks

	Reuse    []TurnReuse
	Profile  *Profile // nil unless the run had a fixed duration
	Warnings []string // the texts of the findings that [Summary.SetTasks] adds

	span       completedSpan
	gpus       float64 // their mean number; 0 if unknown
	findings   Findings
	endedTasks int64 // tasks of a population that ended inside the window, also failed and resumed ones
	// sloTaskCalls counts the calls of the tasks in Targets,
	// and missedTaskCalls the calls of those tasks that missed the SLO.
	sloTaskCalls, missedTaskCalls int

	timing          schedule.Timing
	numFallingCalls int64 // measured calls that ended after the last arrival
}

// TurnReuse is the cache reuse of the calls in a range of session turns.
type TurnReuse struct {
	Turns        string  `json:"turns"` // "3", "10-19" or "50+"
	Calls        int64   `json:"calls"`
	InputTokens  int64   `json:"input_tokens"`
	CachedTokens int64   `json:"cached_tokens"`
	Ratio        float64 `json:"reused_ratio"`
}

// firstTurns holds the first turn of each TurnReuse range.
var firstTurns = []int32{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 50}

func newTurnGroups() []TurnReuse {
	groups := make([]TurnReuse, len(firstTurns))
	for i, first := range firstTurns {
		groups[i].Turns = fmt.Sprint(first)
		if i+1 == len(firstTurns) {
			groups[i].Turns += "+"
		} else if last := firstTurns[i+1] - 1; last > first {
			groups[i].Turns += fmt.Sprint("-", last)
		}
	}
	return groups
}

func (s *TaskSummary) countCall(c *callResult) {
	s.span.add(c)
	s.Calls++
	s.OutputTokens += int64(c.outputTokens)
	if c.cachedTokens < 0 {
		return
	}

	next, _ := slices.BinarySearch(firstTurns, c.turn+1)
	g := &s.Reuse[max(0, next-1)]
	g.Calls++
	g.InputTokens += int64(c.inputTokens)
	g.CachedTokens += int64(c.cachedTokens)
}

func (s *TaskSummary) countTask(t *Task) {
	s.Released++
	if t.Measured && s.Users() > 0 {
		s.endedTasks++
	}

	switch t.Status {
	case Completed:
		s.Completed++
		if t.Measured {
			s.Measured++
		}
	case Failed:
		s.Failed++
	default:
		s.Unfinished++
	}
}

// Users returns the size of a steady population, or 0.
func (s *TaskSummary) Users() int {
	if s.Profile == nil {
		return 0
	}
	return s.Profile.Users
}

// TaskTimeMs returns the mean task time in a steady population of users, by Little's law: the users divided by the rate
// at which tasks end. It is NaN for other loads, if no task ended, and in a summary read from JSON.
func (s *TaskSummary) TaskTimeMs() float64 {
	return Ratio(float64(s.Users())*(s.EndMs-s.StartMs), float64(s.endedTasks))
}

// adjustForPopulation corrects for the bias of sampling only the tasks that both began and ended in the run. It derives
// PerUser from the task rate instead. Without an SLO for tasks, it also clears the task distributions if their mean is
// well below TaskTimeMs, since they would mislead.
func (s *TaskSummary) adjustForPopulation() {
	const tolerance = 1.25
	s.PerUser = s.PerHour / float64(s.Users())
	if s.Targets == nil && s.TaskTimeMs() > tolerance*s.Makespan.Mean {
		for _, d := range []*Distribution{&s.Makespan, &s.InModel, &s.InTools, &s.Waiting} {
			*d = emptyDistribution()
		}
	}
}

// minSampleTasks is the number of completed tasks below which a window is too small a sample.
const minSampleTasks = MinSampleTasks

// finish derives rates and findings. wantedMs is the configured length of the window, and derived
// is [Tasks].DerivedWindow.
func (s *TaskSummary) finish(gpus, wantedMs float64, derived bool) {
	const msPerHour = 3.6e6
	windowMs := s.EndMs - s.StartMs
	s.PerHour = Ratio(float64(s.Measured)*msPerHour, windowMs)
	s.gpus = gpus
	s.PerGPU = Ratio(s.PerHour, gpus)
	s.PerUser = Ratio(msPerHour, s.Makespan.Mean)
	if s.Users() > 0 {
		s.adjustForPopulation()
	}

	s.OutputRate = Ratio(float64(s.OutputTokens)*1000, windowMs)
	s.Interactivity = Ratio(1000, s.PerToken.P90)
	s.Reuse = slices.DeleteFunc(slices.Clone(s.Reuse), func(g TurnReuse) bool { return g.InputTokens == 0 })
	for i, g := range s.Reuse {
		s.Reuse[i].Ratio = float64(g.CachedTokens) / float64(g.InputTokens)
	}

	s.findings, s.Warnings = s.windowFindings(wantedMs, derived), []string{}
	for _, f := range s.findings {
		s.Warnings = append(s.Warnings, f.Text)
	}
}

// windowFindings returns the findings about the SLO for tasks, the window and the drain.
// Its arguments are those of finish.
func (s *TaskSummary) windowFindings(wantedMs float64, derived bool) (findings Findings) {
	const nearlyAll = 0.99 // fraction of the window, since the last arrival comes a little before its end
	s.Targets.addFindings(&findings)
	findings.Join(s.longTaskFindings()...)

	windowMs := s.EndMs - s.StartMs
	isShort := !math.IsInf(wantedMs, 1) && windowMs < nearlyAll*wantedMs
	switch {
	case s.Windowed && windowMs == 0:
		findings.Add("empty_window",
			"The run ended during the warm-up, after %s, so nothing was measured. Shorten the warm-up or %s.",
			human.Duration(s.EndMs), s.longerRunRemedy())
		return findings
	case isShort && derived:
		remedy := s.timing.Remedy()
		if s.timing.EndedBy != "" && !s.timing.NeedsNoLimit() {
			remedy = s.longerRunRemedy() + ", or leave it out"
		}
		findings.AddAtMost(s.weightOfFallingLoad(), "short_window",
			"The measurement lasted only %s, so the figures include the ramp-down at the end%s.",
			human.Duration(windowMs), advice.On("", "for steady-state figures, %s", remedy).Tail())
	case isShort:
		remedy := advice.On("metrics.window_s", "shorten the window or %s", s.longerRunRemedy())
		if s.timing.NeedsNoLimit() {
			remedy = advice.On("limits.requests", schedule.LeaveOutLimit)
		}
		findings.AddAtMost(s.weightOfFallingLoad(), "short_window",
			"The run ended %s into a window of %s, so the figures include the ramp-down at the end%s.",
			human.Duration(windowMs), human.Duration(wantedMs), remedy.Tail())
	}

	if p := s.Profile; p != nil && p.Unsettled != nil && *p.Unsettled > 0 {
		findings.Add("drain_timeout",
			"The drain timed out with %s still in the service, which can slow a later run. Allow a longer drain.",
			human.Counted(*p.Unsettled, "request"))
	}
	if s.IsSmallSample() {
		findings.Add("few_tasks",
			"The measurement window holds %s, fewer than %d, so its figures are a small sample. Measure for longer.",
			human.Counted(s.Measured, "completed "+human.Task(s.Calls == s.Measured)), minSampleTasks)
	}
	return findings
}

// IsSmallSample reports whether the window holds so few completed tasks that the run gets the finding few_tasks.
func (s *TaskSummary) IsSmallSample() bool { return s.Windowed && s.Measured < minSampleTasks }

func (s *TaskSummary) longerRunRemedy() string {
	switch {
	case s.timing.EndedBy == "":
		return "use a longer trace"
	case s.timing.NeedsNoLimit():
		return schedule.LeaveOutLimit
	}
	return "raise " + string(s.timing.EndedBy)
}

// weightOfFallingLoad returns Note if under 5 % of the measured calls ran while the load fell. For example, calls of 3 s
// at 2 a second leave 6 running after the last arrival, which matters among 100 calls, but not among 1,000.
func (s *TaskSummary) weightOfFallingLoad() Weight {
	const minPercent = 5
	if 100*s.numFallingCalls < minPercent*s.Calls {
		return Note
	}
	return Caution
}

func (s *TaskSummary) distributions() [numSummaryMetrics]namedDistribution {
	return [...]namedDistribution{
		callTTFT:     {"ttft", "_ms", &s.TTFT},
		callTPOT:     {"tpot", "_ms", &s.TPOT},
		callE2E:      {"e2e_latency", "_ms", &s.E2E},
		callPerToken: {"e2e_per_token", "_ms", &s.PerToken},
		callMoved:    {"moved", "_ms", &s.Moved},
		taskMakespan: {"makespan", "_ms", &s.Makespan},
		taskInModel:  {"in_model", "_ms", &s.InModel},
		taskInTools:  {"in_tools", "_ms", &s.InTools},
		taskWaiting:  {"waiting", "_ms", &s.Waiting},
	}
}

// MarshalJSON implements [json.Marshaler].
func (s *TaskSummary) MarshalJSON() ([]byte, error) { return marshalFields(s.fields()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *TaskSummary) UnmarshalJSON(b []byte) error { return unmarshalFields(b, s.fields()) }

func (s *TaskSummary) fields() []jsonField {
	fields := []jsonField{
		{"released", &s.Released}, {"completed", &s.Completed}, {"failed", &s.Failed}, {"unfinished", &s.Unfinished},
		{"windowed", &s.Windowed}, {"window_start_ms", &s.StartMs}, {"window_end_ms", &s.EndMs},
		{"measured_tasks", &s.Measured}, {"measured_calls", &s.Calls}, {"output_tokens", &s.OutputTokens},
		{"tasks_per_hour", &s.PerHour}, {"tasks_per_hour_per_user", &s.PerUser}, {"tasks_per_hour_per_gpu", &s.PerGPU},
		{"output_throughput_tok_s", &s.OutputRate}, {"e2e_interactivity_tok_s", &s.Interactivity},
	}
	for _, d := range s.distributions() {
		fields = append(fields, d.fields(d.key, d.unit)...)
	}
	return append(fields,
		jsonField{"targets", omitIfZero{&s.Targets}},
		jsonField{"reuse_by_turn", &s.Reuse},
		jsonField{"profile", omitIfZero{&s.Profile}},
		jsonField{"warnings", &s.Warnings},
	)
}
