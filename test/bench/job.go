//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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

// job is a workload and the program that runs it: a build of reprise, or another simulator, which is called a peer.
type job struct {
	workload
	program           string
	peerCommand       []string // a command line with {trace}, {instances} and {out}
	peerWritesSummary bool     // as summary.json
}

// runResult holds the measurements of a run, or their medians.
type runResult struct {
	Workload string  `json:"workload"`
	CPUS     float64 `json:"cpu_s"`  // user and system time of the process
	WallS    float64 `json:"wall_s"` // elapsed time of the process
	PeakMiB  float64 `json:"peak_mib"`
	Requests int64   `json:"requests"`
	Against  string  `json:"against,omitempty"`
	Ratio    float64 `json:"cpu_ratio,omitempty"`
}

// run runs the job once, into a new folder.
func (j *job) run(trace, out string) (runResult, error) {
	expand := func(template []string) (args []string) {
		placeholders := strings.NewReplacer("{trace}", trace, "{instances}", "8", "{out}", out)
		for _, arg := range template {
			args = append(args, placeholders.Replace(arg))
		}
		return args
	}

	if err := os.RemoveAll(out); err != nil {
		return runResult{}, err
	}
	if j.setup != nil {
		if output, err := exec.Command(j.program, expand(j.setup)...).CombinedOutput(); err != nil {
			return runResult{}, fmt.Errorf("%w: %s", err, output)
		}
	}

	switch {
	case j.peerCommand != nil:
		return j.timeProcess(expand(j.peerCommand), out, j.peerWritesSummary)
	case j.printsScreen:
		return j.timeProcess(slices.Concat([]string{j.program}, expand(j.command)), out, false)
	case j.command != nil:
		return j.timeProcess(
			slices.Concat([]string{j.program}, expand(j.command), []string{"--quiet", "--json"}), out, false)
	case j.maxInstances == 0:
		return j.runReprise(trace, out, append([]string{"simulate"}, j.flags...)...)
	case j.oneByOne:
		return j.runEachSize(trace, out)
	}
	return j.runReprise(trace, out, "fleet", fmt.Sprintf("--instances=1..%d", j.maxInstances))
}

// runEachSize simulates each fleet size in its own process. Wall time is the sum ÷ cores.
func (j *job) runEachSize(trace, out string) (sum runResult, err error) {
	for n := 1; n <= j.maxInstances; n++ {
		if err := os.RemoveAll(out); err != nil {
			return sum, err
		}

		sizedJob := *j
		sizedJob.settings = append(slices.Clone(j.settings), "cluster.num_instances="+strconv.Itoa(n))
		r, err := sizedJob.runReprise(trace, out, "simulate")
		if err != nil {
			return r, err
		}
		r.CPUS, r.PeakMiB = sum.CPUS+r.CPUS, max(sum.PeakMiB, r.PeakMiB)
		r.WallS = sum.WallS + r.WallS/float64(runtime.GOMAXPROCS(0))
		sum = r
	}
	return sum, nil
}

func (j *job) runReprise(trace, out string, command ...string) (runResult, error) {
	args := slices.Concat([]string{j.program}, command, []string{"--quiet", "--out", out, "--trace", trace})
	for _, s := range j.settings {
		args = append(args, "--set", s)
	}
	return j.timeProcess(args, out, true)
}

// timeProcess times one command. With hasSummary, it also checks the summary that the command writes to the folder out.
func (j *job) timeProcess(args []string, out string, hasSummary bool) (runResult, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), j.env...)
	started := time.Now()
	output := &outputWatcher{job: j, cmd: cmd}
	cmd.Stdout = output
	cmd.Stderr = output
	err := cmd.Run()
	wall := time.Since(started)

	// Two errors are expected: the watcher has killed the process, or a search that is allowed to find no fleet has
	// exited with status 3.
	isAnswer := output.hasStopped || (j.mayFindNone && cmd.ProcessState.ExitCode() == 3)
	if err != nil && !isAnswer {
		return runResult{}, fmt.Errorf("%w: %s", err, output.text)
	}

	r := runResult{
		Workload: j.name, Against: j.relativeTo, Requests: j.numRequests(), WallS: wall.Seconds(),
		CPUS:    (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(),
		PeakMiB: float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024,
	}
	if hasSummary {
		return r, j.checkSummary(out)
	}
	return r, nil
}

// answerLine matches the line with which a search names its fleet.
var answerLine = regexp.MustCompile(`(?m)^reprise: found `)

// outputWatcher collects the output of a job's process.
// With stopsAtAnswer, it kills the process as soon as the answer is printed.
type outputWatcher struct {
	job        *job
	cmd        *exec.Cmd
	text       []byte
	hasStopped bool
}

func (w *outputWatcher) Write(p []byte) (int, error) {
	w.text = append(w.text, p...)
	if w.job.stopsAtAnswer && !w.hasStopped && answerLine.Match(w.text) {
		w.hasStopped = w.cmd.Process.Kill() == nil
	}
	return len(p), nil
}

func (w *workload) numRequests() int64 { return max(1, w.scale) * w.trace.numRequests }

// checkSummary compares the summary of a run with what the workload must give.
func (w *workload) checkSummary(dir string) error {
	var summary struct {
		Completed  int64   `json:"completed_requests"`
		DurationMs float64 `json:"duration_ms"`
		TTFTMs     float64 `json:"mean_ttft_ms"`
		TPOTMs     float64 `json:"mean_tpot_ms"`
		Reuse      float64 `json:"prefix_cache_reused_ratio"`
		Load       struct {
			Users   int
			Reached bool
		}
	}

	text, err := os.ReadFile(filepath.Join(dir, "summary.json"))
	if err == nil {
		err = json.Unmarshal(text, &summary)
	}

	switch got := (summaryMetrics{summary.DurationMs, summary.TTFTMs, summary.TPOTMs, summary.Reuse}); {
	case err != nil:
		return err
	case w.numUsers > 0:
		if summary.Load.Users != w.numUsers || !summary.Load.Reached {
			return fmt.Errorf("the load is %+v, want %d steady users", summary.Load, w.numUsers)
		}
	case summary.Completed != w.numRequests():
		return fmt.Errorf("%d requests completed, want %d", summary.Completed, w.numRequests())
	case !w.want.matches(got, w.tolerance):
		return fmt.Errorf("the results are %+v, want %+v", got, w.want)
	}
	return nil
}
