//go:build e2e

package e2e

import (
	"bufio"
	"encoding/csv"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/serverprocess"
)

// The commands of docs/live.md run unchanged. A forced replay repeats the recorded work, a replay
// of lengths does not, and the simulation finds the same cached tokens.
func TestTheWalkFromAnAgentToASimulation(t *testing.T) {
	dir, said := runLivePageCommands(t, startServer(t, DenseV1))

	recordedHits := readCalls(t, filepath.Join(dir, "agents.jsonl.zst.calls.jsonl"))
	if len(recordedHits) != 12 {
		t.Fatalf("%d calls were recorded, want 12", len(recordedHits))
	}

	first := readRun(t, filepath.Join(dir, "forced", "repetition-1"))
	for i := 1; i <= 5; i++ {
		r := readRun(t, filepath.Join(dir, "forced", "repetition-"+strconv.Itoa(i)))
		allVerified := r.Fidelity.VerifiedTokens == r.Fidelity.PlannedTokens
		if !r.Faithful || !allVerified || !reflect.DeepEqual(r.calls, first.calls) {
			t.Errorf("repetition %d: faithful %v, %+v", i, r.Faithful, r.Fidelity)
		}
		if got := cachedOf(r); !reflect.DeepEqual(got, recordedHits) {
			t.Errorf("repetition %d: cached tokens %v, recorded were %v", i, got, recordedHits)
		}
	}

	if reflect.DeepEqual(readRun(t, filepath.Join(dir, "lengths")).calls, first.calls) {
		t.Error("by lengths the server wrote what was recorded: the test sees nothing")
	}
	if got := readCachedTokens(t, filepath.Join(dir, "simulated", "per_request.csv")); !reflect.DeepEqual(got, recordedHits) {
		t.Errorf("simulated cached tokens %v, recorded were %v", got, recordedHits)
	}

	// The last command compares three runs. Only the two live ones have token ids.
	for name, cached := range recordedHits {
		row := regexp.MustCompile(`(?m)^` + name + ` +\d+ +(\d+) +\d+ +\d+ +\d+ +\d+ +– +(\d+) +\d+$`).FindStringSubmatch(said)
		if want := strconv.Itoa(cached); row == nil || row[1] != want || row[2] != want {
			t.Errorf("call %s with %d cached tokens: %q in\n%s", name, cached, row, said)
		}
	}
}

// runLivePageCommands runs the page's commands in a new folder, after "reprise init". It returns the folder and
// their output.
func runLivePageCommands(t *testing.T, s *Server) (dir, said string) {
	t.Helper()
	program, err := buildReprise()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/live.md")
	if err != nil {
		t.Fatal(err)
	}
	port, err := serverprocess.FreePort()
	if err != nil {
		t.Fatal(err)
	}

	dir = t.TempDir()
	passLog, err := filepath.Abs(s.Passes)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(passLog, filepath.Join(dir, "passes.jsonl")); err != nil {
		t.Fatal(err)
	}

	listen := "127.0.0.1:" + strconv.Itoa(port)
	addresses := strings.NewReplacer("http://localhost:8000", s.URL, "localhost:8080", listen, "127.0.0.1:8080", listen)
	script := addresses.Replace("set -euo pipefail\nreprise init\n" + commandsOf(string(page)))
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir = dir
	pathVariable := "PATH=" + filepath.Dir(program) + ":" + os.Getenv("PATH")
	cmd.Env = append(os.Environ(), pathVariable, "PYTHONDONTWRITEBYTECODE=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, script, out)
	}
	return dir, string(out)
}

// commandsOf joins the blocks of a page that are to be run.
func commandsOf(page string) string {
	var commands strings.Builder
	for _, part := range strings.Split(page, "\n```bash\n")[1:] {
		block, _, _ := strings.Cut(part, "\n```")
		commands.WriteString(block + "\n")
	}
	return commands.String()
}

// readCalls returns the cached tokens of each recorded call.
func readCalls(t *testing.T, path string) map[string]int {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	cached := map[string]int{}
	for lines := bufio.NewScanner(f); lines.Scan(); {
		var call struct {
			Node   string `json:"node"`
			Cached int    `json:"cached_tokens"`
			IDs    string `json:"output_ids"`
		}
		if err := json.Unmarshal(lines.Bytes(), &call); err != nil {
			t.Fatal(err)
		}
		if call.Node == "" {
			continue // the header
		}
		if call.IDs != "server" {
			t.Errorf("call %s: ids from %q, want those of the server", call.Node, call.IDs)
		}
		cached[call.Node] = call.Cached
	}
	return cached
}

func cachedOf(r replayResult) map[string]int {
	cached := map[string]int{}
	for name, call := range r.calls {
		cached[name] = call.Cached
	}
	return cached
}

// readCachedTokens reads the cached tokens of a table of requests.
func readCachedTokens(t *testing.T, path string) map[string]int {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		t.Fatal(err)
	}

	column := map[string]int{}
	for i, name := range rows[0] {
		column[name] = i
	}
	cached := map[string]int{}
	for _, row := range rows[1:] {
		n, err := strconv.Atoi(row[column["cached_tokens"]])
		if err != nil {
			t.Fatal(err)
		}
		cached[row[column["request_id"]]] = n
	}
	return cached
}
