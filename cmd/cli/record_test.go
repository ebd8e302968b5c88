package cli

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// stderrLines collects a program's stderr by line.
type stderrLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *stderrLines) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// startRecorder starts the recorder and returns its address.
func startRecorder(t *testing.T, args ...string) (cmd *exec.Cmd, address string, stderr *stderrLines, ended chan struct{}) {
	t.Helper()
	return startListening(t, exec.Command("reprise", append([]string{"record", "--listen", "127.0.0.1:0"}, args...)...))
}

// startListening starts a command that records, plays or serves.
func startListening(t *testing.T, cmd *exec.Cmd) (_ *exec.Cmd, address string, stderr *stderrLines, ended chan struct{}) {
	t.Helper()
	pipe, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })

	stderr = &stderrLines{}
	ended = make(chan struct{})
	found := make(chan string, 1)
	go func() {
		defer close(ended)
		listens := regexp.MustCompile(`(?:recording|playing|serving \S+ on) (http://[^\s,]+)`)
		for lines := bufio.NewScanner(pipe); lines.Scan(); {
			stderr.mu.Lock()
			stderr.text.WriteString(lines.Text() + "\n")
			stderr.mu.Unlock()
			if m := listens.FindStringSubmatch(lines.Text()); m != nil {
				found <- m[1]
			}
		}
	}()

	select {
	case address = <-found:
	case <-ended:
		t.Fatal("the recorder has ended: ", stderr)
	}
	return cmd, address, stderr, ended
}

// startFakeUpstream starts a server that returns token ids, and stalls on the prompt "slow".
func startFakeUpstream(t *testing.T) (url string) {
	release := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		if strings.Contains(string(body), "slow") {
			<-release
		}
		fmt.Fprint(w, `{"id":"1","choices":[{"index":0,"text":"ok","finish_reason":"stop","prompt_token_ids":[1,2,3],"token_ids":[4,5]}],"usage":{"prompt_tokens":3,"completion_tokens":2}}`)
	}))
	t.Cleanup(func() {
		close(release)
		s.CloseClientConnections()
		s.Close()
	})
	return s.URL
}

// postCompletion sends a completion and reads the whole answer.
func postCompletion(t *testing.T, address, prompt string) {
	t.Helper()
	resp, err := http.Post(address+"/v1/completions", "application/json", strings.NewReader(`{"model":"m","prompt":"`+prompt+`"}`))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.ReadAll(resp.Body); err != nil {
		t.Fatal(err)
	}
}

func TestARecordingEndsWithCtrlC(t *testing.T) {
	out := filepath.Join(t.TempDir(), "t.jsonl.zst")
	cmd, address, stderr, ended := startRecorder(t, "--upstream", startFakeUpstream(t), "--out", out)
	postCompletion(t, address, "one")
	postCompletion(t, address, "two")

	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	<-ended
	if err := cmd.Wait(); err != nil {
		t.Fatal(err, stderr)
	}

	if !strings.Contains(stderr.String(), "2 tasks, 2 calls (2 with token ids), 0 tool runs") {
		t.Error(stderr)
	}
	if _, err := os.Stat(out + ".journal"); !os.IsNotExist(err) {
		t.Error("the journal was not removed: ", err)
	}

	var stdout, complaints strings.Builder
	if code := run([]string{"trace", "validate", out}, nil, &stdout, &complaints); code != exitOK {
		t.Error(code, complaints.String())
	}
}

// A recorder that is its own upstream would forward requests in a loop.
func TestARecorderRefusesItselfAsUpstream(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, err := net.SplitHostPort(free.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if err := free.Close(); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ listen, host string }{
		{"127.0.0.1:", "localhost"},
		{":", "127.0.0.1"},
		{"127.0.0.1:", "0.0.0.0"},
	} {
		out := filepath.Join(t.TempDir(), "t.jsonl")
		var stdout, output strings.Builder
		args := []string{"record", "--upstream", "http://" + c.host + ":" + port, "--listen", c.listen + port, "--out", out}

		code := run(args, nil, &stdout, &output)

		if code != exitBadInput || !strings.Contains(output.String(), " is where the recorder itself listens") {
			t.Errorf("%+v: %d %s", c, code, output.String())
		}
	}
}

