package docs_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/synth"
	"github.com/reprise-sim/reprise/trace"
)

var update = flag.Bool("update", false, "write examples/mooncake.jsonl.gz")

//go:generate go test -run ^TestTheSampleTraceFollowsItsSpec$ -update

// longPrompts draws the requests of examples/long-prompts.yaml.
func longPrompts(t *testing.T, set ...string) trace.Trace {
	t.Helper()
	spec, err := config.LoadSpec("../examples/long-prompts.yaml", nil, set)
	if err != nil {
		t.Fatal(err)
	}
	drawn, err := synth.New(spec)
	if err != nil {
		t.Fatal(err)
	}
	return drawn
}

// plainRows writes requests with only Mooncake's four fields: times in whole ms, and blocks numbered
// in the order of their first use.
func plainRows(t *testing.T, drawn trace.Trace) []byte {
	t.Helper()
	var rows bytes.Buffer
	numbers := map[uint64]int{}
	err := trace.Each(drawn, func(task *trace.Task) error {
		call := &task.Nodes[0]
		row := struct {
			Timestamp    int64 `json:"timestamp"`
			InputLength  int32 `json:"input_length"`
			OutputLength int32 `json:"output_length"`
			HashIDs      []int `json:"hash_ids"`
		}{Timestamp: int64(task.ReleaseMs), InputLength: call.InputTokens, OutputLength: call.OutputTokens}
		for _, id := range call.Input.Leaf().BlockIDs {
			if _, seen := numbers[id]; !seen {
				numbers[id] = len(numbers)
			}
			row.HashIDs = append(row.HashIDs, numbers[id])
		}
		return json.NewEncoder(&rows).Encode(row)
	})
	if err != nil {
		t.Fatal(err)
	}
	return rows.Bytes()
}

func TestTheSampleTraceFollowsItsSpec(t *testing.T) {
	path, want := filepath.Join("..", "examples", "mooncake.jsonl.gz"), plainRows(t, longPrompts(t, "tasks=1000"))
	stored, err := gzip.NewReader(strings.NewReader(page(t, path)))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(stored); err == nil && bytes.Equal(got, want) {
		return
	}
	if !*update {
		t.Fatalf("%s is out of date: run make docs", path)
	}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	z.Write(want) // a buffer takes every write
	z.Close()
	if err := os.WriteFile(path, packed.Bytes(), 0o666); err != nil {
		t.Fatal(err)
	}
}
