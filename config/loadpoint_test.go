package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/fit"
	"github.com/reprise-sim/reprise/latency/predict"
	"github.com/reprise-sim/reprise/rundir"
)

// rooflineConfig is a one-GPU server at a multiple of the recorded load.
func rooflineConfig(t *testing.T, dir, out string, set ...string) *Config {
	t.Helper()
	c, err := Load(Sources{
		Trace: []string{"../examples/mooncake.jsonl.gz"}, Out: filepath.Join(dir, out),
		Set: append([]string{
			"engine.block_size=16", "engine.num_gpu_blocks=28000", "cluster.num_instances=4", "limits.requests=250",
			"latency.model=roofline", "latency.gpu=h100-sxm", "latency.model_name=llama-3.1-8b", "latency.request_us=20000",
		}, set...),
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// runTo runs a configuration and returns the run's folder. A model that is not nil replaces the configured one.
func runTo(t *testing.T, c *Config, m latency.Model) string {
	t.Helper()
	var f runFolder
	plan, options, err := f.begin(c, &Options{})
	if err != nil {
		t.Fatal(err)
	}
	plan.Pools[0].Model = cmp.Or(m, plan.Pools[0].Model)

	input, err := c.openTrace()
	if err := errors.Join(err, c.fillRunInfo(plan, rundir.Tool{})); err != nil {
		t.Fatal(err)
	}
	s, err := run.New(plan, input, options)
	if err != nil {
		t.Fatal(err)
	}

	ended, err := s.Run(context.Background())
	r, err := f.save(ended, err)
	if err != nil {
		t.Fatal(err)
	}
	return r.Dir
}

// Resimulating with the same model reproduces the latencies exactly, in open and closed loops.
func TestLoadPointReproducesItsRun(t *testing.T) {
	for _, set := range [][]string{
		{"arrival.speedup=4"},
		{"arrival.mode=concurrency", "arrival.concurrency=12", "cluster.router.mode=least_loaded"},
	} {
		c := rooflineConfig(t, t.TempDir(), "run", set...)
		point, err := OpenLoadPoint(runTo(t, c, nil), nil)
		if err != nil {
			t.Fatal(err)
		}
		model, err := latency.NewFor(c.Latency, c.Plan().Pools[0].Server())
		if err != nil {
			t.Fatal(err)
		}

		got, cached, err := point.Simulate(context.Background(), model, 1000*c.Latency.Front(model))
		if err != nil || len(got) != len(point.Requests) || cached != point.Cached {
			t.Fatalf("%d of %d requests, cached %v of %v: %v", len(got), len(point.Requests), cached, point.Cached, err)
		}

		for i, want := range point.Requests {
			ttftDiffers := math.Abs(got[i].TTFTMs-want.TTFTMs) > 1e-6*want.TTFTMs
			e2eDiffers := math.Abs(got[i].E2EMs-want.E2EMs) > 1e-6*want.E2EMs
			if ttftDiffers || e2eDiffers {
				t.Fatalf("%v: request %d: %+v, want %+v", set, i, got[i], want)
			}
		}
	}
}

// The fit recovers known coefficients from request latencies: host time and decode attention within
// 10%, front-end time within 2 ms. The test avoids the calibration, which changes with every refit.
func TestFitRecoversCoefficientsFromRequests(t *testing.T) {
	slow.Skip(t)
	dir := t.TempDir()
	var points []*LoadPoint
	truth := []float64{2, 1, 1.2, 1.5} // step, sequences, decode attention, request (15 ms)
	for i, speedup := range []float64{0.5, 1, 2, 3} {
		c := rooflineConfig(t, dir, fmt.Sprint(i), fmt.Sprint("arrival.speedup=", speedup), "latency.request_us=15000", "latency.calibration=off")
		inLoop, err := predict.NewInLoop(c.Latency, c.Plan().Pools[0].Server())
		if err != nil {
			t.Fatal(err)
		}
		model, err := inLoop.Model(truth)
		if err != nil {
			t.Fatal(err)
		}

		p, err := OpenLoadPoint(runTo(t, c, model), nil)
		if err != nil {
			t.Fatal(err)
		}
		points = append(points, p)
	}

	settings := points[0].Config().Latency
	settings.RequestUs = new(0.0)
	inLoop, err := predict.NewInLoop(settings, points[0].Deployment())
	if err != nil {
		t.Fatal(err)
	}
	solution, err := fitLoadPoints(points, inLoop)
	if err != nil {
		t.Fatal(err)
	}

	for k, tolerance := range []float64{0.2, 1, 0.12, 0.2} { // sequences: 1 is 4 µs
		if !solution.Told[k] && k != 1 {
			t.Errorf("%s is not identified, effect %v", inLoop.Knobs()[k].Name, solution.Effects[k])
		}
		if math.Abs(solution.Values[k]-truth[k]) > tolerance {
			t.Errorf("%s: %v, want %v", inLoop.Knobs()[k].Name, solution.Values[k], truth[k])
		}
	}
	if solution.InSample.MAPE > 1 || solution.HeldOut.Count != 8 {
		t.Errorf("in sample %+v, held out %+v", solution.InSample, solution.HeldOut)
	}

	card := inLoop.Card(solution)
	again, err := predict.Fitted(card, "card.json")
	if err != nil || !strings.Contains(latency.Predicts(again), "held out") {
		t.Errorf("%v, %v", again, err)
	}
}

// The server's prefill speed and weight bandwidth differ from the fit's starting point.
func TestRequestsOfOneRunPredictAnotherLoad(t *testing.T) {
	var points []*LoadPoint
	for _, speedup := range []string{"1", "0.5"} {
		c := rooflineConfig(t, t.TempDir(), "run", "arrival.speedup="+speedup, "latency.calibration=off")
		p, err := OpenLoadPoint(runTo(t, c, nil), nil)
		if err != nil {
			t.Fatal(err)
		}
		points = append(points, p)
	}

	settings := points[0].Config().Latency
	settings.Calibration = "auto"
	settings.RequestUs = nil
	inLoop, err := predict.NewInLoop(settings, points[0].Deployment())
	if err != nil {
		t.Fatal(err)
	}
	solution, err := fitLoadPoints(points[:1], inLoop)
	if err != nil {
		t.Fatal(err)
	}

	model, _ := inLoop.Model(solution.Values)
	requests, _, err := points[1].Simulate(context.Background(), model, inLoop.RequestUs(solution.Values))
	got, want := fit.MediansOf(requests), fit.MediansOf(points[1].Requests)

	// The starting point is off by 18 % in TTFT and 5 % in TPOT.
	ttftError := math.Abs(got.TTFTMs/want.TTFTMs - 1)
	e2eError := math.Abs(got.E2EMs/want.E2EMs - 1)
	tpotError := math.Abs(got.TPOTMs/want.TPOTMs - 1)
	if err != nil || ttftError > 0.025 || e2eError > 0.02 || tpotError > 0.015 {
		t.Errorf("%+v, want %+v: %v", got, want, err)
	}
}

// fitLoadPoints fits the knobs of a model to the median latencies of the points.
func fitLoadPoints(points []*LoadPoint, m *predict.InLoop) (*fit.Found, error) {
	loop := fit.Loop{Knobs: m.Knobs()}
	for _, p := range points {
		loop.Measured = append(loop.Measured, fit.MediansOf(p.Requests))
	}

	loop.Simulate = func(values []float64) (list []fit.Medians, err error) {
		priced, err := m.Model(values)
		if err != nil {
			return nil, err
		}
		for _, p := range points {
			requests, _, err := p.Simulate(context.Background(), priced, m.RequestUs(values))
			if err != nil {
				return nil, err
			}
			list = append(list, fit.MediansOf(requests))
		}
		return list, nil
	}
	return loop.Solve()
}

// Requests missing from the trace and folders without a run are refused.
func TestLoadPointsThatCannotBeSimulatedAreRefused(t *testing.T) {
	dir := t.TempDir()
	if _, err := OpenLoadPoint(dir, nil); err == nil {
		t.Error("an empty folder is a load point")
	}

	run := runTo(t, rooflineConfig(t, dir, "run"), nil)
	other, err := Load(Sources{Trace: []string{"../examples/agents.jsonl"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := OpenLoadPoint(run, other); err == nil || !strings.Contains(err.Error(), "completed 250 requests, but 0 calls of the trace match") {
		t.Error(err)
	}

	file := filepath.Join(run, rundir.InfoFile)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	live := strings.Replace(string(text), `"tool"`, `"kind": "live", "tool"`, 1)
	if err := os.WriteFile(file, []byte(live), 0o666); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenLoadPoint(run, nil); err == nil || !strings.Contains(err.Error(), "Add a configuration") {
		t.Error(err)
	}
}
