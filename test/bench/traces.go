//go:build unix

package main

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

// traceSource is a trace that the benchmark writes once. It is plain text, which every program reads.
type traceSource struct {
	file        string
	numRequests int64
	write       func(w io.Writer, program string) error
}

// ensureFile returns the path of the trace in dir, and writes the file if it is missing.
// For the zero traceSource it returns "".
func (s *traceSource) ensureFile(program, dir string) (string, error) {
	if s.write == nil {
		return "", nil
	}

	path := filepath.Join(dir, s.file)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}

	// The file gets its name only once it is complete, because later runs reuse it.
	f, err := os.Create(path + ".tmp")
	if err != nil {
		return "", err
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	if err := s.write(w, program); err != nil {
		return "", fmt.Errorf("%s: %w", s.file, err)
	}
	if err := w.Flush(); err != nil {
		return "", err
	}
	return path, os.Rename(path+".tmp", path)
}

const mooncakeTrace = "bench/testdata/conversation_trace.jsonl.gz" // below REPRISE_DATA

// hourOfChat returns Mooncake's conversation trace and its expected results. Without REPRISE_DATA, it returns a similar
// generated trace and no expected results.
func hourOfChat() (traceSource, summaryMetrics) {
	dir := externaldata.Folder(externaldata.DataVariable)
	if dir == "" {
		return generatedTrace("long-prompts.jsonl", 12_000,
			"--spec", filepath.Join("examples", "long-prompts.yaml"), "--to", "mooncake"), summaryMetrics{}
	}
	return traceSource{"conversation_trace.jsonl", 12_031, func(w io.Writer, _ string) error {
		f, err := os.Open(filepath.Join(dir, mooncakeTrace))
		if err != nil {
			return err
		}
		defer f.Close()
		text, err := gzip.NewReader(f)
		if err == nil {
			_, err = io.Copy(w, text)
		}
		return err
	}}, summaryMetrics{3542950, 324.301, 8.09879, 0.0817436}
}

// generatedTrace returns a trace from `reprise trace generate`.
func generatedTrace(file string, requests int64, flags ...string) traceSource {
	return traceSource{file, requests, func(w io.Writer, program string) error {
		generate := exec.Command(program, append([]string{"trace", "generate", "--out", "-"}, flags...)...)
		generate.Stdout = w
		generate.Stderr = os.Stderr
		return generate.Run()
	}}
}

// reasoningTrace returns 20 sessions of 12 turns, whose outputs of 8,000 tokens stay in the context.
func reasoningTrace() traceSource {
	return generatedTrace("reasoning.jsonl", 240,
		commandArgs("--tasks 20 --rate 0.002 --input 2000 --output 8000 --turns 12",
			"keep_output=true", "turn_input.distribution=fixed", "turn_input.value=300")...)
}

// uniformTrace returns equal requests that share nothing. Row k arrives at k × gapMs.
func uniformTrace(rows, input, output int, gapMs float64) traceSource {
	return traceSource{
		fmt.Sprintf("%dx%d-%d-gap%v.jsonl", rows, input, output, gapMs),
		int64(rows),
		func(w io.Writer, _ string) error {
			blocks := (input + 511) / 512
			for k := range rows {
				timestamp := strconv.FormatFloat(float64(k)*gapMs, 'g', -1, 64)
				fmt.Fprintf(w, `{"timestamp":%s,"input_length":%d,"output_length":%d,"hash_ids":[%d`,
					timestamp, input, output, k*blocks)
				for i := 1; i < blocks; i++ {
					fmt.Fprintf(w, ",%d", k*blocks+i)
				}
				fmt.Fprintln(w, "]}")
			}
			return nil
		},
	}
}

// sessionTrace returns 4,000 calls in sessions that grow to 40,000 tokens in the given number of turns.
func sessionTrace(turns int) traceSource {
	const calls, tokens, output = 4000, 40_000, 8
	return traceSource{fmt.Sprintf("sessions-of-%d.jsonl", turns), calls, func(w io.Writer, _ string) error {
		fmt.Fprintln(w, `{"schema":"reprise.trace","version":1,"block_size":16,"ids":"global"}`)
		for k := range calls {
			task := k / turns
			turn := k % turns
			added := tokens / turns
			start, extends := fmt.Sprintf(`"not_before_ms":%d`, 200*k), ""
			if turn > 0 {
				start = fmt.Sprintf(`"after":[{"id":"c%d"}]`, k-1)
				extends = fmt.Sprintf(`"extends":"c%d","keep":%d,`, k-1, turn*added)
			}

			fmt.Fprintf(w,
				`{"id":"c%d","task":"s%d","kind":"llm",%s,"input":{%s"length":%d},"output":{"length":%d}}`+"\n",
				k, task, start, extends, added-output, output)
		}
		return nil
	}}
}

// agentTrace returns 10 tasks of 10 to 100 turns, whose contexts grow from 4,000 tokens. A turn follows after 10 to
// 40 s, and every twentieth after an hour, which an idle cap shortens.
func agentTrace() traceSource {
	const tasks, first, added, output = 10, 4000, 100, 100
	return traceSource{"agents.jsonl", 550, func(w io.Writer, _ string) error {
		fmt.Fprintln(w, `{"schema":"reprise.trace","version":1}`)
		for task := range tasks {
			fmt.Fprintf(w, `{"id":"a%d/0","task":"a%[1]d","kind":"llm","not_before_ms":0,"input":{"length":%d},"output":{"length":%d}}`+"\n",
				task, first, output)
			for turn := 1; turn < 10*(task+1); turn++ {
				pauseMs := 10_000 + 7919*(task+turn)%30_000
				if turn%20 == 0 {
					pauseMs = 3_600_000
				}

				previousID := fmt.Sprintf("a%d/%d", task, turn-1)
				fmt.Fprintf(w, `{"id":"a%d/%d","task":"a%[1]d","kind":"llm","after":[{"id":%[3]q,"delay_ms":%d}],"input":{"extends":%[3]q,"keep":%[5]d,"length":%d},"output":{"length":%d}}`+"\n",
					task, turn, previousID, pauseMs, first+turn*(added+output)-added, added, output)
			}
		}
		return nil
	}}
}
