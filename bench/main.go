// Bench measures whole runs of the program: each workload in a fresh process,
// which parses its trace, simulates it and writes summary.json and
// per_request.csv. It prints a table and writes bench/out/bench.json.
//
//	go run ./bench                 all workloads, medians of 7 interleaved runs
//	go run ./bench -only B,E -n 5  some of them
//	go run ./bench -before OLD     also against another build
//
// Workloads A to E and M1 are those on which AISimulate was timed.
// Their check values prove that the work is the same.
package main

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

func main() {
	only := flag.String("only", "", "comma-separated workloads; default: all")
	runs := flag.Int("n", 7, "runs of each workload; medians are reported")
	before := flag.String("before", "", "another build of reprise to compare with")
	out := flag.String("out", filepath.Join("bench", "out"), "folder for traces, runs and bench.json")
	flag.Parse()
	if err := bench(*only, max(1, *runs), *out, *before); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// bench runs the chosen workloads and reports them.
func bench(only string, runs int, out, before string) error {
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	binary := filepath.Join(out, "reprise")
	build := exec.Command("go", "build", "-o", binary, "./cmd/reprise")
	build.Stderr = os.Stderr
	if err := build.Run(); err != nil {
		return fmt.Errorf("building the program: %w", err)
	}
	var jobs []job
	for i, w := range allWorkloads() {
		if only != "" && !slices.Contains(strings.Split(only, ","), w.name) {
			continue
		}
		jobs = append(jobs, job{w, binary})
		if w.name += beforeSuffix; before != "" && i < len(workloads) {
			jobs = append(jobs, job{w, before})
		}
	}
	results, err := measure(jobs, out, runs)
	if err != nil {
		return err
	}
	report(results)
	reportRatios(results)
	return write(filepath.Join(out, "bench.json"), results)
}

// job is a workload and the build that runs it.
type job struct {
	workload
	binary string
}

// result is the figures of a run, or their medians.
type result struct {
	Workload     string  `json:"workload"`
	LoopMs       float64 `json:"loop_ms"` // the event loop
	CPUS         float64 `json:"cpu_s"`   // user and system time of the process
	WallS        float64 `json:"wall_s"`  // of the process
	PeakMiB      float64 `json:"peak_mib"`
	Requests     int64   `json:"requests"`
	OutputTokens int64   `json:"output_tokens"`
}

// measure runs the jobs in turn, several times, so that a slow spell of the machine
// hits all alike.
func measure(jobs []job, out string, runs int) (results []result, err error) {
	all := make([][]result, len(jobs))
	for round := range runs {
		fmt.Fprintf(os.Stderr, "round %d of %d\n", round+1, runs)
		for i, j := range jobs {
			path, err := j.trace(j.binary, out)
			if err != nil {
				return nil, err
			}
			r, err := j.run(j.binary, path, filepath.Join(out, "run-"+j.name))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", j.name, err)
			}
			all[i] = append(all[i], r)
		}
	}
	for _, runs := range all {
		results = append(results, medians(runs))
	}
	return results, nil
}

// medians takes the median of each figure.
func medians(runs []result) result {
	figures := func(r *result) []*float64 { return []*float64{&r.LoopMs, &r.CPUS, &r.WallS, &r.PeakMiB} }
	median := runs[0]
	for i, figure := range figures(&median) {
		slices.SortFunc(runs, func(a, b result) int { return cmp.Compare(*figures(&a)[i], *figures(&b)[i]) })
		*figure = *figures(&runs[len(runs)/2])[i]
	}
	return median
}

// report prints the table.
func report(results []result) {
	t := table.NewWriter()
	t.SetOutputMirror(os.Stdout)
	t.SetStyle(table.StyleLight)
	t.AppendHeader(table.Row{"workload", "loop ms", "cpu s", "wall s", "peak MiB", "requests", "output tokens", "requests/s of loop"})
	for _, r := range results {
		t.AppendRow(table.Row{
			r.Workload, fmt.Sprintf("%.1f", r.LoopMs), fmt.Sprintf("%.3f", r.CPUS), fmt.Sprintf("%.3f", r.WallS),
			fmt.Sprintf("%.0f", r.PeakMiB), r.Requests, r.OutputTokens, fmt.Sprintf("%.0f", float64(r.Requests)/r.LoopMs*1000),
		})
	}
	t.Render()
}

func write(path string, results []result) error {
	text, err := json.MarshalIndent(results, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}
