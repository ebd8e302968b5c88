package cli

import (
	"bufio"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

func needPrometheus(t *testing.T) {
	slow.Skip(t)
	for _, program := range []string{"prometheus", "promtool"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("there is no " + program)
		}
	}
	t.Parallel()
}

// startPrometheus starts a real one on loopback, with the samples in dir/data.
func startPrometheus(t *testing.T, dir, configuration string, flags ...string) (host string, stop func()) {
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(configuration), 0o600))
	cmd := exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--storage.tsdb.retention.time=100y", "--web.listen-address=127.0.0.1:0")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Dir = dir
	pipe, err := cmd.StderrPipe()
	expect.NoError(t, err)

	expect.NoError(t, cmd.Start())
	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	}
	t.Cleanup(stop)

	listening := regexp.MustCompile(`127\.0\.0\.1:[1-9]\d*`)
	log := ""
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		log += lines.Text() + "\n"
		if listening.MatchString(log) && strings.Contains(log, "ready to receive") {
			go func() { _, _ = io.Copy(io.Discard, pipe) }()
			return listening.FindString(log), stop
		}
	}
	t.Fatal(log)
	return "", nil
}

// outputsOf runs a command in a folder, and wants it to succeed.
func outputsOf(t *testing.T, dir, line string) (stdout, stderr string) {
	t.Helper()
	words := strings.Fields(line)
	cmd := exec.Command(words[0], words[1:]...)
	var said strings.Builder
	cmd.Dir = dir
	cmd.Stderr = &said

	text, err := cmd.Output()
	if err != nil {
		t.Fatal(line, err, string(text), said.String())
	}
	return string(text), said.String()
}

const callsAndTokens = "[calls,input_tokens,output_tokens]"

// backfillMetrics has 150 minutes of three servers, which finish a request of 300 and 7 tokens between two scrapes. The second
// restarts, and the third has another model.
func backfillMetrics(start time.Time) []byte {
	var text []byte
	for pod, model := range []string{"chat", "chat", "code"} {
		for name, each := range map[string]int{
			"request_prompt_tokens_count{": 1, "request_prompt_tokens_sum{": 300, "request_generation_tokens_sum{": 7, "num_requests_running{": 0,
			`request_prompt_tokens_bucket{le="200.0",`: 0, `request_prompt_tokens_bucket{le="+Inf",`: 1, "prefix_cache_queries_total{": 300, "prefix_cache_hits_total{": 100,
		} {
			for i := range 151 {
				count := 1000 + i
				if pod == 1 && i > 70 {
					count = i - 70
				}
				scrapedAt := start.Unix() + int64(60*i+7*pod)
				text = fmt.Appendf(text, "vllm:%sinstance=\"%d\",model_name=%q} %d %d\n", name, pod, model, count*each, scrapedAt)
			}
		}
	}
	return append(text, "# EOF\n"...)
}

func TestABackfilledPrometheusGivesItsRequestsAcrossARestart(t *testing.T) {
	needPrometheus(t)
	dir := t.TempDir()
	samples := backfillMetrics(time.Date(2025, 3, 2, 9, 0, 0, 0, time.UTC))
	expect.NoError(t, os.WriteFile(filepath.Join(dir, "samples"), samples, 0o600))
	outputsOf(t, dir, "promtool tsdb create-blocks-from openmetrics samples data")
	host, stop := startPrometheus(t, dir, "")
	source := " http://SECRET:SECRET@" + host + "/?key=SECRET --match model_name=chat --period 2025-03-01T00:00:00Z..2025-03-02T12:00:00Z --json"

	// Each of the two servers of "chat" finished 150 requests of 300 and 7 tokens.
	read, progress := outputsOf(t, dir, "reprise trace validate"+source)
	expect.Same(t, "traffic", gjson.Get(read, callsAndTokens), "[300,90000,2100]")
	expect.Says(t, "notes", read, "metrics of 2 servers*cover only")
	expect.Says(t, "progress", progress, "24 of 36 hours")

	first, _ := outputsOf(t, dir, "reprise simulate --out o/run"+source+smallSystem)
	outputsOf(t, dir, "reprise recommend --out o/fleet --slo ttft<=1s --vary tp=1 --max-gpus 1"+source+smallSystem)
	outputsOf(t, dir, "reprise replay --out o/live --concurrency 1 --limit 2 --tokens length --target "+startServe(t)+source)
	outputsOf(t, dir, "reprise trace mix --out o/mix.jsonl o/live/rebuilt.jsonl"+strings.TrimSuffix(source, "--json"))

	stop()
	again, _ := outputsOf(t, dir, "reprise simulate o/run --json")
	expect.Same(t, "the run, repeated offline", again, first)
	outputsOf(t, dir, "reprise simulate o/fleet")
	outputsOf(t, dir, "reprise trace validate o/live/rebuilt.jsonl")

	err := filepath.WalkDir(filepath.Join(dir, "o"), func(path string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); strings.Contains(string(text)+read+first, "SECRET") {
			t.Errorf("%s or an output has the URL's user or query", path)
		}
		return err
	})
	expect.NoError(t, err)
}

