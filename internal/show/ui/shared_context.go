package ui

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/plan/sweep"
	"github.com/reprise-sim/reprise/internal/results/study"
	"github.com/reprise-sim/reprise/internal/workload/frommeans"
)

// generatedRequests describes the requests that a setup would get alone.
type generatedRequests struct {
	setupLetter string
	traffic     frommeans.Traffic // has only its means and its context
	maxLengths  [2]int            // of a prompt and of an output
}

// shareContexts sets form.contextBySetup, so that all setups get the same generated requests, as in [sweep.SharedContexts].
// Only the program may read what describes a server, so a run of one request tells each setup's context.
func (s *Server) shareContexts(ctx context.Context, form *checkedForm) {
	hasEqualLengths := form.isBatch() && form.get(spreadField) == ""
	if form.hasLog() || hasEqualLengths || len(form.setupLetters()) == 1 {
		return
	}

	requestsByMeans := map[[2]float64][]generatedRequests{}
	for _, setupLetter := range form.setupLetters() {
		if form.statesTrafficContext(setupLetter) {
			continue
		}
		if requests, ok := s.generatedRequestsOf(ctx, form, setupLetter); ok {
			means := [2]float64{requests.traffic.Input, requests.traffic.Output}
			requestsByMeans[means] = append(requestsByMeans[means], requests)
		}
	}

	form.contextBySetup = map[string]int{}
	for _, group := range requestsByMeans {
		var traffics []frommeans.Traffic
		for _, requests := range group {
			traffics = append(traffics, requests.traffic)
		}

		tokens := sweep.ShortestContext(traffics)
		differs := func(requests generatedRequests) bool { return requests.maxLengths != group[0].maxLengths }
		if tokens == 0 || !slices.ContainsFunc(group, differs) {
			continue
		}
		for _, requests := range group {
			form.contextBySetup[requests.setupLetter] = tokens
		}
	}
}

func (cf *checkedForm) statesTrafficContext(setupLetter string) bool {
	return slices.ContainsFunc(cf.filesBySlot[settingsSlot.forSetup(setupLetter).name], func(file upload) bool {
		return slices.ContainsFunc(file.settings, func(setting study.Member) bool {
			return setting.Key == sweep.ContextKey && toNumber(string(setting.Value)) > 0
		})
	})
}

// generatedRequestsOf runs one request on a setup. ok is false if the setup cannot run, as when its context cannot hold
// the mean lengths.
func (s *Server) generatedRequestsOf(
	ctx context.Context, form *checkedForm, setupLetter string,
) (requests generatedRequests, ok bool) {
	var summary struct {
		Load        struct{ Assumed *metrics.Assumed }
		Deployments []metrics.Deployment
	}
	run := func(layout *study.Instance) error {
		cmd := form.serverCommand("simulate", setupLetter, withoutFields(setupFields, priceField)...).withLayout(layout)
		cmd = form.withRequests(form.withFit(cmd, setupLetter))
		return s.executor.runJSON(ctx, cmd.withArgs("--rate=1", "--limit=1"), &summary, nil)
	}

	err := run(nil)
	if cmdErr, isCmdErr := errors.AsType[*commandError](err); isCmdErr && cmdErr.Shortage != nil && form.leavesLayoutOpen(setupLetter) {
		err = run(cmdErr.Shortage.Layout)
	}
	assumed := summary.Load.Assumed
	if err != nil || assumed == nil {
		return requests, false
	}

	return generatedRequests{
		setupLetter: setupLetter,
		traffic: frommeans.Traffic{
			Input:       assumed.Input,
			Output:      assumed.Output,
			ImageTokens: assumed.ImageTokens,
			Context:     s.longestContext(summary.Deployments),
		},
		maxLengths: [2]int{assumed.InputRange[1], assumed.OutputRange[1]},
	}, true
}

// longestContext returns the context that generated requests fit, or 0 if it is unknown. That is the model's own if
// Reprise has lowered the limit.
func (s *Server) longestContext(pools []metrics.Deployment) (longest int) {
	for _, pool := range pools {
		tokens := pool.MaxModelLen
		if pool.MaxModelLenLowered {
			tokens = 0
			if model := s.catalogue.findModel(s.catalogue.modelNamed(pool.Model)); model != nil {
				tokens = model.Context
			}
		}

		if tokens == 0 {
			return 0
		}
		longest = max(longest, tokens)
	}
	return longest
}

// withSharedContext adds the context that a setup's generated requests must fit, if it shares one.
func (cf *checkedForm) withSharedContext(cmd command, setupLetter string) command {
	if tokens := cf.contextBySetup[setupLetter]; tokens > 0 {
		return cmd.withArgs(settingArg(sweep.ContextKey, strconv.Itoa(tokens)))
	}
	return cmd
}

// sharedContextText says that generated requests were shortened, or returns "".
func (cf *checkedForm) sharedContextText() string {
	if len(cf.contextBySetup) == 0 {
		return ""
	}

	tokens := slices.Min(slices.Collect(maps.Values(cf.contextBySetup)))
	return "Long requests are cut to the shortest context among the setups, " + human.Counted(tokens, "token") + "."
}
