package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/config"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// bucketCase is one case of the second implementation of the bucketed service.
type bucketCase struct {
	Name      string          `json:"name"`
	Input     string          `json:"input"`
	Expected  string          `json:"expected"`
	Routing   string          `json:"routing"`
	Transfers string          `json:"transfers"`
	Summary   json.RawMessage `json:"summary"`
	Config    json.RawMessage `json:"config"`
}

// Times may differ due to summation order, and scores and shares due to rounding.
const (
	timeTolerance  = 1e-6
	scoreTolerance = 1e-12
)

// The bucketed service matches a second implementation in every request's bucket, instance, tiers
// and times, every decision's candidates and reasons, and every transfer's times.
func TestBucketsEqualTheSecondImplementation(t *testing.T) {
	slow.Skip(t)
	eachCase(t, func(t *testing.T, dir string, raw json.RawMessage) {
		var c bucketCase
		if err := json.Unmarshal(raw, &c); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(c.Name, "kv-router") {
			t.Skip("needs the router kv_router")
		}

		c.runAndCompare(t, dir)
	}, func(set string) bool { return set == "buckets" })
}

// Invalid configurations are rejected with messages that give the relevant names and numbers.
func TestBucketsAreRefusedAsSpecified(t *testing.T) {
	for _, index := range oracleIndexFiles(t) {
		dir := filepath.Dir(index)
		if filepath.Base(dir) != "buckets" {
			continue
		}

		var cases []struct {
			Name, Input     string
			Config          json.RawMessage
			MessageContains []string `json:"message_contains"`
		}
		if err := json.Unmarshal(readFile(t, dir, "errors.json"), &cases); err != nil {
			t.Fatal(err)
		}

		for _, c := range cases {
			t.Run(c.Name, func(t *testing.T) {
				if c.Input == "" {
					c.Input = "inputs/b11-remote.jsonl"
				}
				out := filepath.Join(t.TempDir(), "run")
				input := filepath.Join(dir, c.Input)

				_, err := prepareSimulation(t, c.Config, input, out, config.Options{})

				if err == nil {
					t.Fatal("the configuration was accepted")
				}
				for _, part := range c.MessageContains {
					if !strings.Contains(err.Error(), part) {
						t.Errorf("%q is not in: %v", part, err)
					}
				}
				if _, err := os.Stat(out); err == nil {
					t.Error("files were written")
				}
			})
		}
	}
}

// loadJSONConfig loads a configuration that is given as JSON.
func loadJSONConfig(t *testing.T, text json.RawMessage, input, out string) (*config.Config, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "case.yaml")
	if err := os.WriteFile(file, text, 0o666); err != nil {
		t.Fatal(err)
	}

	set := []string{"arrival.turns=recorded"}
	if strings.Contains(string(text), `"bucket_score"`) {
		set = append(set, "cluster.global_router.distance=width")
	}
	if strings.Contains(string(text), `"global_router"`) {
		set = append(set, "cluster.global_router.load_basis=slots")
	}
	return config.Load(config.Sources{
		File:  file,
		Trace: []string{input},
		Out:   out,
		Set:   set,
	})
}

// prepareSimulation prepares a run of such a configuration.
func prepareSimulation(t *testing.T, text json.RawMessage, input, out string, o config.Options) (*config.Simulation, error) {
	t.Helper()
	c, err := loadJSONConfig(t, text, input, out)
	if err != nil {
		return nil, err
	}
	return config.Prepare(context.Background(), c, o)
}

// runAndCompare simulates a case and compares all outputs. A stepwise run must write identical files.
func (c *bucketCase) runAndCompare(t *testing.T, dir string) {
	out, transfers := c.simulate(t, dir, false)
	stepwise, _ := c.simulate(t, dir, true)
	for _, file := range []string{"per_request.csv", "routing_log.jsonl", "instances.csv", "summary.json"} {
		if string(readFile(t, out, file)) != string(readFile(t, stepwise, file)) {
			t.Errorf("%s differs in a stepwise run", file)
		}
	}

	want := readLines[map[string]any](t, dir, c.Expected)
	got := readRequests(t, out)
	if len(got) != len(want) {
		t.Fatalf("%d requests, want %d", len(got), len(want))
	}
	for i := range want {
		if got[i]["request_id"] == got[i]["task_id"] { // the other implementation names unnamed requests differently
			got[i]["request_id"] = fmt.Sprintf("request_%d:0", i+1)
		}
		compareRequest(t, got[i], want[i])
	}

	c.compareRouting(t, dir, out)
	c.compareTransfers(t, dir, transfers, got)
	c.compareSummary(t, out)
}

