package live_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/live/livetest"
	"github.com/reprise-sim/reprise/rundir"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// onServers replays the agents' trace on servers named s0, s1, … and leaves a run
// folder.
func onServers(t *testing.T, p live.Settings, servers ...livetest.Options) (result *live.Result, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "run")
	synctest.Test(t, func(t *testing.T) {
		network := livetest.NewNetwork()
		p.Run, p.Targets = "r", nil
		for i, o := range servers {
			name := fmt.Sprintf("s%d", i)
			defer network.Serve(name, livetest.New(o))()
			p.Targets = append(p.Targets, "http://"+name)
		}

		r, err := live.Prepare(context.Background(), p, openTestTrace(t, "agents.jsonl"), live.Options{Dial: network.Dial, Out: dir})
		if err != nil {
			t.Fatal(err)
		}
		if result, err = r.Run(context.Background()); err != nil {
			t.Fatal(err)
		}
	})
	return result, dir
}

// readJSONLines decodes a JSON Lines file.
func readJSONLines[T any](t *testing.T, path string) (all []T) {
	t.Helper()
	forEachLine(t, path, func(text []byte) {
		var one T
		if err := json.Unmarshal(text, &one); err != nil {
			t.Fatal(err)
		}
		all = append(all, one)
	})
	return all
}

// tokenLine is a line of tokens.jsonl.
type tokenLine struct {
	Request  string    `json:"request_id"`
	AtMs     []float64 `json:"token_ms"`
	Forced   []int32   `json:"forced_ids"`
	Received []int32   `json:"received_ids"`
}

// tokens.jsonl has each token's chunk time, forced id and received id.
func TestTokensHaveTheirChunkTimes(t *testing.T) {
	fast, plain := live.Defaults(), live.Defaults()
	fast.Tools.Kind, plain.Tools.Kind = live.PaceNone, live.PaceNone
	plain.Stream, plain.Tokens = false, live.TokensLength
	cut := fast
	after := 32.
	cut.Limits.MaxSimTimeMs = &after
	wrong := func(r *livetest.Received) livetest.Faults {
		if r.ID == "" { // the probe
			return livetest.Faults{}
		}
		return livetest.Faults{WrongToken: 2, IDsPerChunk: 2}
	}

	for _, c := range []struct {
		what string
		p    live.Settings
		o    livetest.Options
		want []tokenLine
	}{
		{"forced", fast, livetest.Options{Plugin: true, PerOutput: 10 * time.Millisecond, Faults: wrong}, []tokenLine{
			{"a/0", []float64{20, 20, 40, 40}, []int32{40, 41, 2, 43}, []int32{40, 42, 2, 43}},
			{"b/0", []float64{20, 20, 30}, []int32{70, 71, 72}, []int32{70, 72, 72}},
			{"a/1", []float64{70, 70, 90, 90, 110, 110}, []int32{60, 61, 62, 63, 64, 65}, []int32{60, 62, 62, 63, 64, 65}},
		}},
		{"cut", cut, livetest.Options{Plugin: true, PerOutput: 10 * time.Millisecond, PerInput: time.Millisecond}, []tokenLine{
			{"a/0", []float64{30}, []int32{40, 41, 2, 43}, []int32{40}},
			{"b/0", []float64{15, 25}, []int32{70, 71, 72}, []int32{70, 71}},
		}},
		{"not streamed, not forced, no ids", plain, livetest.Options{NoTokenIDs: true}, []tokenLine{
			{"a/0", []float64{}, []int32{}, []int32{}},
			{"b/0", []float64{}, []int32{}, []int32{}},
			{"a/1", []float64{}, []int32{}, []int32{}},
		}},
	} {
		_, dir := onServers(t, c.p, c.o)

		got := readJSONLines[tokenLine](t, filepath.Join(dir, rundir.TokensFile))
		if len(got) != len(c.want) {
			t.Fatalf("%s: %+v, want %+v", c.what, got, c.want)
		}
		for i, want := range c.want {
			g := got[i]
			if g.Request != want.Request || !slices.Equal(g.AtMs, want.AtMs) || !slices.Equal(g.Forced, want.Forced) || !slices.Equal(g.Received, want.Received) {
				t.Errorf("%s: %+v, want %+v", c.what, g, want)
			}
		}
	}
}

