package measurement

import (
	"os"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestATableOfResultsIsRefusedWithTheLineToWrite(t *testing.T) {
	for _, table := range []string{
		"Some words, and more.\n\n| Concurrency | TTFT (ms) | ITL (ms) |\n|---|---|---|\n| 1 | 50 | 10 |\n| 8 | 90 | 12 |\n",
		"input_tokens,output_tokens,clients,ttft_ms,tpot_ms\n100,10,1,50,10\n100,10,8,90,12\n",
		"input_tokens,clients,ttft_ms\n100,1,5\n200,1,6\n300,1,7\n100,8,6\n200,8,7\n300,8,8\n",
		"QPS\tAvg Latency\n1\t~1.5s\n4\t~2.5s\n",
		"users   TPOT   tok/s\n1       10     100\n",
		"+---+-----------------+--------------+\n|   | max_concurrency | mean_tpot_ms |\n+===+===+===+\n| 1 | 4.000 | 10.0 |\n",
		"┃      ┃     Avg ┃\n┃Conc. ┃ TTFT(s) ┃\n┡━━━━━━╇━━━━━━━━━┩\n│    1 │   0.050 │\n",
		"| Concurrency | 1 | 8 |\n|---|---|---|\n| TTFT (ms) | 50 | 90 |\n",
		"Concurrency,Request Throughput (requests/sec),p99 Inter Token Latency (ms)\n1,2,10\n",
		"timestamp,input_tokens,output_tokens,concurrency,mean_ttft_ms\n1,100,10,1,50\n2,100,10,8,90\n",
	} {
		_, err := readLoadsFromText(t, table, Options{})

		expect.Says(t, table, err, "table of results*"+resultLine)
	}
}

func TestRequestsAndProseAreNoTableOfResults(t *testing.T) {
	for _, text := range []string{
		"request_id,concurrency,ttft_ms\n1,4,50\n2,8,60\n",
		"timestamp,concurrency,ttft_ms,mean_itl_ms\n1,4,50,10\n2,8,60,10\n",
		"concurrency,input_tokens,output_tokens,ttft_ms\n" + strings.Repeat("4,100,10,50\n", 20),
		"concurrency,input_tokens,ttft_ms,throughput\n4,101,50,9\n4,230,52,9\n4,87,49,9\n",
		"timestamp,concurrency,ttft_ms,server_avg_ttft\n1,4,50,55\n2,8,60,55\n",
		"timestamp,concurrency,max_ttft_ms,latency_ms\n1,4,500,700\n2,8,500,720\n",
		"hit_rate,ttft_ms\n0.5,50\n",
		"At concurrency 4, the TTFT was low.\nLater, it rose.\n",
		`{"concurrency":4,"ttft":50}` + "\n" + `{"concurrency":8,"ttft":60}`,
	} {
		expect.Equal(t, text, IsResultTable([]byte(text)), false)
	}
}

func TestTheShownLineIsAResult(t *testing.T) {
	byRate := strings.Replace(resultLine, "max_concurrency", "request_rate", 1)

	loads, err := readLoadsFromText(t, resultLine+"\n"+byRate+"\n", Options{})
	if err != nil || len(loads) != 2 {
		t.Fatal(loads, err)
	}

	// 80 requests have 80,000 input and 16,000 output tokens.
	figures := loads[0].Figures
	expect.Equal(t, "the lengths", [2]float64{figures.InputTokens, figures.OutputTokens}, [2]float64{1000, 200})
	expect.Equal(t, "the times", [2]float64{loads[0].Medians.TTFTMs, loads[0].Medians.TPOTMs}, [2]float64{120, 8.5})
	expect.Equal(t, "the throughput", figures.OutputRate, 883)
	expect.Equal(t, "the clients", loads[0].Pace.Concurrency, 8)
	expect.Equal(t, "the rate", loads[1].Pace.Rate, 8)

	page, err := os.ReadFile("../../../docs/calibrate.md")
	if !strings.Contains(string(page), resultLine) {
		t.Error("the manual shows another line", err)
	}
}

func TestASummaryOfSeveralPhasesIsRefused(t *testing.T) {
	summaryWith := func(firstKind string) string {
		return `{"input_config":{"phases":[{"kind":"` + firstKind + `","concurrency":2},{"kind":"profiling","concurrency":48}]},` +
			aiperfRun + `}`
	}

	_, err := readLoadsFromText(t, summaryWith("profiling"), Options{})
	expect.Says(t, "two phases", err, "2 measured phases*profile_export.jsonl")

	expect.Says(t, "a warm-up", formatLoads(readLoadsFromText(t, summaryWith("warmup"), Options{})), "clients 48")
}
