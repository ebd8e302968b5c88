//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/record"
)

// recorderProcess is a running `reprise record`; to a client it is a server.
type recorderProcess struct {
	Server
	out string
}

func startRecorder(t *testing.T, upstream *Server, flags ...string) *recorderProcess {
	t.Helper()
	at, err := buildReprise()
	if err != nil {
		t.Fatal(err)
	}
	port, err := freePort()
	if err != nil {
		t.Fatal(err)
	}

	r := &recorderProcess{out: filepath.Join(t.TempDir(), "t.jsonl.zst")}
	listen := "127.0.0.1:" + strconv.Itoa(port)
	r.URL = "http://" + listen
	r.cmd = exec.Command(at, append([]string{"record", "--upstream", upstream.URL, "--listen", listen, "--out", r.out}, flags...)...)
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.cmd.Process.Kill(); _ = r.cmd.Wait() }) // it may have ended

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := awaitURL(ctx, r.URL+"/reprise/v1/status"); err != nil {
		t.Fatal(err)
	}
	return r
}

// awaitInFlight waits until exactly n calls are in flight.
func (r *recorderProcess) awaitInFlight(t *testing.T, n int) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		resp, err := http.Get(r.URL + "/reprise/v1/status")
		if err != nil {
			t.Fatal(err)
		}
		var status record.Counts
		err = json.NewDecoder(resp.Body).Decode(&status)
		resp.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		if status.InFlight == n {
			return
		}
	}
	t.Fatalf("never %d calls in flight", n)
}

// signalAndWait signals the recorder and waits for it to exit.
func (r *recorderProcess) signalAndWait(t *testing.T, how syscall.Signal) {
	t.Helper()
	if err := r.cmd.Process.Signal(how); err != nil {
		t.Fatal(err)
	}
	if err := r.cmd.Wait(); err != nil && how != syscall.SIGKILL {
		t.Fatal(err)
	}
}

// agentTurns runs two multi-turn sessions with growing prompts and returns their outputs.
func agentTurns(t *testing.T, r *recorderProcess, turns int, stream bool) map[string][]int {
	t.Helper()
	said := make([]map[string][]int, 2)
	runConcurrently(t, len(said), len(said), func(k int) error {
		said[k] = map[string][]int{}
		d := newSampler(uint64(9000 + k))
		prompt := d.tokenIDs(40)
		for turn := range turns {
			path := fmt.Sprintf("/s/s%d%s", k, completionsPath)
			a, err := r.postChecked(path, jsonObject{
				"prompt":      prompt,
				"max_tokens":  10,
				"temperature": 0.9,
				"ignore_eos":  true,
				"stream":      stream,
				"cache_salt":  filepath.Base(t.Name()),
			}) // cache hits from another test would leave holes in the routes
			if err != nil {
				return err
			}
			said[k][fmt.Sprintf("s%d/%d", k, turn)] = a.ids
			prompt = slices.Concat(prompt, a.ids, d.tokenIDs(12))
		}
		return nil
	})

	all := said[0]
	for name, ids := range said[1] {
		all[name] = ids
	}
	return all
}

func TestAKilledRecorderLosesNoCallThatHadEnded(t *testing.T) {
	s := startServer(t, DenseV1)
	r := startRecorder(t, s)
	said := agentTurns(t, r, 3, true)
	r.awaitInFlight(t, 0)

	open := make(chan error, 1)
	go func() {
		_, err := r.post("/s/s9"+completionsPath, jsonObject{
			"prompt":     newSampler(1).tokenIDs(20),
			"max_tokens": 400,
			"ignore_eos": true,
			"stream":     true,
		})
		open <- err
	}()
	r.awaitInFlight(t, 1)

	r.signalAndWait(t, syscall.SIGKILL)
	if err := <-open; err == nil {
		t.Fatal("the last call had ended: nothing was interrupted")
	}

	// Two sessions of three turns had ended.
	made := mustRunReprise(t, "record", "finish", r.out+".journal", "--out", r.out)
	if !strings.Contains(made.stderr, "6 calls (6 with token ids)") || !strings.Contains(made.stderr, "incomplete") {
		t.Errorf("the trace is made of\n%s", made.stderr)
	}
	checkSaid(t, replayOf(t, r.out, s), said)
}

