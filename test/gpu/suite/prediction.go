//go:build linux

package suite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

const (
	fittedFile = "fitted.json"

	// rateFraction of the throughput of the most clients is the rate of the open loop.
	rateFraction = 0.6

	// minRequests lets a median leave out a request for which the server compiled a kernel.
	minRequests = 3

	predictionReference = "error before, after fit"
)

// measuredLoad is a replay on the plain server.
type measuredLoad struct {
	name    string // of its run
	label   string // in the table
	summary gjson.Result
}

// checkPredictions measures the plain server under several loads, and predicts them before and after a fit.
// The fit sends loads of its own.
func (r *modelRun) checkPredictions(ctx context.Context, s *server) error {
	cacheTokens, err := s.fetchCacheTokens(ctx)
	if err != nil {
		return err
	}
	loads, err := r.measureLoads(ctx, s)
	if err != nil {
		return err
	}
	r.report("the loads are measured")

	isFitted, fitErr := r.fit(ctx, s)
	r.report("the fit has ended")

	// The simulations need no server, and are quick. So they also run if the fit has used up the model's time.
	ctx = context.WithoutCancel(ctx)
	for i, load := range loads {
		predictions, err := r.predict(ctx, s, load.name, isFitted)
		if err != nil {
			return errors.Join(fitErr, err)
		}

		if i == 0 {
			r.addCache(cacheTokens, predictions)
		}
		r.addLatency(ttftSection, "TTFT, "+load.label, "median_ttft_ms", load.summary, predictions)
		r.addLatency(tpotSection, "TPOT, "+load.label, "median_tpot_ms", load.summary, predictions)
	}
	return fitErr
}

// fetchCacheTokens returns the size of the KV cache as its blocks times their tokens.
func (s *server) fetchCacheTokens(ctx context.Context) (float64, error) {
	info, err := s.fetchMetric(ctx, "vllm:cache_config_info")
	if err != nil {
		return 0, err
	}

	valuesByLabel := map[string]string{}
	for _, label := range info.GetLabel() {
		valuesByLabel[label.GetName()] = label.GetValue()
	}

	blocks, blocksErr := strconv.Atoi(valuesByLabel["num_gpu_blocks"])
	blockTokens, sizeErr := strconv.Atoi(valuesByLabel["block_size"])
	return float64(blocks * blockTokens), errors.Join(blocksErr, sizeErr)
}

// measureLoads replays lone prompts, closed loops and an open loop. All requests of a load have the same lengths.
func (r *modelRun) measureLoads(ctx context.Context, s *server) ([]measuredLoad, error) {
	sizes := r.Loads.Prediction

	var loads []measuredLoad
	measure := func(name, label string, flags []string) error {
		run, err := r.replay(ctx, s, name, append(flags, "--set", "trace.spread=0")...)
		loads = append(loads, measuredLoad{name: name, label: label, summary: run.Get("summary")})
		return err
	}

	for _, prompt := range sizes.LonePrompts {
		flags := words("--input %d --output %d --concurrency 1 --limit %d", prompt, sizes.LoneOutput, minRequests)
		if err := measure(fmt.Sprint("lone-", prompt), fmt.Sprint("lone prompt of ", prompt), flags); err != nil {
			return nil, err
		}
	}

	lengths := fmt.Sprintf("--input %d --output %d", sizes.Prompt, sizes.Output)
	for _, clients := range sizes.Clients {
		flags := words("%s --concurrency %d --limit %d", lengths, clients, minRequests*clients)
		if err := measure(fmt.Sprint("clients-", clients), fmt.Sprint("concurrency ", clients), flags); err != nil {
			return nil, err
		}
	}

	rate := rateFraction * loads[len(loads)-1].summary.Get(summarykey.RequestThroughput).Num
	flags := words("%s --rate %.2f --limit %d", lengths, rate, max(minRequests, int(rate*sizes.RateSeconds)))
	err := measure("rate", fmt.Sprintf("rate of %.0f %% of the peak", 100*rateFraction), flags)
	return loads, err
}

// fit runs "fit --target". A fit may refuse the times that it has measured, which is a result and no failure.
func (r *modelRun) fit(ctx context.Context, s *server) (isFitted bool, err error) {
	flags := words("fit --target %s --concurrency %d --out %s", s.url, r.Loads.Prediction.FitClients, fittedFile)
	_, err = r.runReprise(ctx, s, "fit", slices.Concat(flags, r.systemFlags(), r.routingFlags())...)
	if err == nil {
		r.set(cacheSection, "fit", "", "written")
		return true, nil
	}

	// The fit measures its held-out load last.
	_, statErr := os.Stat(filepath.Join(s.dir, fittedFile+".runs", "check", "summary.json"))
	if statErr != nil {
		return false, err
	}
	r.set(cacheSection, "fit", "", "refused: see plain/fit.txt")
	return false, nil
}

// predict simulates the requests of a run without the fit, and with it if there is one.
func (r *modelRun) predict(ctx context.Context, s *server, runName string, isFitted bool) ([]gjson.Result, error) {
	flags := append([]string{runName}, r.routingFlags()...)
	before, err := r.simulate(ctx, s, runName+"-predicted", flags...)
	if err != nil || !isFitted {
		return []gjson.Result{before}, err
	}

	after, err := r.simulate(ctx, s, runName+"-fitted", append(flags, "--fitted", fittedFile)...)
	return []gjson.Result{before, after}, err
}

// routingFlags say that dummy weights choose their experts evenly.
func (r *modelRun) routingFlags() []string {
	if !r.model.MoE() {
		return nil
	}
	return words("--set latency.routing=uniform")
}

func (r *modelRun) addCache(measuredTokens float64, predictions []gjson.Result) {
	var predictedTokens []float64
	for _, prediction := range predictions {
		deployment := prediction.Get("deployments.0")
		predictedTokens = append(predictedTokens, deployment.Get("num_gpu_blocks").Num*deployment.Get("block_size").Num)
	}

	cell := formatErrors(fmt.Sprintf("%.0f", measuredTokens), measuredTokens, predictedTokens...)
	r.set(cacheSection, "tokens in the KV cache", predictionReference, cell)
}

func (r *modelRun) addLatency(section section, check, key string, measured gjson.Result, predictions []gjson.Result) {
	var predictedMs []float64
	for _, prediction := range predictions {
		predictedMs = append(predictedMs, prediction.Get(key).Num)
	}

	measuredMs := measured.Get(key).Num
	r.set(section, check, predictionReference, formatErrors(formatMs(measuredMs), measuredMs, predictedMs...))
}
