//go:build linux

package suite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/serverprocess"
)

// runReprise runs a command in a server's folder, and returns the JSON that it prints.
// The command line and all its output are kept in NAME.txt.
func (r *modelRun) runReprise(ctx context.Context, s *server, name string, args ...string) (gjson.Result, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, r.Reprise, slices.Concat(args, []string{"--json"})...)
	cmd.Dir = s.dir
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 3 * time.Second

	runErr := cmd.Run()
	if runErr != nil {
		details := serverprocess.LastLines(stderr.String(), 8)
		runErr = fmt.Errorf("%s/%s: %w\n%s", s.role, name, errors.Join(runErr, context.Cause(ctx)), details)
	}

	transcript := fmt.Sprintf("$ reprise %s\n%s%s", strings.Join(cmd.Args[1:], " "), &stderr, &stdout)
	writeErr := os.WriteFile(filepath.Join(s.dir, name+".txt"), []byte(transcript), 0o644)
	return gjson.ParseBytes(stdout.Bytes()), errors.Join(runErr, writeErr)
}

// replay is replayRepeatedly for one repetition, whose results it returns.
func (r *modelRun) replay(ctx context.Context, s *server, name string, args ...string) (gjson.Result, error) {
	results, err := r.replayRepeatedly(ctx, s, name, args...)
	return results.Get("repetitions.0"), err
}

// replayRepeatedly writes a run of the given name. It fails if any call differs from what the flags ask for.
func (r *modelRun) replayRepeatedly(ctx context.Context, s *server, name string, args ...string) (gjson.Result, error) {
	return r.runReprise(ctx, s, name, slices.Concat([]string{"replay", "--target", s.url, "--out", name}, args)...)
}

// simulate predicts a trace or a run for the timed servers.
func (r *modelRun) simulate(ctx context.Context, s *server, name string, args ...string) (gjson.Result, error) {
	return r.runReprise(ctx, s, name, slices.Concat([]string{"simulate"}, args, r.systemFlags())...)
}

// systemFlags describes a timed server to Reprise.
func (r *modelRun) systemFlags() []string {
	serverCommand := "vllm serve ../" + modelFolder + " " + strings.Join(r.limitFlags(), " ")
	return slices.Concat([]string{"--gpu", r.GPU.Name, "--server-command", serverCommand}, r.PredictionFlags)
}
