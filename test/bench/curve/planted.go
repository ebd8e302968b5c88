//go:build unix

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// simulatedServer is a deployment for `reprise serve`. rate is a load, in requests per second, that takes several
// instances to serve.
type simulatedServer struct {
	gpu, model string
	tp         int
	rate       float64
}

var servers = []simulatedServer{
	{"h100-sxm", "llama-3.1-8b", 1, 10}, {"h100-sxm", "qwen3-32b", 4, 7}, {"h100-sxm", "llama-3.1-70b", 4, 4},
	{"h200-sxm", "qwen3-30b-a3b", 1, 8}, {"h100-sxm", "gpt-oss-120b", 8, 25},
}

// trafficQuestion is a question for `reprise recommend`. Its request rate is rateFactor times the server's.
type trafficQuestion struct {
	input, output int
	rateFactor    float64
	slo           string
}

var trafficQuestions = []trafficQuestion{
	{6000, 800, 1, "ttft<=4s,tpot<=40ms"},
	{3000, 1500, 1, "ttft<=2s,tpot<=25ms"},
	{2000, 300, 3, "ttft<=2s,tpot<=30ms"},
	{8000, 200, 1, "ttft<=4s,tpot<=60ms"},
}

// recommendation holds two answers of `reprise recommend`: the GPUs for a rate, and the highest rate on two instances.
type recommendation struct{ gpus, maxRate float64 }

// checkPlanted gives simulated servers random scales, and fits to each server. It then runs `reprise recommend`
// with the true scales, with the fitted ones and with none, and returns true if the fitted answers meet the goals. All
// fits come first, so that the searches do not disturb their real-time measurements.
func checkPlanted(dir string) (met bool) {
	random := rand.New(rand.NewPCG(*seed, 0))
	truths, dirs := make([]roofline.Scales, len(servers)), make([]string, len(servers))
	drawScale := func() float64 { return 0.75 * math.Pow(2.2, random.Float64()) } // from 0.75 to 1.65
	for i := range truths {
		truths[i] = roofline.FlatScales(drawScale(), drawScale(), drawScale())
	}

	inParallel(len(servers), func(i int) {
		dirs[i] = makeSubdir(dir, servers[i].model)
		if _, err := os.Stat(filepath.Join(dirs[i], "fit.json")); err != nil {
			servers[i].serveAndFit(dirs[i], truths[i])
		}
	})

	// The three answers to a question are, in order, those with the true scales, the fitted ones and none.
	answers := make([][3]recommendation, len(servers)**questionsPerServer)
	inParallel(len(answers), func(i int) {
		s, t := i / *questionsPerServer, trafficQuestions[i%len(trafficQuestions)]
		for variant, fitted := range [][]string{{"--fitted=truth.json"}, {"--fitted=fit.json"}, nil} {
			answers[i][variant] = servers[s].recommend(dirs[s], t, fitted)
		}
		fmt.Printf("%s, %d + %d tokens: GPUs and highest rate: truth %v, fitted %v, unfitted %v\n",
			servers[s].model, t.input, t.output, answers[i][0], answers[i][1], answers[i][2])
	})

	// Compare the unfitted and then the fitted answers with the true ones. Only the fitted answers decide the result.
	for variant, name := range []string{"unfitted", "fitted"} {
		numRight := 0
		var errors []weightedError
		for _, a := range answers {
			if a[2-variant].gpus == a[0].gpus {
				numRight++
			}
			errors = append(errors, weightedError{a[2-variant].maxRate/a[0].maxRate - 1, 1})
		}
		fmt.Printf("%-8s right size in %d of %d (goal 9 of 10); highest rate off by %.1f %% in the median (goal 5), at most %.1f %%\n",
			name, numRight, len(answers), errorQuantile(errors, 0.5), errorQuantile(errors, 1))
		met = 10*numRight >= 9*len(answers) && errorQuantile(errors, 0.5) <= 5
	}
	return met
}

func (s simulatedServer) flags() []string {
	return []string{"--gpu", s.gpu, "--model", s.model, "--tp", fmt.Sprint(s.tp)}
}

var serverURL = regexp.MustCompile(`http://127\.0\.0\.1:\d+`)

// serveAndFit writes truth.json, serves with it, and fits fit.json to that server.
func (s simulatedServer) serveAndFit(dir string, truth roofline.Scales) {
	settings := latency.Defaults()
	settings.Model = "roofline"
	settings.GPU, settings.ModelName = s.gpu, s.model
	card := &regression.Card{
		Schema: regression.CardSchema, Version: regression.CardVersion, Revision: regression.RooflineRevision, Base: regression.BaseFactor,
		Parts: []string{"passes"}, Weights: []float64{1}, Priors: []float64{1},
		Settings: &settings, Deployment: &latency.Deployment{Backend: "vllm", TensorParallel: s.tp, DataParallel: 1},
	}
	predict.AddScales(card, truth)
	exitOnError(os.WriteFile(filepath.Join(dir, "truth.json"), must(json.Marshal(card)), 0o666))

	serve := exec.Command(*program,
		append([]string{"serve", "--listen=127.0.0.1:0", "--fitted=truth.json"}, s.flags()...)...)
	serve.Dir = dir
	messages := must(serve.StderrPipe())
	exitOnError(serve.Start())

	// The server prints its URL. Its further messages are drained, so that the pipe does not block it.
	url := ""
	for lines := bufio.NewScanner(messages); url == "" && lines.Scan(); {
		url = serverURL.FindString(lines.Text())
	}
	go io.Copy(io.Discard, messages)

	began := time.Now()
	out, err := runReprise(dir,
		append([]string{"fit", "--target", url, "--out=fit.json", "--json"}, s.flags()...)...)
	exitOnError(serve.Process.Kill())
	_ = serve.Wait() // it was killed
	exitOnError(err)

	card = must(regression.ReadCard("fit.json", out))
	load, _ := os.ReadFile("/proc/loadavg") // only Linux has it
	fmt.Printf("%s: planted %.2f, fitted %.2f; check off by %.1f %% on average; %.0f s at a load of %.5s\n",
		s.model, truth, roofline.Scales(card.Weights[1:]).Times(card.Weights[0]),
		card.Requests.HeldOut.MAPE, time.Since(began).Seconds(), load)
}

// recommend searches only the sizes of the measured layout.
func (s simulatedServer) recommend(dir string, traffic trafficQuestion, fitted []string) recommendation {
	recommend := func(field string, more ...string) float64 {
		question := []string{
			"recommend",
			"--input", fmt.Sprint(traffic.input),
			"--output", fmt.Sprint(traffic.output),
			"--slo", traffic.slo,
			"--margin=0", "--vary=router=least_loaded", "--set=metrics.window_s=120", "--json", "-q",
		}
		out, err := runReprise(dir, slices.Concat(question, s.flags(), fitted, more)...)
		if !gjson.GetBytes(out, "schema").Exists() {
			log.Fatal(err)
		}
		return gjson.GetBytes(out, field).Float()
	}
	return recommendation{
		recommend("best.gpus", fmt.Sprint("--rate=", traffic.rateFactor*s.rate), "--max-gpus=256"),
		recommend("max_load", "--rate=max", fmt.Sprint("--max-gpus=", 2*s.tp)),
	}
}
