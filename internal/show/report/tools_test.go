package report

import (
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidwall/gjson"
)

// toolPathOrSkip returns the program that an environment variable names. check.sh installs the tools and sets
// the variables.
func toolPathOrSkip(t *testing.T, variable string) string {
	path := os.Getenv(variable)
	if path == "" {
		t.Skip(variable + " is not set: run make report")
	}
	return path
}

func runJSONTool(t *testing.T, dir, program string, args ...string) gjson.Result {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Stderr = t.Output()

	text, err := cmd.Output()
	mustSucceed(t, err)
	return gjson.ParseBytes(text)
}

func TestToolDuckDBRunsTheExampleOfTheManual(t *testing.T) {
	python := toolPathOrSkip(t, "REPRISE_PYTHON")
	manual, err := os.ReadFile("../../../docs/results.md")
	mustSucceed(t, err)
	_, example, _ := strings.Cut(string(manual), "```sql\n")
	example, _, _ = strings.Cut(example, "```")

	dir := simulateExample(t, "run", "hardware.yaml", "output.parquet=true")
	query := func(sql string) gjson.Result {
		return runJSONTool(t, filepath.Dir(dir), python, "-c", "import duckdb, json, sys; print(json.dumps(duckdb.sql(sys.argv[1]).fetchall()))", sql)
	}

	rows := query(example).Array()
	for i, want := range reportOf(t, dir).runs[0].Summary.Get("per_instance").Array() {
		completed := rows[i].Get("1").Num
		ttftErrorMs := math.Abs(rows[i].Get("2").Num - want.Get("mean_ttft_ms").Num)
		if completed != want.Get("completed").Num || ttftErrorMs > 1e-6 {
			t.Errorf("DuckDB has %s, the summary %s", rows[i], want)
		}
	}

	for _, file := range []string{"per_request", "instances"} {
		if lost := query("FROM 'run/" + file + ".csv' EXCEPT ALL FROM 'run/" + file + ".parquet' LIMIT 1"); len(lost.Array()) > 0 {
			t.Errorf("%s.parquet lacks %s", file, lost)
		}
	}
}

// The published JSON schema checks the shape; llm-d's own reader also checks the units.
const validateBenchmark = `
import importlib.resources, json, sys, jsonschema, llmd_benchmark_report as br
schema = json.loads(importlib.resources.files(br).joinpath("br_v0_2_json_schema.json").read_text())
for text in sys.argv[1:]:
    jsonschema.validate(json.loads(text), schema)
    br.load_benchmark_report(json.loads(text))
`

func TestToolLLMDAcceptsBenchmarkReports(t *testing.T) {
	python := toolPathOrSkip(t, "REPRISE_PYTHON")
	args := []string{"-c", validateBenchmark}

	for _, set := range []string{"limits.requests=0", "limits.requests=1", "output.per_request=false", "seed=1"} {
		r := reportOf(t, simulateExample(t, "run", "closed-loop.yaml", set)).runs[0]
		for _, r.Info.Kind = range []string{"", "live"} {
			text, err := json.Marshal(Benchmark(r.Run))
			mustSucceed(t, err)
			args = append(args, string(text))

			got := gjson.GetBytes(text, "results.request_performance.aggregate.latency.time_per_output_token.p50")
			if got.Num != r.Summary.Get("median_tpot_ms").Num {
				t.Errorf("%s: the median TPOT is %s", set, got)
			}
		}
	}

	runJSONTool(t, ".", python, args...)
}
