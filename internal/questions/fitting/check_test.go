package fitting

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	want "github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/rundir"
)

func mustCheckSpeed(t *testing.T, set []string, paths ...string) *Check {
	t.Helper()
	c, err := CheckSpeed(t.Context(), serversOf(t, set...).baseConfig, paths, measurement.Pace{})
	want.NoError(t, err)
	return c
}

func settingsOf(all []Alternative) (text string) {
	for _, a := range all {
		text += a.Setting + " "
	}
	return text
}

func TestServersAsDescribedAreNormal(t *testing.T) {
	c := mustCheckSpeed(t, nil, shortLog(t, 1, 1000, smallServer()))

	s := c.Focus()
	want.Same(t, "verdict", fmt.Sprint(c.Normal, len(c.Alternatives), s.E2E), "true 0 <nil>")
	want.Says(t, "findings", textOf(c.Findings), "")

	passes, _ := run.RangeOf(c.servers.plan, calibration.TPOT, 1001, false)
	first, _ := run.RangeOf(c.servers.plan, calibration.TTFT, 1001, false)
	want.Near(t, "lowest TPOT", s.TPOT.Low, passes.Low*s.TPOT.Expected)
	want.Near(t, "highest TPOT", s.TPOT.High, passes.High*s.TPOT.Expected)
	want.Near(t, "lowest TTFT", s.TTFT.Low, first.Low*s.TTFT.Expected)
	want.Near(t, "highest TTFT", s.TTFT.High, first.High*s.TTFT.Expected)

	if e := s.Throughput; !isNear(e.Low, e.Measured/1.01, 0.015) || !isNear(e.High, e.Measured*1.01, 0.015) || e.Position != Within {
		t.Errorf("the arrivals set the throughput to within 1 %%: %+v", e)
	}
}

func TestASpeedIsExplainedByTheDescriptionThatHasIt(t *testing.T) {
	const twice = "engine.tensor_parallel_size=2"
	log := shortLog(t, 1, 1000, smallServer("latency.speedup=0.95"))

	c := mustCheckSpeed(t, []string{twice}, log, shortLog(t, 1, 900, smallServer(twice)))

	want.Same(t, "verdict", fmt.Sprintln(c.Normal, c.Focus().Name == log, c.Focus().TPOT.Position), "false true above\n")
	want.Same(t, "none fits both loads", strings.Contains(settingsOf(c.Alternatives), "tensor_parallel_size"), false)

	c = mustCheckSpeed(t, []string{twice}, log)
	want.Same(t, "the closest", c.Alternatives[0].Setting, "engine.tensor_parallel_size=1")

	a := c.Alternatives[0]
	slower := a.Speed.TPOT.Measured / a.Speed.TPOT.Expected
	want.Near(t, "misfit", a.misfit, slower+0.5*symmetricRatio(a.Speed.TTFT.Measured/a.Speed.TTFT.Expected/slower))

	like, err := c.Likeness(t.Context())
	want.NoError(t, err)

	l := like.Base.Written().Latency
	if e := c.Focus().TPOT; like.With != "" || !isNear(l.Speedup*l.DecodeSpeedup, e.Expected/e.Measured, 0.02) {
		t.Errorf("with %q, speed-ups of %v and %v for %+v", like.With, l.Speedup, l.DecodeSpeedup, e)
	}
}

func TestAQueueIsExplainedByALimitOnTheBatch(t *testing.T) {
	slow.Skip(t)
	s := simulateLog(t, logOf(t, slices.Repeat([]loggedRequest{{input: 64, output: 20}}, 24)), nil, smallServer("engine.max_num_seqs=2", "arrival={mode: concurrency, concurrency: 8}")...).Summary
	const summary = `{"completed": 24, "max_concurrency": 8, "total_input_tokens": 1536, "total_output_tokens": 480,
		"median_ttft_ms": %v, "median_tpot_ms": %v, "output_throughput": %v}`

	c := mustCheckSpeed(t, nil, writeTempFile(t, "result.json", fmt.Sprintf(summary, s.Latencies.TTFT.Median, s.Latencies.TPOT.Median, s.OutputRate)))

	want.Same(t, "queued", c.Focus().Queued, true)
	want.Same(t, "alternatives", settingsOf(c.Alternatives), "engine.max_num_seqs=2 ")
	if misfit := c.Alternatives[0].misfit; !isNear(misfit, 1+0.5+4, 0.02) {
		t.Errorf("an exact fit of TPOT, TTFT and throughput has a misfit of %v", misfit)
	}

	like, err := c.Likeness(t.Context())
	want.NoError(t, err)
	want.Same(t, "likeness", like.With, "max_num_seqs 2")

	c.Alternatives = nil
	like, err = c.Likeness(t.Context())
	want.Same(t, "no speed explains a queue", fmt.Sprint(like, err), "<nil> <nil>")
}

func TestBatchLimitsLieALittleAboveWhatWasDecoded(t *testing.T) {
	s := serversOf(t, "cluster.num_instances=2", "engine.max_num_seqs=12")
	for _, c := range []struct {
		decoding float64 // in both instances
		ttft     Position
		want     []any
	}{
		{20, Above, []any{8, 10, 16, 20}},
		{24, Within, nil},
		{30, Within, []any{16, 20, 24}},
	} {
		l := &measurement.Load{Figures: measurement.Figures{OutputRate: 100 * c.decoding}, Medians: timesWith(1, 10)}

		var limits []any
		for _, n := range (&Check{servers: s, Loads: []*Speed{{Load: l, TTFT: &Expectation{Position: c.ttft}}}}).batchLimitConfigs() {
			limits = append(limits, n.value)
		}

		want.Same(t, c, limits, c.want)
	}
}