// simulate runs the case and returns its output folder and transfers. The second implementation does not
// merge equal loads, so neither does this run.
func (c *bucketCase) simulate(t *testing.T, dir string, stepwise bool) (out string, transfers []cluster.Transfer) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	out = filepath.Join(t.TempDir(), "run")
	input := filepath.Join(dir, c.Input)
	settings, err := loadJSONConfig(t, c.Config, input, "")
	must(err)
	prepared, err := config.Prepare(context.Background(), settings, config.Options{})
	must(err)
	must(prepared.Abort())

	plan := settings.Plan()
	plan.SeparateLoads = true
	for i := range plan.Pools {
		plan.Pools[i].Router.DrawsLeastLoaded = false // the second implementation has no vllm-router
	}
	plan.Info.Config, err = json.Marshal(settings)
	must(err)

	draft, err := rundir.Create(out, false)
	must(err)
	s, err := simulate.New(plan, prepared.Trace(), simulate.Options{
		Draft: draft, Stepwise: stepwise,
		Transfers: func(tr *cluster.Transfer) { transfers = append(transfers, *tr) },
	})
	must(err)

	result, err := s.Run(context.Background())
	must(err)
	must(result.Save())
	return out, transfers
}

// readRequests reads per_request.csv into maps keyed by column name.
func readRequests(t *testing.T, out string) []map[string]string {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(string(readFile(t, out, "per_request.csv"))), "\n")
	names := strings.Split(lines[0], ",")

	var rows []map[string]string
	for _, line := range lines[1:] {
		row := map[string]string{}
		for i, cell := range strings.Split(line, ",") {
			row[names[i]] = cell
		}
		rows = append(rows, row)
	}
	return rows
}

// compareRequest compares the columns that both have.
func compareRequest(t *testing.T, got map[string]string, want map[string]any) {
	t.Helper()
	for name, w := range want {
		g, ok := got[name]
		if !ok { // row, bucket_id, bucket_scores
			continue
		}
		if !cellMatchesJSON(g, w) {
			t.Errorf("request %v: %s %q, want %v", want["request_id"], name, g, w)
		}
	}
}

// cellMatchesJSON reports whether a CSV cell equals a JSON value.
func cellMatchesJSON(cell string, want any) bool {
	switch w := want.(type) {
	case nil:
		return cell == ""
	case float64:
		var g float64
		_, err := fmt.Sscan(cell, &g)
		return err == nil && math.Abs(g-w) <= timeTolerance
	}
	return cell == fmt.Sprint(want)
}

// compareRouting checks every field of the expected routing log.
func (c *bucketCase) compareRouting(t *testing.T, dir, out string) {
	t.Helper()
	if c.Routing == "" {
		return
	}

	want := readLines[any](t, dir, c.Routing)
	got := readLines[any](t, out, "routing_log.jsonl")
	if len(got) != len(want) {
		t.Fatalf("%d decisions, want %d", len(got), len(want))
	}

	for i := range want {
		d, ok := got[i].(map[string]any)
		if ok && d["request_id"] == fmt.Sprintf("request_%d", i+1) {
			d["request_id"] = fmt.Sprintf("request_%d:0", i+1)
		}
		if where := jsonDifference("", got[i], want[i]); where != "" {
			t.Fatalf("decision %d: %s", i, where)
		}
	}
}

// jsonDifference describes where two JSON values differ; got may have more keys.
func jsonDifference(path string, got, want any) string {
	switch w := want.(type) {
	case map[string]any:
		g, ok := got.(map[string]any)
		if !ok {
			return fmt.Sprintf("%s: %v, want %v", path, got, want)
		}
		for key := range w {
			if where := jsonDifference(path+"."+key, g[key], w[key]); where != "" {
				return where
			}
		}
		return ""

	case []any:
		g, ok := got.([]any)
		if (!ok && got != nil) || len(g) != len(w) {
			return fmt.Sprintf("%s: %v, want %v", path, got, want)
		}
		for i := range w {
			itemPath := fmt.Sprintf("%s[%d]", path, i)
			if where := jsonDifference(itemPath, g[i], w[i]); where != "" {
				return where
			}
		}
		return ""

	case float64:
		tolerance := scoreTolerance
		if strings.HasSuffix(path, "_ms") {
			tolerance = timeTolerance
		}
		if g, ok := got.(float64); ok && math.Abs(g-w) <= tolerance {
			return ""
		}

	default:
		if reflect.DeepEqual(got, want) {
			return ""
		}
	}
	return fmt.Sprintf("%s: %v, want %v", path, got, want)
}

