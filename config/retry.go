package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
)

// withRetry gives the last error that depends on the layout a [deploy.Retry] as its cause. One is enough, because
// its remedies cover all pools.
func (c *Config) withRetry(err error) error {
	all := setting.All(err)
	for _, refusal := range slices.Backward(all) {
		if !deploy.DependsOnLayout(refusal) {
			continue
		}

		unreported := *c // its reading does not get the problems of this attempt
		unreported.keyTracker = new(*c.keyTracker)

		plainRefusal := *refusal
		if lacksMemory(refusal) {
			refusal.Wording = refusal.Message().Remedy(deploy.UntriedRemedy)
		}
		refusal.Cause = &deploy.Retry{
			Cause:     refusal.Cause,
			OwnedGPUs: c.serverText.gpus,
			Resolve: func(valuesByKey map[string]any) ([]deploy.RetriedPool, error) {
				pools, err := unreported.retry(valuesByKey)
				return pools, c.newProblem(err)
			},
			Amend: func(change func(*usererr.Error) *usererr.Error) *usererr.Error {
				outsidePool := usererr.Of(&plainRefusal) // the remedies name the keys of all pools in full
				return c.reword(*refusal, change(outsidePool))
			},
		}

		var p setting.Problems
		for _, e := range all {
			p.Add(e)
		}
		return p.Err()
	}
	return err
}

// reword replaces the message of a problem that has been reported.
func (c *Config) reword(refusal setting.Error, message *usererr.Error) *usererr.Error {
	refusal.Wording = message
	reworded := c.keyTracker.Locate(&refusal)

	problems, _ := errors.AsType[keys.Problems](c.keyTracker.Err())
	for _, problem := range problems {
		if errors.Is(problem, refusal.Cause) {
			*problem = *reworded
		}
	}
	return reworded.Message()
}

// retry resolves a copy of a refused configuration with new values for some keys.
func (c *Config) retry(valuesByKey map[string]any) (pools []deploy.RetriedPool, err error) {
	written := (&Base{c}).copy()
	written.c.unresolve()
	for _, key := range slices.Sorted(maps.Keys(valuesByKey)) {
		written, _ = written.With(keys.Assign("--set", key, fmt.Sprint(valuesByKey[key]))) // Resolve reports it
	}

	point, err := written.Resolve()
	for _, p := range point.pools() {
		pools = append(pools, deploy.RetriedPool{Deployment: p.deployment(), KeyOf: p.keyBesideTP})
	}
	if err != nil {
		return pools, err
	}

	plan := point.Plan()
	for i := range pools {
		pools[i].Deployment = &plan.Pools[i].Deployment // it knows its use and its partner
	}
	return pools, nil
}

// newProblem returns the first problem of a retry that depends on the layout, or that c does not have too.
func (c *Config) newProblem(err error) error {
	problems, ok := errors.AsType[keys.Problems](err)
	if !ok {
		return err
	}

	reported, _ := errors.AsType[keys.Problems](c.keyTracker.Err())
	for _, problem := range problems {
		isSame := func(earlier *keys.Problem) bool {
			return earlier.Key == problem.Key && !deploy.DependsOnLayout(earlier)
		}
		if !slices.ContainsFunc(reported, isSame) {
			return problem
		}
	}
	return nil
}

// keyBesideTP is [pool.keyOf], except that a key which the pool does not override goes where its tensor-parallel
// size is set.
func (p *pool) keyBesideTP(common string) string {
	if key := p.keyOf(common); key != common {
		return key
	}
	return strings.TrimSuffix(p.keyOf(tunable.TensorParallel), tunable.TensorParallel) + common
}
