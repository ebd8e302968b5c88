//go:build linux

package suite

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/tidwall/gjson"
)

const (
	fittedFile = "fitted.json"

	ttftKey, tpotKey = "median_ttft_ms", "median_tpot_ms"

	// A prediction meets the target if neither median is off by more than this.
	targetTTFTPercent, targetTPOTPercent = 10, 5

	predictionReference = "error before, after fit"
)

// checkPredictions fits the plain server, measures loads that the fit has not seen, and predicts them without and with
// the fit. It stops the server.
func (r *modelRun) checkPredictions(ctx context.Context, s *server) error {
	cacheTokens, err := s.fetchCacheTokens(ctx)
	if err != nil {
		return err
	}
	if err := r.warmUp(ctx, s); err != nil {
		return err
	}
	r.report("the plain server is warm")

	isFitted, fitErr := r.fit(ctx, s)
	r.report("the fit has ended")

	loads, loadsErr := r.measureLoads(ctx, s)
	s.Stop()
	r.report("the loads have ended")

	// The simulations need no server, and are quick. So they also run if the model's time is over.
	ctx = context.WithoutCancel(ctx)
	for i := range loads {
		loads[i].predictions, err = r.predict(ctx, s, loads[i].name, isFitted)
		if err != nil {
			return errors.Join(fitErr, loadsErr, err)
		}
	}

	r.addPredictions(cacheTokens, loads)
	return errors.Join(fitErr, loadsErr, checkNoCacheHits(loads))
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

// fit runs "fit --target" with its default settings. A fit may refuse the times that it has measured, which is a result
// and no failure.
func (r *modelRun) fit(ctx context.Context, s *server) (isFitted bool, err error) {
	flags := words("fit --target %s --out %s", s.url, fittedFile)
	_, err = r.runReprise(ctx, s, "fit", slices.Concat(flags, r.systemFlags())...)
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
	// Dummy weights choose their experts evenly.
	flags := append([]string{runName}, r.routingFlags("uniform")...)
	before, err := r.simulate(ctx, s, runName+"-predicted", flags...)
	if err != nil || !isFitted {
		return []gjson.Result{before}, err
	}

	// The fit is not told of that. It takes its own prompts for random tokens, and these loads have such prompts too.
	flags = append([]string{runName, "--fitted", fittedFile}, r.routingFlags("random")...)
	after, err := r.simulate(ctx, s, runName+"-fitted", flags...)
	return []gjson.Result{before, after}, err
}

func (r *modelRun) routingFlags(routing string) []string {
	if !r.model.MoE() {
		return nil
	}
	return words("--set latency.routing=%s", routing)
}

// addPredictions fills the rows of the KV cache, of each load, and of the target.
func (r *modelRun) addPredictions(cacheTokens float64, loads []measuredLoad) {
	if len(loads) == 0 {
		return
	}
	r.addCache(cacheTokens, loads[0].predictions)

	for _, load := range loads {
		r.addLatency(ttftSection, "TTFT, "+load.label, ttftKey, load.summary, load.predictions)
		r.addLatency(tpotSection, "TPOT, "+load.label, tpotKey, load.summary, load.predictions)
	}

	reference := fmt.Sprintf("TTFT %d %%, TPOT %d %%", targetTTFTPercent, targetTPOTPercent)
	for i := range loads[0].predictions {
		numWithin := 0
		for _, load := range loads {
			if meetsTarget(load.summary, load.predictions[i]) {
				numWithin++
			}
		}

		check := "loads within the target " + []string{"before", "after"}[i] + " the fit"
		r.set(targetSection, check, reference, fmt.Sprintf("%d of %d", numWithin, len(loads)))
	}
}

func meetsTarget(measured, predicted gjson.Result) bool {
	percentOff := func(key string) float64 {
		return math.Abs(percentAbove(predicted.Get(key).Num, measured.Get(key).Num))
	}
	return percentOff(ttftKey) <= targetTTFTPercent && percentOff(tpotKey) <= targetTPOTPercent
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