// compareTransfers compares the transfers between tiers.
func (c *bucketCase) compareTransfers(t *testing.T, dir string, got []cluster.Transfer, requests []map[string]string) {
	t.Helper()
	if c.Transfers == "" {
		return
	}

	want := readLines[struct {
		Request    string  `json:"request_id"`
		Instance   int32   `json:"instance"`
		Tier       string  `json:"tier"`
		Owner      *int32  `json:"owner"`
		FirstBlock int32   `json:"first_block"`
		Blocks     int32   `json:"blocks"`
		Moved      int32   `json:"moved"`
		AskedMs    float64 `json:"asked_ms"`
		StartMs    float64 `json:"start_ms"`
		EndMs      float64 `json:"end_ms"`
	}](t, dir, c.Transfers)
	if len(got) != len(want) {
		t.Fatalf("%d transfers, want %d", len(got), len(want))
	}

	for i, w := range want {
		g := &got[i]
		ok := requests[g.Row]["request_id"] == w.Request && g.Instance == w.Instance &&
			g.Source.Host == (w.Tier == "l1") &&
			(w.Owner == nil || g.Source.Host || g.Source.Owner == *w.Owner) &&
			g.Source.From == w.FirstBlock && g.Source.Blocks == w.Blocks && g.Moved == w.Moved
		for _, ms := range [][2]float64{
			{g.AskedMs, w.AskedMs},
			{g.StartMs, w.StartMs},
			{g.EndMs, w.EndMs},
		} {
			ok = ok && math.Abs(ms[0]-ms[1]) <= timeTolerance
		}
		if !ok {
			t.Fatalf("transfer %d: %+v of %s, want %+v", i, *g, requests[g.Row]["request_id"], w)
		}
	}
}

// bucketSummary holds the per-bucket metrics of the expected summary.
type bucketSummary struct {
	Name                          string
	Requests, Completed, Rejected int64
	InputTokens                   int64   `json:"input_tokens"`
	OutputTokens                  int64   `json:"output_tokens"`
	L0Blocks                      int64   `json:"l0_blocks"`
	L1Blocks                      int64   `json:"l1_blocks"`
	RemoteBlocks                  int64   `json:"remote_blocks"`
	MissBlocks                    int64   `json:"miss_blocks"`
	RemoteStaleBlocks             int64   `json:"remote_stale_blocks"`
	LoadWaitMs                    float64 `json:"load_wait_ms"`
	Preemptions, Passes           int64
	BusyMs                        float64  `json:"busy_ms"`
	Utilisation                   *float64 `json:"utilisation"`
	LengthMatchRate               *float64 `json:"length_match_rate"`
}

// compareSummary compares the totals and the per-bucket metrics.
func (c *bucketCase) compareSummary(t *testing.T, out string) {
	t.Helper()
	var got, want struct {
		DurationMs float64 `json:"duration_ms"`
		Accounting struct{ Offered, Completed, Rejected int64 }
		NoBucket   int64           `json:"rejected_no_bucket"`
		PerBucket  []bucketSummary `json:"per_bucket"`
	}
	for _, err := range []error{
		json.Unmarshal(readFile(t, out, "summary.json"), &got),
		json.Unmarshal(c.Summary, &want),
		json.Unmarshal(c.Summary, &want.Accounting),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}

	if got.Accounting != want.Accounting || got.NoBucket != want.NoBucket {
		t.Errorf("requests %+v, %d without a bucket; want %+v, %d", got.Accounting, got.NoBucket, want.Accounting, want.NoBucket)
	}
	if math.Abs(got.DurationMs-want.DurationMs) > timeTolerance {
		t.Errorf("duration %v ms, want %v", got.DurationMs, want.DurationMs)
	}

	if len(got.PerBucket) != len(want.PerBucket) {
		t.Fatalf("%d buckets, want %d", len(got.PerBucket), len(want.PerBucket))
	}
	for i := range want.PerBucket {
		g, w := jsonOf(t, got.PerBucket[i]), jsonOf(t, want.PerBucket[i])
		for _, key := range slices.Sorted(maps.Keys(w)) {
			if a, ok := g[key].(float64); ok {
				if b, ok := w[key].(float64); ok && math.Abs(a-b) <= timeTolerance {
					continue
				}
			}
			if !reflect.DeepEqual(g[key], w[key]) {
				t.Errorf("bucket %s: %s %v, want %v", want.PerBucket[i].Name, key, g[key], w[key])
			}
		}
	}
}

func jsonOf(t *testing.T, v any) map[string]any {
	t.Helper()
	text, err := json.Marshal(v)
	var m map[string]any
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}
