package cli

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"
)

// quotedFigure is a figure anywhere on a screen that must be the one in a run's files.
type quotedFigure struct {
	// words is a pattern whose last group holds the figure.
	words string
	// stored returns the value from the files of the command, or of the runs that it reads.
	stored func(t *testing.T, screen *drawnScreen, groups []string) float64
}

var quotedFigures = []quotedFigure{
	{words: `It used (\S+) GPU-hours`, stored: inBillOfSizedPool("gpu_hours")},
	{words: `cost \$(\S+); the needed fleet`, stored: inBillOfSizedPool("usd")},
	{words: `the hourly price (rises|falls) by (\S+ %)`, stored: changeOfHourlyPrice},
	{words: `In the (\S+) minutes from [^,]*, only`, stored: minutesOfWorstPeriod},
}

func storedSummary(t *testing.T, screen *drawnScreen, folder string) gjson.Result {
	return gjson.Parse(textIn(t, filepath.Join(screen.workDir, folder, "summary.json")))
}

func inBillOfSizedPool(key string) func(*testing.T, *drawnScreen, []string) float64 {
	return func(t *testing.T, screen *drawnScreen, _ []string) float64 {
		pool := "aggregated"
		if _, rest, namesPool := strings.Cut(screen.command, "--pool "); namesPool {
			pool = strings.Fields(rest)[0]
		}
		return storedSummary(t, screen, "sizes").Get(`scaling.pools.#(pool=="` + pool + `").` + key).Num
	}
}

// changeOfHourlyPrice counts the GPUs in the names of the fleets. The drawn sides have one price for a GPU.
func changeOfHourlyPrice(t *testing.T, screen *drawnScreen, groups []string) float64 {
	gpusOf := func(folder string) float64 {
		return gjson.Parse(regexp.MustCompile(`(\d+) GPUs?\b`).FindStringSubmatch(storedSummary(t, screen, folder).Get("system").Str)[1]).Num
	}
	change := gpusOf("after0")/gpusOf("before0") - 1
	if groups[1] == "falls" {
		return -change
	}
	return change
}

// minutesOfWorstPeriod works out how long the period's requests take to arrive at the steady rate of the drawn traffic.
// It returns the stored length if that agrees within chance.
func minutesOfWorstPeriod(_ *testing.T, screen *drawnScreen, _ []string) float64 {
	period := screen.document.Get("worst_quarter")
	minutes := period.Get("length_ms").Num / 60_000
	if rate := screen.document.Get("load.rate").Num; rate > 0 && period.Get("requests").Num < 0.7*60*rate*minutes {
		return period.Get("requests").Num / rate / 60
	}
	return minutes
}

// quoteFaults checks the costs, the prices, the periods, the layouts and the limits on a screen against the files.
func quoteFaults(t *testing.T, screen *drawnScreen) (faults []string) {
	text := strings.Join(strings.Fields(screen.stdout), " ")
	for _, quote := range quotedFigures {
		groups := regexp.MustCompile(quote.words).FindStringSubmatch(text)
		if groups == nil {
			continue
		}
		if stored := quote.stored(t, screen, groups); !printedFigures(groups[len(groups)-1])[0].shows(stored, false) {
			faults = append(faults, fmt.Sprintf("the files have %.6g, but the screen: %s", stored, groups[0]))
		}
	}

	if layout := regexp.MustCompile(`The best result is on (\S+ [A-Z0-9 ]*\d)`).FindStringSubmatch(text); layout != nil {
		pool := screen.document.Get("closest.deployments.0")
		if closest := pool.Get("gpu").Str + " " + pool.Get("layout").Str; closest != layout[1] {
			faults = append(faults, fmt.Sprintf("the closest fleet is on %s, but the screen: %s", closest, layout[0]))
		}
	}
	if strings.Contains(text, "one request at a time") {
		faults = append(faults, idleBoundFaults(screen, text)...)
	}
	if strings.Contains(text, "the token budget of a forward pass kept") && hasMostlyFullCache(t, screen) {
		faults = append(faults, "the screen blames the token budget, but the KV cache was full")
	}
	return faults
}

