//go:build linux

package suite

import (
	"io"
	"os/exec"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestServersThatNeverStartFailWhenTheGivenTimeIsOver(t *testing.T) {
	run := runOn(t, "h200-sxm", "qwen3-8b")
	options := run.Options
	options.Models = []*arch.Model{run.model}
	options.OutDir = t.TempDir()
	options.Progress = io.Discard
	options.TimePerModel = time.Millisecond
	options.Command = func(Launch) *exec.Cmd { return exec.Command("sleep", "3600") }

	table, err := Run(t.Context(), options)

	expect.Equal(t, "result", table.Cell("result", "qwen3-8b"), "FAILED")
	expect.Says(t, "error", err, "time of 1ms is over")
}

func TestPlainOnlyStartsNoServerThatForces(t *testing.T) {
	run := runOn(t, "h200-sxm", "qwen3-8b")
	options := run.Options
	options.Models = []*arch.Model{run.model}
	options.OutDir = t.TempDir()
	options.Progress = io.Discard
	options.TimePerModel = time.Minute
	options.PlainOnly = true

	var roles []Role
	options.Command = func(launch Launch) *exec.Cmd {
		roles = append(roles, launch.Role)
		return exec.Command("false")
	}

	_, err := Run(t.Context(), options)

	expect.Says(t, "error", err, "plain server: the server ended at its start")
	expect.Equal(t, "servers", roles, []Role{Plain})
}
