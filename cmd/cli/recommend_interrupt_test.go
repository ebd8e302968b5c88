package cli

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func TestAnInterruptedRecommendationShowsItsBestFleet(t *testing.T) {
	slow.Skip(t)
	cmd := exec.Command("reprise", strings.Fields("recommend --input 3000 --output 400 --rate 4 --model qwen3-32b --gpu h200-sxm --slo ttft<=2s,tpot<=40ms --attain 90% --jobs 1")...)
	var screen strings.Builder
	cmd.Stdout = &screen
	stderr, err := cmd.StderrPipe()
	if err != nil || cmd.Start() != nil {
		t.Fatal("the program did not start", err)
	}

	signalled := false
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if !signalled && strings.Contains(lines.Text(), "best so far:") {
			signalled = cmd.Process.Signal(os.Interrupt) == nil
		}
	}
	_ = cmd.Wait() // the exit code is checked below

	shown := strings.Contains(screen.String(), "is not confirmed") && strings.Contains(screen.String(), "× qwen3-32b on h200-sxm")
	if code := cmd.ProcessState.ExitCode(); code != exitInterrupted || !shown {
		t.Errorf("exit %d:\n%s", code, &screen)
	}
}
