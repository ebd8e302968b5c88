//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// These suffixes mark a workload that another program runs.
const (
	nvidiaSuffix   = "-nvidia"
	baselineSuffix = "-baseline"
)

// job is a workload and the program that runs it: a build of reprise, or a peer.
type job struct {
	workload
	program string
	peer    []string // a command line with {trace}, {instances} and {out}
	summary bool     // the peer writes a summary.json
}

// result is the figures of a run, or their medians.
type result struct {
	Workload string  `json:"workload"`
	CPUS     float64 `json:"cpu_s"`  // user and system time of the process
	WallS    float64 `json:"wall_s"` // elapsed time of the process
	PeakMiB  float64 `json:"peak_mib"`
	Requests int64   `json:"requests"`
	Against  string  `json:"against,omitempty"`
	Ratio    float64 `json:"cpu_ratio,omitempty"`
}

// run runs the job once, into a new folder.
func (j *job) run(trace, out string) (result, error) {
	fill := func(words []string) (args []string) {
		places := strings.NewReplacer("{trace}", trace, "{instances}", "8", "{out}", out)
		for _, arg := range words {
			args = append(args, places.Replace(arg))
		}
		return args
	}
	switch {
	case j.peer != nil:
		return j.process(fill(j.peer), out, j.summary)
	case j.screen:
		return j.process(slices.Concat([]string{j.program}, fill(j.command)), out, false)
	case j.command != nil:
		return j.process(slices.Concat([]string{j.program}, fill(j.command), []string{"--quiet", "--json"}), out, false)
	case j.sizes == 0:
		return j.reprise(trace, out, append([]string{"simulate"}, j.flags...)...)
	case j.oneByOne:
		return j.eachSize(trace, out)
	}
	return j.reprise(trace, out, "fleet", fmt.Sprintf("--instances=1..%d", j.sizes))
}

// eachSize simulates each fleet size in its own process. Wall time is the sum ÷ cores.
func (j *job) eachSize(trace, out string) (sum result, err error) {
	for n := 1; n <= j.sizes; n++ {
		one := *j
		one.settings = append(slices.Clone(j.settings), "cluster.num_instances="+strconv.Itoa(n))
		r, err := one.reprise(trace, out, "simulate")
		if err != nil {
			return r, err
		}
		r.CPUS, r.PeakMiB = sum.CPUS+r.CPUS, max(sum.PeakMiB, r.PeakMiB)
		r.WallS = sum.WallS + r.WallS/float64(runtime.GOMAXPROCS(0))
		sum = r
	}
	return sum, nil
}

func (j *job) reprise(trace, out string, command ...string) (result, error) {
	args := slices.Concat([]string{j.program}, command, []string{"--quiet", "--out", out, "--trace", trace})
	for _, s := range j.settings {
		args = append(args, "--set", s)
	}
	return j.process(args, out, true)
}

// process times one command in a fresh process.
func (j *job) process(args []string, out string, checks bool) (result, error) {
	if err := os.RemoveAll(out); err != nil {
		return result{}, err
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), j.env...)
	started := time.Now()
	output := &watcher{job: j, cmd: cmd}
	cmd.Stdout = output
	cmd.Stderr = output
	err := cmd.Run()
	wall := time.Since(started)
	isAnswer := output.hasStopped || j.mayFindNone && cmd.ProcessState.ExitCode() == 3
	if err != nil && !isAnswer {
		return result{}, fmt.Errorf("%w: %s", err, output.text)
	}
	r := result{
		Workload: j.name, Against: j.against, Requests: j.requests(), WallS: wall.Seconds(),
		CPUS:    (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(),
		PeakMiB: float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024,
	}
	if checks {
		return r, j.check(out)
	}
	return r, nil
}

// watcher keeps the output of a job's process, and stops that if it only runs until its answer.
type watcher struct {
	job        *job
	cmd        *exec.Cmd
	text       []byte
	hasStopped bool
}

func (w *watcher) Write(p []byte) (int, error) {
	w.text = append(w.text, p...)
	if w.job.untilAnswer && !w.hasStopped && bytes.Contains(w.text, []byte("reprise: answer:")) {
		w.hasStopped = w.cmd.Process.Kill() == nil
	}
	return len(p), nil
}

func (w *workload) requests() int64 { return max(1, w.scale) * w.trace.requests }

// check compares the summary of a run with what the workload must give.
func (w *workload) check(dir string) error {
	var s struct {
		Completed  int64   `json:"completed_requests"`
		DurationMs float64 `json:"duration_ms"`
		TTFTMs     float64 `json:"mean_ttft_ms"`
		Reuse      float64 `json:"prefix_cache_reused_ratio"`
		Load       struct {
			Users   int
			Reached bool
		}
	}
	text, err := os.ReadFile(filepath.Join(dir, "summary.json"))
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	switch got := (figures{s.DurationMs, s.TTFTMs, s.Reuse}); {
	case err != nil:
		return err
	case w.users > 0:
		if s.Load.Users != w.users || !s.Load.Reached {
			return fmt.Errorf("the load is %+v, want %d steady users", s.Load, w.users)
		}
	case s.Completed != w.requests():
		return fmt.Errorf("%d requests completed, want %d", s.Completed, w.requests())
	case !w.want.agree(got):
		return fmt.Errorf("the results are %+v, want %+v", got, w.want)
	}
	return nil
}