func TestARecordingWithoutATraceNamesTheJournal(t *testing.T) {
	out := filepath.Join(t.TempDir(), "t.jsonl")
	cmd, address, stderr, ended := startRecorder(t, "--upstream", startFakeUpstream(t), "--out", out)
	postCompletion(t, address, "one")
	if err := os.Mkdir(out, 0o700); err != nil { // blocks the trace's path
		t.Fatal(err)
	}

	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	<-ended
	_ = cmd.Wait() // the exit code is checked below

	want := "Recover what was recorded: reprise record finish " + out + ".journal --out FILE\n"
	if code := cmd.ProcessState.ExitCode(); code != exitFailed || !strings.Contains(stderr.String(), want) {
		t.Errorf("code %d, %s; want %d and %s", code, stderr, exitFailed, want)
	}
	if _, err := os.Stat(out + ".journal"); err != nil {
		t.Error(err)
	}
}

// After kill -9, every finished call is on disk.
func TestAKilledRecorderLosesNoCallThatHadEnded(t *testing.T) {
	out := filepath.Join(t.TempDir(), "t.jsonl")
	cmd, address, stderr, ended := startRecorder(t, "--upstream", startFakeUpstream(t), "--out", out)
	const calls = 20
	for i := range calls {
		postCompletion(t, address, fmt.Sprint("call ", i))
	}

	// One more call stalls at the server. Wait until the journal has its beginning.
	go func() {
		resp, err := http.Post(address+"/v1/completions", "application/json", strings.NewReader(`{"prompt":"slow"}`))
		if err == nil {
			resp.Body.Close()
		}
	}()
	journal := out + ".journal"
	for begun := 0; begun <= calls; {
		text, err := os.ReadFile(journal)
		if err != nil {
			t.Fatal(err)
		}
		begun = strings.Count(string(text), `{"begin":`)
	}

	if err := cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	<-ended
	_ = cmd.Wait() // it was killed
	if _, err := os.Stat(out); !os.IsNotExist(err) {
		t.Fatal("there is a trace already: ", err)
	}

	var stdout, output strings.Builder
	code := run([]string{"record", "--upstream", "http://localhost:1", "--out", out}, nil, &stdout, &output)
	if code != exitBadInput || !strings.Contains(output.String(), "record finish") {
		t.Errorf("a new recording over the journal: %d %s", code, output.String())
	}

	output.Reset()
	code = run([]string{"record", "finish", journal, "--out", out}, nil, &stdout, &output)
	if code != exitOK {
		t.Fatal(code, output.String(), stderr)
	}
	for _, want := range []string{
		fmt.Sprintf("%d tasks, %[1]d calls (%[1]d with token ids)", calls),
		"the recording is incomplete: the recorder was stopped before it could end", "incomplete: 1 call was in flight",
	} {
		if !strings.Contains(output.String(), want) {
			t.Errorf("%s\nwant %q", output.String(), want)
		}
	}
}

// A second Ctrl-C skips the wait for open calls and prints the recovery command.
func TestTheSecondCtrlCOfARecordingNamesTheJournal(t *testing.T) {
	out := filepath.Join(t.TempDir(), "t.jsonl")
	cmd, address, stderr, ended := startRecorder(t, "--upstream", startFakeUpstream(t), "--out", out)
	postCompletion(t, address, "one")

	// A second call stalls at the server. Wait until the journal has its beginning.
	go func() {
		resp, err := http.Post(address+"/v1/completions", "application/json", strings.NewReader(`{"prompt":"slow"}`))
		if err == nil {
			resp.Body.Close()
		}
	}()
	journal := out + ".journal"
	for begun := 0; begun < 2; {
		text, err := os.ReadFile(journal)
		if err != nil {
			t.Fatal(err)
		}
		begun = strings.Count(string(text), `{"begin":`)
	}

	// Send the signals one at a time, because two pending ones are merged.
	for over := false; !over; {
		if err := cmd.Process.Signal(os.Interrupt); err != nil {
			break
		}
		select {
		case <-ended:
			over = true
		case <-time.After(50 * time.Millisecond):
		}
	}
	<-ended
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != exitInterrupted {
		t.Fatal(err, stderr)
	}

	finish := "record finish " + journal + " --out " + out
	if !strings.Contains(stderr.String(), "waiting for 1 call in flight, 10s at most; Ctrl-C stops waiting") {
		t.Error(stderr)
	}
	if !strings.Contains(stderr.String(), "reprise "+finish) || strings.Contains(stderr.String(), noFileMessage) {
		t.Error(stderr)
	}

	var stdout, output strings.Builder
	code := run(strings.Fields(finish), nil, &stdout, &output)
	if code != exitOK || !strings.Contains(output.String(), "1 task, 1 call ") {
		t.Error(code, output.String())
	}
}
