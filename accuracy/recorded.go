package accuracy

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	_ "github.com/reprise-sim/reprise/latency/predict" // the models that a run may name
	"github.com/reprise-sim/reprise/trace/formats"
)

// recording is the run.json of a recorded run: its server settings and latency model.
type recording struct {
	Name    string           `json:"name"`
	Engine  engine.Settings  `json:"engine"`
	Latency latency.Settings `json:"latency"`
}

func (r *recording) read(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	d := json.NewDecoder(f)
	d.DisallowUnknownFields()
	if err := jsonfield.Explain(d.Decode(r)); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// Recorded simulates a recorded run and compares the results. The folder holds run.json,
// workload.jsonl (requests in Mooncake format), requests.jsonl (send, first-token and last-token
// times), and any tables or GPU file that run.json names.
func Recorded(folder string) ([]Outcome, error) {
	r := recording{Engine: engine.Defaults(), Latency: latency.Defaults()}
	if err := r.read(filepath.Join(folder, "run.json")); err != nil {
		return nil, err
	}
	if r.Latency.Path != "" {
		r.Latency.Path = filepath.Join(folder, r.Latency.Path)
	}
	if filepath.Ext(r.Latency.GPU) == ".csv" {
		r.Latency.GPU = filepath.Join(folder, r.Latency.GPU)
	}
	measured, err := readRequests(filepath.Join(folder, "requests.jsonl"))
	if err != nil {
		return nil, err
	}
	m, err := latency.NewFor(r.Latency, latency.Deployment{
		Backend: r.Engine.Backend, TensorParallel: r.Engine.TensorParallelSize, DataParallel: r.Engine.DPSize,
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", folder, err)
	}
	t, err := formats.Open([]string{filepath.Join(folder, "workload.jsonl")}, formats.Options{BlockSize: r.Engine.BlockSize})
	if err != nil {
		return nil, err
	}
	if err := engine.Resolve(&r.Engine); err != nil {
		return nil, fmt.Errorf("%s: %w", folder, err)
	}
	served, err := serve(context.Background(), run.Of(run.Fixed(1, r.Engine, m)), t, nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", folder, err)
	}
	c := &Case{Source: r.Name, Hardware: r.Latency.GPU, Model: r.Latency.ModelName, Engine: r.Engine.Backend, Trust: "A"}
	return compare(c, measured, served.all()), nil
}

// compare compares the figures of two runs of the same requests.
func compare(c *Case, measured, predicted *Served) []Outcome {
	want, got := summary(measured), summary(predicted)
	var list []Outcome
	for _, metric := range []string{"ttft", "tpot", "request_latency"} {
		for _, stat := range []string{"mean", "median", "p90", "p95", "p99"} {
			v := Value{Metric: metric, Stat: stat, Unit: "ms"}
			v.Value = want[v.Name()]
			list = append(list, Outcome{Case: c, Value: v, Predicted: got[v.Name()]})
		}
	}
	return list
}

// request is a line of requests.jsonl, times in seconds.
type request struct {
	Output  int     `json:"output_toks"`
	Queued  float64 `json:"queued_ts"`
	First   float64 `json:"first_token_ts"`
	Last    float64 `json:"last_token_ts"`
	Arrival float64 `json:"arrival_time"`
}

// readRequests reads the measured request times.
func readRequests(path string) (*Served, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	s := &Served{}
	lines := bufio.NewScanner(f)
	for n := 1; lines.Scan(); n++ {
		var r request
		if err := jsonfield.UnmarshalText(lines.Bytes(), &r); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, n, err)
		}
		if r.First < r.Queued || r.Last < r.First {
			return nil, usererr.New("%s:%d: queued_ts, first_token_ts and last_token_ts must be in that order, but are %v, %v and %v",
				path, n, r.Queued, r.First, r.Last)
		}
		s.TTFT = append(s.TTFT, 1000*(r.First-r.Queued))
		tpot := math.NaN()
		if r.Output > 1 {
			tpot = 1000 * (r.Last - r.First) / float64(r.Output-1)
		}
		s.TPOT = append(s.TPOT, tpot)
		s.E2E = append(s.E2E, 1000*(r.Last-r.Queued))
		s.Tokens += int64(r.Output)
	}
	return s, lines.Err()
}