// Server-side values are either reported or null, never a default 0.
func TestUnreportedServerValuesAreNull(t *testing.T) {
	calm, busy := livetest.Options{Plugin: true}, livetest.Options{Plugin: true, Preempts: 2}
	for _, c := range []struct {
		scrapeMs float64
		want     string // total preemptions, then per server
	}{{1000, "2: 0 2"}, {0, "-1: -1 -1"}} {
		p := live.Defaults()
		p.Tools.Kind, p.ScrapeMs = live.PaceNone, c.scrapeMs

		result, dir := onServers(t, p, calm, busy)

		s := result.Repetitions[0].Summary
		if got := fmt.Sprintf("%d: %d %d", s.Preemptions, s.PerInstance[0].Preemptions, s.PerInstance[1].Preemptions); got != c.want {
			t.Errorf("every %v ms: %s preemptions, want %s", c.scrapeMs, got, c.want)
		}

		text, err := os.ReadFile(filepath.Join(dir, rundir.SummaryFile))
		for _, key := range []string{"gpu_hours", "decode_gpus_per_worker", "passes", "busy_ms", "utilisation", "load_wait_ms"} {
			if !strings.Contains(string(text), `"`+key+`": null`) {
				t.Errorf("%s is not null in summary.json, %v", key, err)
			}
		}

		r, err := rundir.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := r.Requests()
		if err != nil {
			t.Fatal(err)
		}
		var row rundir.Record
		if err := rows.Next(&row); err != nil || row.Preemptions != -1 {
			t.Errorf("a call with %d preemptions, %v; want unknown", row.Preemptions, err)
		}
		rows.Close()
	}
}

