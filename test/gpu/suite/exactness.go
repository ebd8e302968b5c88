//go:build linux

package suite

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/tidwall/gjson"
)

// exactness is what a replay on the checking server has shown.
type exactness struct {
	fidelity                   gjson.Result // of the replay
	wantsExperts               bool
	preemptions, chunkedPasses int
}

// checkExactness forces random tokens and experts on a server that must chunk the prompts and preempt the calls.
// The replay compares each id that the server returns with the recording. It stops the server.
func (r *modelRun) checkExactness(ctx context.Context, s *server) error {
	defer s.Stop()
	if err := r.awaitServer(ctx, s); err != nil {
		return err
	}

	load := r.Loads.Exactness
	maker := newRecordingMaker(s.model)
	path := s.tracePath("burst")
	if err := maker.writeBurst(path, spreadLengths(load.Calls, load.MaxPrompt), load.Output, maker.evenChoice()); err != nil {
		return err
	}

	mode := forcedTokens
	if s.model.MoE() {
		mode = forcedExperts
	}
	run, replayErr := r.replay(ctx, s, "burst", append(mode.flags(s), path)...)

	result := exactness{fidelity: run.Get("fidelity"), wantsExperts: s.model.MoE()}
	r.addVerified(result)
	if replayErr != nil {
		return replayErr
	}

	status, err := s.fetch(ctx, http.MethodGet, "/reprise/v1/status", "")
	if err != nil {
		return err
	}

	preemptions, err := s.fetchMetric(ctx, "vllm:num_preemptions_total")
	if err != nil {
		return err
	}
	result.preemptions = int(preemptions.GetCounter().GetValue())

	// The plug-in has written all of its log when the server has ended.
	s.Stop()
	result.chunkedPasses, err = countChunkedPasses(s.passLogPath())
	if err != nil {
		return err
	}

	r.addConditions(result, gjson.ParseBytes(status))
	return result.validate()
}

func (r *modelRun) addVerified(result exactness) {
	verifiedOf := func(kind string) string {
		return fmt.Sprintf("%d of %d", result.fidelity.Get(kind+"_verified").Int(), result.fidelity.Get(kind+"_planned").Int())
	}

	r.set(exactnessSection, "right tokens", "the recording", verifiedOf("tokens"))
	if result.wantsExperts {
		r.set(exactnessSection, "right experts", "the returned routes", verifiedOf("experts"))
	}
}

func (r *modelRun) addConditions(result exactness, status gjson.Result) {
	yesNo := map[bool]string{true: "yes", false: "no"}

	r.set(exactnessSection, "with preemptions", "", fmt.Sprint(result.preemptions))
	r.set(exactnessSection, "with passes that continue a prompt", "", fmt.Sprint(result.chunkedPasses))
	r.set(exactnessSection, "with CUDA graphs", "", yesNo[status.Get("workers.0.graphs").Bool()])
	r.set(exactnessSection, "with asynchronous scheduling", "", yesNo[status.Get("async_scheduling").Bool()])
}

// validate fails unless every id was verified, under the conditions that the check is for.
func (e exactness) validate() error {
	kinds := []string{"tokens"}
	if e.wantsExperts {
		kinds = append(kinds, "experts")
	}

	for _, kind := range kinds {
		planned := e.fidelity.Get(kind + "_planned").Int()
		verified := e.fidelity.Get(kind + "_verified").Int()
		if planned == 0 || verified != planned {
			return fmt.Errorf("%d of %d forced %s were verified", verified, planned, kind)
		}
	}

	if e.preemptions == 0 {
		return errors.New("the checking server preempted no call, so forcing was not tested under preemption")
	}
	if e.chunkedPasses == 0 {
		return errors.New("the checking server chunked no prompt, so forcing was not tested under chunked prefill")
	}
	return nil
}

// countChunkedPasses counts the passes of a pass log that compute a part of a prompt other than its start.
func countChunkedPasses(path string) (int, error) {
	log, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}

	chunkedPasses := 0
	gjson.ForEachLine(string(log), func(pass gjson.Result) bool {
		if pass.Get("prefill.#(1>0)").Exists() {
			chunkedPasses++
		}
		return true
	})
	return chunkedPasses, nil
}
