package cli

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

// drawnQuestion is a small question whose load is near the capacity of its fleet, where verdicts turn easily.
type drawnQuestion struct {
	traffic, server, fleet, slo string
	gpu, otherGPU               string
	rate                        float64
	hasTurns                    bool
}

const twoBuckets = `cluster:
  buckets:
    - {name: short, input_length_min: 0, input_length_max: 130, num_instances: 1}
    - {name: long, input_length_min: 131, input_length_max: null, num_instances: 1}
`

func oneAmong[T any](r *rand.Rand, values ...T) T {
	return values[r.IntN(len(values))]
}

// drawQuestion pins the KV cache, which max_num_seqs would otherwise change by the memory of its activations. The
// cache holds at most 48 requests, and bucket routers read max_num_seqs only below that.
// The passes are slowed, so that the 20 minutes of a confirmation have few requests.
func drawQuestion(t *testing.T, r *rand.Rand) (q drawnQuestion) {
	gpus := []string{"4090", "l40s", "a100-sxm-80", "h100-sxm"}
	order := r.Perm(len(gpus))
	q.gpu = gpus[order[0]]
	q.otherGPU = gpus[order[1]]
	q.server = fmt.Sprint("--model llama-3.1-8b --set engine.num_gpu_blocks=48 --set engine.max_model_len=700 --set latency.speedup=0.005 --seed ", r.IntN(100))

	const means = "--input 100 --output 4 --set trace.spread=0.3 --set metrics.window_s=900"
	switch r.IntN(20) {
	case 0:
		q.traffic = means
	case 1:
		q.traffic = means + " --cached 40%"
		q.hasTurns = true
	default:
		q.traffic = requestLog(t, 110+r.IntN(60), func(int) (int, int) {
			return 20 + r.IntN(160), 2 + r.IntN(5)
		})
	}

	q.fleet = fmt.Sprint("--instances ", 1+r.IntN(2))
	if r.IntN(4) == 0 {
		path := filepath.Join(t.TempDir(), "buckets.yaml")
		expect.NoError(t, os.WriteFile(path, []byte(twoBuckets), 0o600))
		q.fleet = path + " --set cluster.global_router.mode=" + oneAmong(r, "bucket_score --set cluster.global_router.cache_weight=0", "least_loaded", "spill")
	}

	// A burst measures the fleet's capacity. The rate is 50 to 120 % of that.
	job := jsonAnswer(t, "simulate --input 100 --output 4 --arrival burst --limit 60 --gpu", q.gpu, q.server, q.fleet)
	q.rate = job.Get("request_throughput_rps").Num * (0.5 + 0.7*r.Float64())
	q.slo = "--attain 90% --slo " + oneAmong(r, "ttft<=20s", "ttft<=40s,tpot<=10s", "ttft<=1h", "e2e<=60s")
	return q
}

// exportedGPU writes a GPU of the catalogue to a file, and returns its path.
func exportedGPU(t *testing.T, gpu string) string {
	var table bytes.Buffer
	status := run([]string{"catalog", "gpus", gpu, "--csv"}, nil, &table, io.Discard)
	expect.Same(t, "status", status, 0)

	path := filepath.Join(t.TempDir(), "mine.csv")
	expect.NoError(t, os.WriteFile(path, table.Bytes(), 0o600))
	return path
}

// idleSettings names the question's GPU, and draws several settings that cannot matter.
func (q *drawnQuestion) idleSettings(t *testing.T, r *rand.Rand) string {
	flags := "--gpu " + exportedGPU(t, q.gpu) + oneAmong(r, "", " --limit 1000000") + oneAmong(r, "", " --set engine.max_num_seqs=64")
	if !q.hasTurns { // --concurrency also means that assumed conversations have no think times
		flags += oneAmong(r, "", " --concurrency 100000")
	}
	return flags
}

func (q *drawnQuestion) checkVerdicts(t *testing.T, r *rand.Rand) {
	setup := fmt.Sprint(q.traffic, " ", q.server, " ", q.fleet, " ", q.slo)
	rate := fmt.Sprintf("%.3g", q.rate)
	want := jsonAnswer(t, "simulate", setup, "--rate", rate, "--gpu", q.gpu).Get("meets").Value()
	t.Logf("%s --rate %s --gpu %s: %v", setup, rate, q.gpu, want)

	idle := q.idleSettings(t, r)
	simulated := jsonAnswer(t, "simulate", setup, "--rate", rate, idle)
	expect.Same(t, idle, simulated.Get("meets").Value(), want)

	axes := []string{"--vary rate=" + rate, "--vary rate=" + rate + ",0.01", "--rate " + rate + " --vary tp=1", "--rate " + rate + " --vary tp=1,2"}
	if !q.hasTurns {
		axes = append(axes, "--rate "+rate+" --vary concurrency=100000")
	}
	axis := oneAmong(r, axes...)
	swept := jsonAnswer(t, "sweep", setup, "--gpu", q.gpu, axis)
	expect.Same(t, axis, swept.Get("rows.0.meets").Value(), want)

	// Beside max, a rate that is unreached or passes above the highest load also gets a longer run with another
	// seed. That is further evidence in a row of its own, so only the run on the given traffic must agree.
	if want != nil && r.IntN(5) == 0 {
		searched := jsonAnswer(t, "sweep", setup, "--gpu", q.gpu, "--vary rate="+rate+",max")
		expect.Same(t, "beside max", searched.Get(`points.#(purpose=="given").meets`).Value(), want)
	}
}

// checkSize compares the recommendations of one pair.
func (q *drawnQuestion) checkSize(t *testing.T, r *rand.Rand) {
	const narrow = " --vary tp=1 --vary router=least_loaded"
	const pinned = "--set cluster.topology=aggregated --set engine.max_num_batched_tokens=512"
	gpu := "--gpu " + q.gpu
	prices := fmt.Sprintf(" --price %s=1,%s=2", q.gpu, q.otherGPU)
	pairs := [][2]string{
		{gpu + "," + q.otherGPU + prices + narrow, "--gpu " + q.otherGPU + "," + q.gpu + prices + narrow},
		// --vary replaces the default layouts and token budgets, so both sides have them pinned.
		{gpu + " --tp 1 " + pinned, gpu + " --vary tp=1 " + pinned},
		{gpu + narrow, q.idleSettings(t, r) + narrow},
	}
	size := func(flags string) float64 {
		rate := fmt.Sprintf("--rate %.3g", q.rate)
		answer := jsonAnswer(t, "recommend --max-gpus 3", q.traffic, q.server, q.slo, rate, flags)
		return answer.Get("best.gpus").Num
	}

	pair := oneAmong(r, pairs...)
	want := size(pair[0])
	t.Logf("%s: %v GPUs", pair[0], want)
	expect.Same(t, pair[1], size(pair[1]), want)
}

// An irrelevant setting, such as a limit that is never reached, must change neither a verdict nor the size of a
// recommended fleet. REPRISE_IDLE_DRAWS=200 tests this on 200 random questions.
func TestASettingThatCannotMatterChangesNoAnswer(t *testing.T) {
	slow.Skip(t)
	draws, err := strconv.Atoi(cmp.Or(os.Getenv("REPRISE_IDLE_DRAWS"), "3"))
	expect.NoError(t, err)

	for seed := range uint64(draws) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			q := drawQuestion(t, r)
			q.checkVerdicts(t, r)
			if seed%5 == 0 { // its searches cost as much as the verdicts of several questions
				q.checkSize(t, r)
			}
		})
	}
}