// Each routing decision is logged with the client's view, and null for server-side state. A run
// with one server has no log.
func TestDecisionsAmongServersAreLogged(t *testing.T) {
	p := live.Defaults()
	p.Tools.Kind, p.Router.Mode = live.PaceNone, "least_loaded"
	slow := livetest.Options{Plugin: true, PerOutput: 10 * time.Millisecond}

	_, dir := onServers(t, p, slow, slow)

	text, err := os.ReadFile(filepath.Join(dir, rundir.RoutingFile))
	if err != nil {
		t.Fatal(err)
	}

	decision := func(ms int, request, session string, length, chosen int32, running [2]int, load [2]string) string {
		return fmt.Sprintf(`{"time_ms":%d,"request_id":%q,"session_id":%q,"input_length":%d,"global_mode":"","local_mode":"least_loaded","chosen_bucket":0,"chosen_bucket_name":"default","chosen_instance":%d,`+
			`"bucket_candidates":[{"bucket_id":0,"name":"default","input_length_min":0,"input_length_max":null,"num_instances":2,"queue_len_sum":null,"queue_len_max":null,"kv_blocks_used_sum":null,"kv_blocks_total_sum":null,`+
			`"active_requests":%d,"predicted_prefix_blocks":null,"estimated_drain_ms":null,"length_penalty":0,"load":null,"miss":null,"score":null}],`+
			`"instance_candidates":[{"id":0,"queue_len":null,"running":%d,"kv_blocks_used":null,"load":%s,"prefix_blocks":null,"score":null,"probed":null},`+
			`{"id":1,"queue_len":null,"running":%d,"kv_blocks_used":null,"load":%s,"prefix_blocks":null,"score":null,"probed":null}],`+
			`"global_reason":"","local_reason":"fewest_requests","length_bucket_match":null,"probe_ms":0,"best_available_prefix_blocks":null,"regret_blocks":null}`+"\n",
			ms, request, session, length, chosen, running[0]+running[1], running[0], load[0], running[1], load[1])
	}
	want := decision(0, "a/0", "a", 20, 0, [2]int{0, 0}, [2]string{"0", "0"}) +
		decision(0, "b/0", "b", 5, 1, [2]int{1, 0}, [2]string{"0.1", "0"}) +
		decision(50, "a/1", "a", 34, 0, [2]int{0, 0}, [2]string{"0", "0"})
	if string(text) != want {
		t.Errorf("got\n%swant\n%s", text, want)
	}

	if _, dir := onServers(t, p, slow); fileExists(filepath.Join(dir, rundir.RoutingFile)) {
		t.Error("a run on one server has a log of decisions")
	}
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Each server's queue and KV blocks are sampled every second. Unreported values stay empty.
func TestInstancesAreSampledFromTheServers(t *testing.T) {
	p := live.Defaults()
	p.Tools.Kind = live.PaceNone
	slow := livetest.Options{Plugin: true, PerOutput: 700 * time.Millisecond}

	_, dir := onServers(t, p, slow, slow) // a/0 until 2800, a/1 from 2810 to 7010; b/0 until 2100

	samples := map[string]bool{}
	forEachLine(t, filepath.Join(dir, rundir.SamplesFile), func(text []byte) {
		first, rest, _ := strings.Cut(string(text), ",")
		ms, err := strconv.ParseFloat(first, 64)
		switch {
		case err != nil: // the header
			samples[string(text)] = true
		case ms >= 1: // the sample at time 0 races with the first calls
			samples[strconv.Itoa(int(ms))+","+rest] = true
		}
	})

	want := []string{"time_ms,bucket,instance,queue_len,running,kv_blocks_used,kv_blocks_total,l1_blocks_used,busy_fraction,pool,state"}
	for s := 1; s <= 7; s++ {
		for i, until := range []float64{7.01, 2.1} {
			running := 0
			if float64(s) < until {
				running = 1
			}
			want = append(want, fmt.Sprintf("%d000,default,%d,3,%d,25,100,,,aggregated,", s, i, running))
		}
	}

	for _, line := range want {
		if !samples[line] {
			t.Errorf("no line %s", line)
		}
	}
	if len(samples) != len(want) {
		t.Errorf("%v, want %v", samples, want)
	}
}

// A run stops as soon as it cannot write its files, since the rest would waste server time.
func TestARunStopsOnAWriteError(t *testing.T) {
	slow.Skip(t)
	task := &trace.Task{ID: "t"}
	for k := range 4000 {
		n := trace.Node{
			ID:          fmt.Sprintf("t/%d", k),
			Kind:        trace.LLM,
			Extends:     -1,
			Input:       token.IDs([]uint32{1, 2, 3}),
			InputTokens: 3,
		}
		n.Output, n.OutputTokens = token.IDs([]uint32{4, 5, 6, 7, 8}), 5
		if k > 0 {
			n.After = []trace.Edge{{From: int32(k - 1)}}
		}
		task.Nodes = append(task.Nodes, n)
	}

	synctest.Test(t, func(t *testing.T) {
		network := livetest.NewNetwork()
		server := livetest.New(livetest.Options{Plugin: true, PerOutput: time.Millisecond})
		defer network.Serve("server", server)()
		p := live.Defaults()
		p.Targets, p.Run, p.ScrapeMs = []string{"http://server"}, "r", 0
		r, err := live.Prepare(context.Background(), p, memoryTrace{task}, live.Options{Dial: network.Dial, Out: filepath.Join(t.TempDir(), "run")})
		if err != nil {
			t.Fatal(err)
		}
		server.Forget()

		time.AfterFunc(100*time.Millisecond, func() { // from now on the files are closed
			if err := r.Abort(); err != nil {
				t.Error(err)
			}
		})
		if _, err := r.Run(context.Background()); err == nil {
			t.Error("no error")
		}

		if n := len(server.Received()); n < 20 || n > 3000 {
			t.Errorf("%d of 4000 calls were sent, want fewer", n)
		}
	})
}