// awaitSeries returns once a query has a result.
func awaitSeries(t *testing.T, host, query string) {
	deadline := time.Now().Add(2 * time.Minute)
	for ; time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		response, err := http.PostForm("http://"+host+"/api/v1/query", url.Values{"query": {query}})
		expect.NoError(t, err)
		text, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if gjson.GetBytes(text, "data.result.#").Int() > 0 {
			return
		}
	}
	t.Fatal("no result: " + query)
}

func TestAPrometheusThatScrapesAServerGivesTheRequestsThatWereSent(t *testing.T) {
	needPrometheus(t)
	dir := t.TempDir()
	server := startServe(t)
	host, _ := startPrometheus(t, dir, fmt.Sprintf("scrape_configs: [{job_name: chat, scrape_interval: 1s, static_configs: [{targets: [%q]}]}]", strings.TrimPrefix(server, "http://")))
	awaitSeries(t, host, "vllm:request_prompt_tokens_count")

	for i := 1; i <= 20; i++ {
		mustPost(t, server+"/v1/completions", fmt.Sprintf(`{"prompt":[%s7],"max_tokens":%d,"ignore_eos":true}`, strings.Repeat("7,", 10*i-1), i))
	}
	awaitSeries(t, host, "sum(vllm:request_prompt_tokens_count offset 1s) == 20 and sum(vllm:num_requests_running) == 0")

	// Request i has 10i input and i output tokens, and 1 + 2 + … + 20 is 210.
	read, _ := outputsOf(t, dir, "reprise trace validate --json http://"+host)
	expect.Same(t, "traffic", gjson.Get(read, callsAndTokens), "[20,2100,210]")
}

// plantedServer describes the servers whose speed the tests plant.
const plantedServer = " --gpu a40 --model llama-3.1-8b"

// The three commands run against one simulated server, whose passes take 1.3 times as long as predicted.
func TestAServersOwnMetricsCorrectThePrediction(t *testing.T) {
	needPrometheus(t)
	dir := t.TempDir()
	server := startServeWith(t, strings.Fields("--speed 4 --set latency.speedup=0.76923"+plantedServer)...)
	host, _ := startPrometheus(t, dir, fmt.Sprintf("scrape_configs: [{job_name: chat, scrape_interval: 200ms, static_configs: [{targets: [%q]}]}]", strings.TrimPrefix(server, "http://")))

	load := exec.Command("reprise", strings.Fields("replay --input 500 --output 60 --set trace.spread=0.5 --concurrency 8 --duration 10m -q --target "+server)...)
	expect.NoError(t, load.Start())
	t.Cleanup(func() {
		_ = load.Process.Kill()
		_ = load.Wait() // it was killed
	})
	awaitSeries(t, host, "vllm:request_prompt_tokens_count > 0")

	watched, progress := outputsOf(t, dir, "reprise explain "+server+"/metrics --period 13s --json"+plantedServer)
	expect.Says(t, "progress", progress, "watching "+server+"/metrics for 13 s*Ctrl-C")

	source := " http://" + host + " --match model_name=llama-3.1-8b --period 1h" + plantedServer
	card, _ := outputsOf(t, dir, "reprise fit --out mine.json --json"+source)
	for name, factor := range map[string]float64{
		"watched": gjson.Get(watched, "metrics.factor").Num,
		"scraped": gjson.Get(card, "weights.0").Num,
	} {
		if factor < 1.3*0.9 || factor > 1.3*1.1 {
			t.Errorf("%s: a factor of %v", name, factor)
		}
	}

	const search = "reprise recommend --slo p95_ttft<=20s --vary tp=1 --max-gpus 8 --limit 50 --json"
	before, _ := outputsOf(t, dir, search+source)
	after, _ := outputsOf(t, dir, search+" --fitted mine.json"+source)
	expect.Equal(t, "warnings before and after",
		[]bool{strings.Contains(before, "speed_differs"), strings.Contains(after, "speed_differs")}, []bool{true, false})
}