func TestAVerdictIsLimitedByWhatItsLoadShows(t *testing.T) {
	caching := serversOf(t)
	for i, c := range []struct {
		servers *measuredFleet
		load    measurement.Load
		ttft    Position
		want    string
	}{
		{caching, measurement.Load{Drafts: measurement.Drafts{ChunkTokens: 1.2}}, Above, ""},
		{caching, measurement.Load{Drafts: measurement.Drafts{ChunkTokens: 1.3}}, Within, "came 1.3 at a time"},
		{caching, measurement.Load{Name: "a", Doubt: measurement.TimingWarning{Text: "odd"}}, Within, "In a, odd."},
		{caching, measurement.Load{}, Below, "reuse_differs"},
		{caching, measurement.Load{Shares: true}, Below, ""},
		{serversOf(t, "engine.enable_prefix_caching=false"), measurement.Load{}, Below, ""},
	} {
		check := &Check{servers: c.servers}
		check.addLoadFindings(&Speed{Load: &c.load, TTFT: &Expectation{Position: c.ttft}})
		want.Says(t, i, textOf(check.Findings), c.want)
	}
}

func TestARangeIncludesItsEnds(t *testing.T) {
	for value, position := range map[float64]Position{1: Below, 2: Within, 4: Within, 5: Above} {
		want.Same(t, value, newExpectation(value, 3, 2, 4).Position, position)
	}

	want.Same(t, "unknown figures", fmt.Sprint(newExpectation(0, 3, 2, 4), newExpectation(3, 0, 2, 4), newExpectation(math.NaN(), 3, 2, 4)), "<nil> <nil> <nil>")
}

func TestAWaitIsAQueueBeyondWhatTheTPOTExplains(t *testing.T) {
	// The TTFT may be 100 ms, and twice that at twice the expected TPOT.
	for _, c := range []struct{ tpotMs, tokens, longestMs float64 }{
		{10, 1000, 3 * 100},
		{20, 1000, 3 * 200},
		{5, 1000, 3 * 100},
		{10, 40, 100 + 400/4},
		{10, 4, 100 + 50},
	} {
		for _, moreMs := range []float64{0, 1} {
			s := Speed{
				Load: &measurement.Load{Figures: measurement.Figures{OutputTokens: c.tokens}},
				TTFT: newExpectation(c.longestMs+moreMs, 50, 10, 100),
				TPOT: newExpectation(c.tpotMs, 10, 7, 12),
			}

			s.setVerdicts(50)

			want.Same(t, c, s.Queued, moreMs > 0)
		}
	}
}

func TestFiguresOverruleTheTPOTOnlyFarOutsideTheirRanges(t *testing.T) {
	early := func(ms, low float64) bool {
		return (&Speed{TTFT: newExpectation(ms, low, low, low)}).Early()
	}
	want.Same(t, "a third, and 50 ms less", fmt.Sprint(early(99, 300), early(100, 300), early(9, 60), early(10, 60)), "true false true false")

	outran := func(rate, tpotMs float64) string {
		s := &Speed{Throughput: newExpectation(rate, 9, 9, 10), TPOT: newExpectation(tpotMs, 10, 7, 12)}
		return fmt.Sprint(s.Outran(), s.batchSizeDiffers())
	}
	want.Same(t, "1.4 times", []string{outran(14, 10), outran(15, 10), outran(15, 5)}, []string{"false false", "true true", "true false"})

	// Half of the requests failed, and each took 300 + 10 × 30 ms in place of 100 + 10 × 10.
	s := &Speed{
		Load:       &measurement.Load{Figures: measurement.Figures{Completed: 5, Failed: 5, OutputTokens: 11}},
		TTFT:       newExpectation(300, 100, 1, 1),
		TPOT:       newExpectation(30, 10, 1, 1),
		Throughput: newExpectation(10, 600, 1, 1),
	}
	want.Near(t, "stretch", s.Stretch(), 60.0/2/3)

	s.TPOT = nil
	s.E2E = newExpectation(500, 100, 1, 1)
	want.Near(t, "by the E2E", s.Stretch(), 60.0/2/5)
}

func TestTheFrontEndNeedsARunWithRequests(t *testing.T) {
	dir := t.TempDir()
	line, err := FitFrontEnd(t.Context(), &fit.Card{}, []string{dir}, "")
	want.Says(t, "no requests", fmt.Sprint(line, err), "not fitted: it needs the folder of a run with*<nil>")

	broken := filepath.Dir(writeTempFile(t, rundir.RequestsFile, ""))
	line, err = FitFrontEnd(t.Context(), &fit.Card{}, []string{broken, dir}, "")
	want.Says(t, "no description", fmt.Sprint(line, err), "not fitted: *(--config)<nil>")

	_, err = FitFrontEnd(t.Context(), &fit.Card{}, []string{broken}, filepath.Join(dir, "absent.yaml"))
	want.Says(t, "a bad description", err, "absent.yaml")
}
