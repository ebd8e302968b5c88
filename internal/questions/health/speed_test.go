package health

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/questions/diagnose"
	"github.com/reprise-sim/reprise/internal/questions/fitting"
	"github.com/reprise-sim/reprise/internal/results/misses"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/metrics"
)

func expectationAt(position fitting.Position, measured, expected float64) *fitting.Expectation {
	return &fitting.Expectation{Measured: measured, Expected: expected, Low: 0.7 * expected, High: 1.2 * expected, Position: position}
}

// normalSpeed returns a run of 100 requests that has the expected TTFT of 1 s, TPOT of 10 ms and 500 tokens a second.
func normalSpeed(name string) *fitting.Speed {
	l := &measurement.Load{
		Medians: measurement.Times{TPOTMs: 10},
		Figures: measurement.Figures{Completed: 100, InputTokens: 64, OutputTokens: 11, OutputRate: 500},
	}
	return &fitting.Speed{
		Name:       name,
		Load:       l,
		Normal:     true,
		TTFT:       expectationAt(fitting.Within, 1000, 1000),
		TPOT:       expectationAt(fitting.Within, 10, 10),
		Throughput: expectationAt(fitting.Within, 500, 500),
	}
}

// abnormalSpeed returns a run that is not normal.
func abnormalSpeed(change func(*fitting.Speed)) *fitting.Speed {
	s := normalSpeed("b")
	s.Normal = false
	change(s)
	return s
}

func checkOf(loads ...*fitting.Speed) *fitting.Check {
	return &fitting.Check{Loads: loads, Server: "a GPU", Normal: !slices.ContainsFunc(loads, func(s *fitting.Speed) bool { return !s.Normal })}
}

func slowPasses(s *fitting.Speed) { s.TPOT = expectationAt(fitting.Above, 15, 10) }
func markQueued(s *fitting.Speed) { s.Queued, s.TTFT = true, expectationAt(fitting.Above, 8000, 1000) }
func markStalled(s *fitting.Speed) {
	s.Stalled, s.Throughput = true, expectationAt(fitting.Below, 50, 500)
}

func TestAVerdictNamesTheFigureThatDecidesIt(t *testing.T) {
	const within, above = "the measured TPOT is within the range expected of real servers", "the measured TPOT is above the range expected of real servers"
	const lasted = " times as long as its requests explain: a few of them stalled or were very long, or the client paused."
	// 500 tokens a second at 10 ms a token take 5 requests at a time.
	const decoded = ". On average, 5.0 requests were decoded at a time."
	swamped := normalSpeed("c")
	swamped.Overload = &measurement.Overload{Sent: 9, Served: 4}

	for want, loads := range map[string][]*fitting.Speed{
		"Normal: " + within + ".":                                                                             {normalSpeed("a")},
		"Normal: " + within + " in all 2 runs.":                                                               {normalSpeed("a"), normalSpeed("b")},
		"Slow: " + above + " in b. It is 1.50 times the prediction.":                                          {abnormalSpeed(slowPasses), normalSpeed("a")},
		"Slow: " + within + ", but the run lasted 10" + lasted:                                                {abnormalSpeed(markStalled)},
		"Fast: " + within + ", but the TTFT is 0.10 times the prediction.":                                    {abnormalSpeed(func(s *fitting.Speed) { s.TTFT.Measured = 100 })},
		"Fast: " + within + ", but the throughput is 2.00 times the prediction.":                              {abnormalSpeed(func(s *fitting.Speed) { s.Throughput.Measured = 1000 })},
		"Slow: " + within + ", but requests wait 8 times as long as expected for their first token" + decoded: {abnormalSpeed(markQueued)},
		"Slow: " + above + ". It is 1.50 times the prediction" + decoded: {abnormalSpeed(func(s *fitting.Speed) {
			markQueued(s)
			slowPasses(s)
		})},
		"Slow: " + above + ". It is 1.50 times the prediction. The run lasted 10" + lasted: {abnormalSpeed(func(s *fitting.Speed) {
			markStalled(s)
			slowPasses(s)
		})},
		"Overloaded: 9 requests a second were sent, and it serves 4. The server is as fast as it should be: " + within + ".": {swamped},
	} {
		expect.Same(t, "verdict", speedVerdict(checkOf(loads...)), want)
	}

	expect.Says(t, "two runs", speedVerdict(checkOf(swamped, abnormalSpeed(slowPasses))), "Overloaded in c: *is also slow")
}

