//go:build unix

package cli

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// defineCall gives a shell script the command "call PROMPT".
const defineCall = `call() { curl -s -o /dev/null "$OPENAI_BASE_URL/completions" -d "{\"prompt\":\"$1\"}"; }; `

// shellRecording is a run of the recorder with a shell script as its agent.
type shellRecording struct {
	*exec.Cmd
	screen *bufio.Reader
}

func newShellRecording(t *testing.T, script string) *shellRecording {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip(err)
	}

	cmd := exec.CommandContext(t.Context(),
		"reprise", "record", "--upstream", startFakeUpstream(t), "--out", "t.jsonl", "--", "sh", "-c", defineCall+script)
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GORACE=" + os.Getenv("GORACE")}
	return &shellRecording{Cmd: cmd}
}

// startWithoutTerminal returns the reading end of the output. Standard input stays open until the test ends.
func (r *shellRecording) startWithoutTerminal(t *testing.T) io.Closer {
	input, keyboard, err := os.Pipe()
	expect.NoError(t, err)
	defer input.Close()
	t.Cleanup(func() { keyboard.Close() })
	output, err := r.StdoutPipe()
	expect.NoError(t, err)

	r.Stdin = input
	r.Stderr = r.Stdout
	r.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	r.screen = bufio.NewReader(output)
	expect.NoError(t, r.Start())
	return output
}

// awaitLine returns the next line of the output that contains text.
func (r *shellRecording) awaitLine(t *testing.T, text string) string {
	t.Helper()
	for {
		line, err := r.screen.ReadString('\n')
		expect.NoError(t, err)
		if strings.Contains(line, text) {
			return line
		}
	}
}

func (r *shellRecording) expectEnd(t *testing.T, status, numCalls int) {
	t.Helper()
	_ = r.Wait() // the status is checked below
	expect.Equal(t, "exit status", r.ProcessState.ExitCode(), status)

	trace, err := os.ReadFile(filepath.Join(r.Dir, "t.jsonl"))
	expect.NoError(t, err)
	expect.Equal(t, "recorded calls", strings.Count(string(trace), `"kind":"llm"`), numCalls)
}

func TestCtrlCReachesTheAgentOnceAndTheRecordingGoesOn(t *testing.T) {
	recording := newShellRecording(t, `
		trap 'count=$((count+1))' INT
		call one; echo ready
		until [ "$count" ]; do sleep 0.05; done
		call two; echo "interrupts: $count"
		read prompt; call "$prompt"`)
	terminal, err := pty.Start(recording.Cmd)
	expect.NoError(t, err)
	defer terminal.Close()
	recording.screen = bufio.NewReader(terminal)

	recording.awaitLine(t, "ready")
	_, err = terminal.WriteString("\x03")
	expect.NoError(t, err)
	expect.Says(t, "the agent", recording.awaitLine(t, "interrupts:"), "interrupts: 1")

	_, err = terminal.WriteString("three\n")
	expect.NoError(t, err)
	recording.expectEnd(t, 0, 3)
}

func TestASignalIsPassedOnAndTheTraceIsWritten(t *testing.T) {
	for _, sent := range stopSignals() {
		recording := newShellRecording(t, "call one; echo ready; read never")
		output := recording.startWithoutTerminal(t)
		recording.awaitLine(t, "ready")

		// The signal ends a reader such as tee too.
		expect.NoError(t, output.Close())
		expect.NoError(t, recording.Process.Signal(sent))

		recording.expectEnd(t, 128+int(sent.(syscall.Signal)), 1)
	}
}

func TestARecorderWithoutACommandOutlivesTheReaderOfItsOutput(t *testing.T) {
	recording := newShellRecording(t, "")
	recording.Args = append(recording.Args[:slices.Index(recording.Args, "--")], "--listen", "127.0.0.1:0")
	output := recording.startWithoutTerminal(t)
	address := regexp.MustCompile(`http://[\d.:]+`).FindString(recording.awaitLine(t, "recording http"))
	response, err := http.Post(address+"/v1/completions", "application/json", strings.NewReader(`{"prompt":"one"}`))
	expect.NoError(t, err)
	_, err = io.Copy(io.Discard, response.Body)
	expect.NoError(t, errors.Join(err, response.Body.Close()))

	expect.NoError(t, output.Close())
	expect.NoError(t, recording.Process.Signal(os.Interrupt))

	recording.expectEnd(t, 0, 1)
	_, err = os.Stat(filepath.Join(recording.Dir, "t.jsonl.journal"))
	expect.Equal(t, "the journal is gone", errors.Is(err, os.ErrNotExist), true)
}

func TestAnAgentThatIgnoresSIGTERMIsKilled(t *testing.T) {
	slow.Skip(t)
	t.Parallel()
	recording := newShellRecording(t, "trap '' TERM; call one; echo ready; read never")
	recording.startWithoutTerminal(t)
	recording.awaitLine(t, "ready")

	expect.NoError(t, recording.Process.Signal(syscall.SIGTERM))

	recording.expectEnd(t, 128+int(syscall.SIGKILL), 1)
}

func TestTheTraceIsWrittenHoweverTheAgentEnds(t *testing.T) {
	for name, c := range map[string]struct {
		ending string
		status int
	}{
		"a failure":                {ending: "exit 7", status: 7},
		"a crash":                  {ending: "kill -KILL $$", status: 128 + 9},
		"a child that outlives it": {ending: "exec 3<&0; cat <&3 &", status: 0},
	} {
		t.Run(name, func(t *testing.T) {
			recording := newShellRecording(t, "call one; call two; "+c.ending)

			recording.startWithoutTerminal(t)

			recording.expectEnd(t, c.status, 2)
		})
	}
}

func TestAProxyVariableCarriesNoCallPastTheRecorder(t *testing.T) {
	recording := newShellRecording(t, "call one")
	recording.Env = append(recording.Env, "http_proxy="+startFakeUpstream(t), "no_proxy=intranet")

	recording.startWithoutTerminal(t)

	recording.expectEnd(t, 0, 1)
}