// idleBoundFaults checks that the closest fleet does not beat the latency that a screen gives as that of idle servers.
func idleBoundFaults(screen *drawnScreen, text string) []string {
	idle := regexp.MustCompile(`one request at a time[^,]*, (p\d+) (TTFT|TPOT|E2E) is (\S+ \w+)`).FindStringSubmatch(text)
	if idle == nil {
		return nil
	}

	const rounding = 0.01
	latency := screen.document.Get("closest.latency")
	closestMs := latency.Get(strings.ToLower(idle[2]) + "_ms")
	if latency.Get("percentile").Str == idle[1] && closestMs.Type == gjson.Number &&
		closestMs.Num < (1-rounding)*printedFigures(idle[3])[0].value {
		return []string{fmt.Sprintf("the closest fleet has %.6g ms, but the screen: %s", closestMs.Num, idle[0])}
	}
	return nil
}

// hasMostlyFullCache reports whether the explained run used over 80 % of its KV blocks in most samples with a queue.
func hasMostlyFullCache(t *testing.T, screen *drawnScreen) bool {
	folder := strings.Fields(screen.command)[1]
	lines := strings.Fields(textIn(t, filepath.Join(screen.workDir, folder, "instances.csv")))
	header := strings.Split(lines[0], ",")

	var numQueued, numFull int
	for _, line := range lines[1:] {
		cell := func(name string) float64 {
			return gjson.Parse(strings.Split(line, ",")[slices.Index(header, name)]).Num
		}
		if cell("queue_len") == 0 {
			continue
		}
		numQueued++
		if cell("kv_blocks_used") > 0.8*cell("kv_blocks_total") {
			numFull++
		}
	}
	return 2*numFull > numQueued
}

// quoteDraws lead to the screens that [quoteFaults] checks.
var quoteDraws = []func(*screenUser) string{
	(*screenUser).drawFleetSizing,
	(*screenUser).drawFleetSizing,
	(*screenUser).drawFleetSizing,
	(*screenUser).drawFleetSizing,
	(*screenUser).drawComparisonOfPrices,
	(*screenUser).drawComparisonOfPrices,
	(*screenUser).drawComparisonOfPrices,
	(*screenUser).drawRunOfSeveralQuarters,
	(*screenUser).drawUnreachableTarget,
	(*screenUser).drawUnreachableTarget,
	(*screenUser).drawExplanationOfFullCache,
}

func (u *screenUser) drawFleetSizing() string {
	traffic := []string{"gateway.csv --limit 300", "gateway.csv --limit 400 --speedup 8", "gateway.csv --from 2m --duration 3m"}
	pools := []string{"", "", "--prefill-instances 1 --decode-instances 2 --pool decode"}
	return "fleet --jobs 1 --instances 1..3 --gpu l40s --price 1.1 --out sizes --overwrite " +
		u.drawEach(traffic, screenModels, pools, screenSLOs)
}

func (u *screenUser) drawComparisonOfPrices() string {
	loads := []string{"--concurrency 16 --duration 1m", "--concurrency 48 --duration 3m", "--rate 1 --duration 1m"}
	run := "simulate --gpu h100 --price 3.5 --input 2000 --output 1000 " + u.drawEach(screenModels, loads)
	u.prepare(run, "before0")
	u.prepare(run+" "+u.oneOf("--tp 2", "--instances 2", "--pp 2", "--prefill-instances 1 --decode-instances 1"), "after0")
	return "compare before0 -- after0"
}

// drawRunOfSeveralQuarters draws a steady load near the fleet's capacity, whose last quarter of an hour is unfinished.
func (u *screenUser) drawRunOfSeveralQuarters() string {
	return "simulate --model qwen3-32b --gpu h200 --input 5000 --output 200 --rate 0.8 --slo ttft<=5s,tpot<=80ms " +
		u.oneOf("--max-num-batched-tokens 8192", "--max-num-batched-tokens 16384")
}

// drawUnreachableTarget draws limits of which the narrow layout misses both when idle, and the wide one only the first.
func (u *screenUser) drawUnreachableTarget() string {
	traffic := u.oneOf("--input 3000 --output 30 --rate 2", "gateway.csv --limit 300")
	return "recommend --jobs 1 --vary tp=1,2 --max-gpus 8 --model llama-3.1-8b --gpu l40s --slo ttft<=400ms,tpot<=18ms " + traffic
}

// drawExplanationOfFullCache draws a model with sliding windows, whose tokens do not tell how full its cache is.
func (u *screenUser) drawExplanationOfFullCache() string {
	u.prepare("simulate --model gemma-3-27b --gpu h100 --input 4000 --output 500 --rate 1.3 --duration 6m --slo p95_ttft<=3s", "full")
	return "explain full"
}