func TestASimulationIsUnlikeTheMeasurementBeyond30PercentAnd100Ms(t *testing.T) {
	for _, c := range []struct {
		measuredMs, simulatedMs float64
		unlike                  bool
	}{
		{1000, 1300, false},
		{1000, 1310, true},
		{1310, 1000, true},
		{100, 200, false},
		{100, 201, true},
	} {
		s := normalSpeed("a")
		s.TTFT.Measured = c.measuredMs
		x := &Speed{Check: checkOf(s), likeness: &fitting.Likeness{}, simulatedSummary: &metrics.Summary{}}
		x.simulatedSummary.Latencies.TTFT.Median = c.simulatedMs

		expect.Same(t, c, strings.Contains(x.likenessText(), "but its TTFT is"), c.unlike)
	}
}

// printedText returns a text in one line.
func printedText(t *testing.T, write func(io.Writer) error) string {
	var text strings.Builder
	expect.NoError(t, write(&text))
	return strings.Join(strings.Fields(text.String()), " ")
}

func TestAnAnswerEndsWithWhatCouldBeTried(t *testing.T) {
	const table = "100 requests, 64 tokens in and 11 out measured expected real servers median TTFT "
	fits := checkOf(abnormalSpeed(markQueued))
	fits.Alternatives = []fitting.Alternative{{Name: "TP1", Speed: normalSpeed("a")}}

	for i, c := range []struct {
		speed      Speed
		has, lacks string
	}{
		{Speed{Check: checkOf(abnormalSpeed(markStalled))}, table + "*Expected of a GPU. The requests were generated*Look at its slowest requests", "as you stated"},
		{Speed{Check: checkOf(abnormalSpeed(markQueued))}, "No similar configuration matches*No simulation reproduces the wait", "The rest is about"},
		{Speed{Check: fits}, "These settings match the measurement:*TP1 1.00 s 10.0 ms 500", "No similar"},
		{Speed{Check: checkOf(normalSpeed("a"), normalSpeed("b")), likeness: &fitting.Likeness{}, Limits: &diagnose.Limits{Text: "The load limits it."}}, "The rest is about b. This setup*The load limits it.", "as you stated"},
		{Speed{Check: checkOf(normalSpeed("a")), likeness: &fitting.Likeness{}, Diagnosis: &diagnose.Diagnosis{Explanation: &misses.Explanation{Text: "None missed."}}}, "There, none missed.", "follows from the E2E"},
	} {
		c.speed.simulatedSummary = &metrics.Summary{}
		text := printedText(t, c.speed.WriteText)
		expect.Says(t, i, text, c.has)
		expect.Same(t, i, strings.Contains(text, c.lacks) || strings.Contains(text, "with images"), false)
	}
}

func writeTempFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return path
}

// A token of this model takes about 6.5 ms.
const benchmarkSummary = `{"completed": 4, "max_concurrency": 1, "total_input_tokens": 256, "total_output_tokens": 40, "median_ttft_ms": 20, "median_tpot_ms": 6.5}`

func TestAnSLOGivesADiagnosisInPlaceOfTheLimits(t *testing.T) {
	slow.Skip(t)
	base, err := config.LoadBase(config.Sources{Traceless: true, Set: []string{"latency.gpu=h100", "latency.model_name=llama-3.1-8b"}})
	expect.NoError(t, err)

	for _, slo := range []*metrics.SLA{nil, {ITLMs: new(50.0)}} {
		x, err := OfSpeed(t.Context(), base, []string{writeTempFile(t, "result.json", benchmarkSummary)}, measurement.Pace{}, diagnose.Options{Target: slo})

		expect.NoError(t, err)
		expect.Says(t, "verdict", x.Text, "Normal: ")
		expect.Same(t, slo, []bool{x.Limits == nil, x.Diagnosis != nil, x.SLO != nil, x.simulatedSummary != nil}, []bool{slo != nil, slo != nil, slo != nil, true})
	}

	_, err = OfSpeed(t.Context(), base, []string{"absent.json"}, measurement.Pace{}, diagnose.Options{})
	expect.Says(t, "no file", err, "absent.json")
}
