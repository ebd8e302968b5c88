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

	"github.com/reprise-sim/reprise/internal/replay/record"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/serverprocess"
)

// recorderProcess is a running `reprise record`; to a client it is a server.
type recorderProcess struct {
	Server
	cmd *exec.Cmd
	out string
}

func startRecorder(t *testing.T, upstream *Server, flags ...string) *recorderProcess {
	t.Helper()
	program, err := buildReprise()
	if err != nil {
		t.Fatal(err)
	}
	port, err := serverprocess.FreePort()
	if err != nil {
		t.Fatal(err)
	}

	r := &recorderProcess{out: filepath.Join(t.TempDir(), "t.jsonl.zst")}
	listen := "127.0.0.1:" + strconv.Itoa(port)
	r.URL = "http://" + listen
	args := []string{"record", "--upstream", upstream.URL, "--listen", listen, "--out", r.out}
	r.cmd = exec.Command(program, append(args, flags...)...)
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = r.cmd.Process.Kill() // it may have ended
		_ = r.cmd.Wait()
	})

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := serverprocess.AwaitURL(ctx, r.URL+"/reprise/v1/status"); err != nil {
		t.Fatal(err)
	}
	return r
}

// awaitInFlight waits until exactly n calls are in flight.
func (r *recorderProcess) awaitInFlight(t *testing.T, n int) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for ; time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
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
		sampler := newSampler(uint64(9000 + k))
		prompt := sampler.tokenIDs(40)
		for turn := range turns {
			path := fmt.Sprintf("/s/s%d%s", k, completionsPath)
			answer, err := r.postChecked(path, jsonObject{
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
			said[k][fmt.Sprintf("s%d/%d", k, turn)] = answer.ids
			prompt = slices.Concat(prompt, answer.ids, sampler.tokenIDs(12))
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
	recorder := startRecorder(t, s)
	said := agentTurns(t, recorder, 3, true)
	recorder.awaitInFlight(t, 0)

	openCallErr := make(chan error, 1)
	go func() {
		_, err := recorder.post("/s/s9"+completionsPath, jsonObject{
			"prompt":     newSampler(1).tokenIDs(20),
			"max_tokens": 400,
			"ignore_eos": true,
			"stream":     true,
		})
		openCallErr <- err
	}()
	recorder.awaitInFlight(t, 1)

	recorder.signalAndWait(t, syscall.SIGKILL)
	if err := <-openCallErr; err == nil {
		t.Fatal("the last call had ended: nothing was interrupted")
	}

	// Two sessions of three turns had ended.
	made := mustRunReprise(t, "record", "finish", recorder.out+".journal", "--out", recorder.out)
	if !strings.Contains(made.stderr, "6 calls (6 with token ids)") || !strings.Contains(made.stderr, "incomplete") {
		t.Errorf("the trace is made of\n%s", made.stderr)
	}
	checkSaid(t, replayOf(t, recorder.out, s), said)
}

// replayOf replays a recording and checks that the replay is exact.
func replayOf(t *testing.T, path string, s *Server, flags ...string) replayResult {
	t.Helper()
	out := filepath.Join(t.TempDir(), "run")
	args := []string{"replay", path, "--target", s.URL, "--tokens", "exact", "--out", out, "-q"}
	mustRunReprise(t, append(args, flags...)...)
	return readRun(t, out)
}

// checkSaid compares the replayed outputs with those that the recorder's clients received.
func checkSaid(t *testing.T, r replayResult, said map[string][]int) {
	t.Helper()
	got := sortedOutputIDs(r)
	want := make([]string, 0, len(said))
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
		{name: "returned by V2", server: MoEV2, stream: false, verified: true},
		{name: "kept by V2", server: MoEV2, stream: true, verified: true},
		{name: "kept by V1", server: MoEV1, stream: true, verified: false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := startServer(t, c.server)
			recorder := startRecorder(t, s, "--routes-dir", s.Routes)
			said := agentTurns(t, recorder, 2, c.stream)
			recorder.signalAndWait(t, syscall.SIGINT)

			run := replayOf(t, recorder.out, s, "--experts", "exact", "--routes-dir", s.Routes)
			checkSaid(t, run, said)

			f := run.Fidelity
			verified := 0
			if c.verified {
				verified = f.ForcedExperts
			}
			want := expertsOf(t, recorder.out, run)
			if f.PlannedExperts != want || f.ForcedExperts != want || f.VerifiedExperts != verified {
				t.Errorf("experts: %+v, want %d of them", f, want)
			}
			expect.Equal(t, "the plug-in's own count", run.Servers[0].Counters["experts_forced"], f.ForcedExperts)
			checkSimulatedByIDs(t, recorder.out)
		})
	}
}

// checkSimulatedByIDs checks that a recording of tiny-moe has no holes, and that a simulation counts its ids.
func checkSimulatedByIDs(t *testing.T, path string) {
	t.Helper()
	expect.Says(t, "trace experts", mustRunReprise(t, "trace", "experts", path).stdout, "positions with ids, 0 without")

	model := filepath.Join(installDir, "models", "tiny-moe")
	o := mustRunReprise(t, "simulate", path, "--gpu", "l4", "--model", model, "--set", "latency.experts.ids=true", "-v")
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
	info := mustRunReprise(t, "trace", "info", path, "--json")
	if err := json.Unmarshal([]byte(info.stdout), &about); err != nil {
		t.Fatal(err)
	}

	for _, call := range run.calls {
		about.Input -= call.Cached
	}
	return (about.Input + about.Output - about.Calls) * moeLayers
}