// replayOf replays a recording and checks that the replay is exact.
func replayOf(t *testing.T, path string, s *Server, flags ...string) replayResult {
	t.Helper()
	out := filepath.Join(t.TempDir(), "run")
	mustRunReprise(t, append([]string{"replay", path, "--target", s.URL, "--tokens", "exact", "--out", out, "-q"}, flags...)...)
	return readRun(t, out)
}

// checkSaid compares the replayed outputs with those that the recorder's clients received.
func checkSaid(t *testing.T, r replayResult, said map[string][]int) {
	t.Helper()
	got, want := sortedOutputIDs(r), make([]string, 0, len(said))
	for _, ids := range said {
		want = append(want, fmt.Sprint(ids))
	}
	slices.Sort(want)

	if !r.Faithful || !slices.Equal(got, want) {
		t.Errorf("faithful %v, outputs\n%v\nthe clients saw\n%v", r.Faithful, got, want)
	}
}

// sortedOutputIDs returns the output ids of all calls, ignoring call names.
func sortedOutputIDs(r replayResult) []string {
	var all []string
	for _, call := range r.calls {
		all = append(all, fmt.Sprint(call.IDs))
	}
	slices.Sort(all)
	return all
}

// A replay uses the recorded experts, whether the server returned them or wrote them to a file.
func TestRecordedExpertsAreForced(t *testing.T) {
	for _, c := range []struct {
		name     string
		server   *Server
		stream   bool // streamed completions carry no experts
		verified bool // the server says which experts it used
	}{
		{"returned by V2", MoEV2, false, true},
		{"kept by V2", MoEV2, true, true},
		{"kept by V1", MoEV1, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := startServer(t, c.server)
			r := startRecorder(t, s, "--routes-dir", s.Routes)
			said := agentTurns(t, r, 2, c.stream)
			r.signalAndWait(t, syscall.SIGINT)

			run := replayOf(t, r.out, s, "--experts", "exact", "--routes-dir", s.Routes)
			checkSaid(t, run, said)

			f := run.Fidelity
			verified := 0
			if c.verified {
				verified = f.ForcedExperts
			}
			if want := expertsOf(t, r.out, run); f.PlannedExperts != want || f.ForcedExperts != want || f.VerifiedExperts != verified {
				t.Errorf("experts: %+v, want %d of them", f, want)
			}
			expect.Equal(t, "the plug-in's own count", run.Servers[0].Counters["experts_forced"], f.ForcedExperts)
			checkSimulatedByIDs(t, r.out)
		})
	}
}

// checkSimulatedByIDs checks that a recording of tiny-moe has no holes, and that a simulation counts its ids.
func checkSimulatedByIDs(t *testing.T, path string) {
	t.Helper()
	expect.Says(t, "trace experts", mustRunReprise(t, "trace", "experts", path).stdout, "positions with ids, 0 without")
	o := mustRunReprise(t, "simulate", path, "--gpu", "l4", "--model", filepath.Join(installDir, "models", "tiny-moe"), "--set", "latency.experts.ids=true", "-v")
	expect.Says(t, "simulate", o.stdout+o.stderr, "recorded*ids")
}

// expertsOf counts the expert choices in a replay of a recording: computed positions × layers.
func expertsOf(t *testing.T, path string, run replayResult) int {
	t.Helper()
	var about struct {
		Calls  int `json:"calls"`
		Input  int `json:"input_tokens"`
		Output int `json:"output_tokens"`
	}
	if err := json.Unmarshal([]byte(mustRunReprise(t, "trace", "info", path, "--json").stdout), &about); err != nil {
		t.Fatal(err)
	}

	for _, call := range run.calls {
		about.Input -= call.Cached
	}
	return (about.Input + about.Output - about.Calls) * moeLayers
}
