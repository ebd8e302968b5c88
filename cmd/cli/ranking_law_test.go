package cli

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// Among setups that pass both times, one that leads by over 25 % in the deciding figure stays ahead if one request is
// removed or the seed changes. REPRISE_RANKING_SEED=N draws other sweeps.
func TestAClearLeadSurvivesOneRequestAndAnotherSeed(t *testing.T) {
	const numRounds = 4
	slow.Skip(t)
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("REPRISE_RANKING_SEED"), "1"), 10, 64)
	expect.NoError(t, err)

	draws := slices.Repeat([]func(*screenUser) [2]string{drawOneLongRequest, drawOneSlowRequest, drawTwoSeeds}, numRounds)
	dir, numClearLeads := newAdviceFollower(t).dir, 0
	for i, draw := range draws {
		user := &screenUser{t: t, dir: dir, random: rand.New(rand.NewPCG(seed, uint64(i)))}
		commands := draw(user)

		var sweeps []*storedSweep
		for _, command := range commands {
			sweeps = append(sweeps, readSweep(t, user.ask("sweep --jobs 1 --model llama-3.1-8b "+command)))
		}
		if slices.ContainsFunc(slices.Concat(sweeps[0].rows, sweeps[1].rows), func(row resultRow) bool { return !row.passes() }) {
			continue
		}

		if sweeps[0].hasClearLead() || sweeps[1].hasClearLead() {
			numClearLeads++
			expect.Equal(t, commands, sweeps[0].labelsOf(sweeps[0].chosen), sweeps[1].labelsOf(sweeps[1].chosen))
		}
	}

	if numClearLeads < len(draws)/2 {
		t.Errorf("only %d of %d pairs of sweeps pass and have a clear lead", numClearLeads, len(draws))
	}
}

var (
	lastCriterion      = regexp.MustCompile(`chosen by (?:.*, then )?([^)]*)\)`)
	columnsByCriterion = map[string]string{
		"job cost": "usd", "cost per hour": "usd_per_hour", "job time": "duration_ms",
		"mean E2E": "mean_e2e_latency_ms", "p99 TTFT": "p99_ttft_ms", "p90 TTFT": "p90_ttft_ms",
	}
)

// hasClearLead reports whether the two rows of a sweep differ by over 25 % in the figure that its last line names.
func (s *storedSweep) hasClearLead() bool {
	criterion := lastCriterion.FindStringSubmatch(s.lastLine)
	if criterion == nil {
		return false
	}

	column := columnsByCriterion[criterion[1]]
	a, b := s.rows[0].number(column), s.rows[1].number(column)
	return max(a, b) > 1.25*min(a, b)
}

// withAndWithout writes a log of 400 short requests twice, once with one more, and returns a command for each.
func (u *screenUser) withAndWithout(promptTokens, outputTokens int, flags string) [2]string {
	const header = "prompt_tokens,completion_tokens\n"
	var rows []string
	for range 400 {
		rows = append(rows, fmt.Sprintf("%d,%d\n", 400+u.random.IntN(600), 20+u.random.IntN(40)))
	}
	u.write("without.csv", []byte(header+strings.Join(rows, "")))

	rows = slices.Insert(rows, 100+u.random.IntN(200), fmt.Sprintf("%d,%d\n", promptTokens, outputTokens))
	u.write("with.csv", []byte(header+strings.Join(rows, "")))
	return [2]string{"with.csv " + flags, "without.csv " + flags}
}

// drawOneLongRequest has a request that the setup with the shorter context clips or rejects.
func drawOneLongRequest(u *screenUser) [2]string {
	u.write("setups.yaml", fmt.Appendf(nil, "setup:\n  short: {latency.gpu: %s, engine.max_model_len: 2048}\n"+
		"  long: {latency.gpu: a100, engine.max_model_len: 8192}\n", u.oneOf("h100", "h200")))
	prices := u.oneOf("", "--price h100=1,h200=1,a100=2")
	load := u.oneOf("--arrival burst --slo e2e<=1h", "--rate 4 --slo tpot<=200ms")

	return u.withAndWithout(2000+u.random.IntN(100), 100, "--space setups.yaml "+prices+" "+load)
}

// drawOneSlowRequest has a long answer that misses the limit only in the large batches of the faster setup.
func drawOneSlowRequest(u *screenUser) [2]string {
	slo := u.oneOf("p90_e2e<=20s", "e2e<=20s")
	return u.withAndWithout(500, 700+u.random.IntN(200), "--gpu a100 --concurrency 32 --max-num-seqs 4,64 --slo "+slo)
}

// drawTwoSeeds has traffic of which a few requests exceed the limit by chance.
func drawTwoSeeds(u *screenUser) [2]string {
	flags := "--gpu a100 --input 700 --output 100 --concurrency 32 --duration 1m --max-num-seqs 8,64 --slo " +
		u.oneOf("p90_e2e<=18s", "e2e<=18s --attain 95%")

	seed := u.random.IntN(1000)
	return [2]string{fmt.Sprint(flags, " --seed ", seed), fmt.Sprint(flags, " --seed ", seed+1)}
}
