package config

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run/deploy"
)

// implyLayout deals with several GPUs of which nothing says how they are used. A server's command always does, if
// only by its defaults. They form one instance if a single GPU cannot hold the model. Otherwise the user must choose
// among the layouts that start. If none does, the widest is taken, so that its refusal or its findings say why.
func (c *Config) implyLayout() error {
	count := c.serverText.gpus
	if count < 2 || c.mentionsLayout() || c.serverText.command != nil || c.serverText.fleet != nil {
		return nil
	}
	widest := 1
	var starting []int
	for tp := 1; tp <= count; tp++ {
		if isPowerOfTwo := tp&(tp-1) == 0; count%tp != 0 && !isPowerOfTwo {
			continue
		}
		divides, starts := c.tryLayout(tunable.TensorParallel, tp)
		if divides {
			widest = tp
		}
		if starts {
			starting = append(starting, tp)
		}
	}
	if isOnlyChoice := slices.Contains(starting, count) && starting[0] > 1; !isOnlyChoice {
		if offers := c.layoutOffers(starting, widest); offers != nil {
			return fmt.Errorf("--gpu: %w", &deploy.NoLayoutError{GPUs: count, Offers: offers})
		}
	}
	c.reading.SetBy("--gpu", fmt.Sprint(tunable.TensorParallel, "=", widest))
	return nil
}

// layoutOffers returns the largest and the smallest of the tensor-parallel sizes that start. If there are none, and
// the model's heads keep it from using all GPUs, pipeline stages may.
func (c *Config) layoutOffers(starting []int, widest int) (offers []deploy.Offer) {
	count := c.serverText.gpus
	if starting == nil {
		if _, starts := c.tryLayout(tunable.PipelineParallel, count); starts && widest < count {
			return []deploy.Offer{{Flags: fmt.Sprint("--set ", tunable.PipelineParallel, "=", count), Purpose: "for a pipeline stage on each"}}
		}
		return nil
	}
	for _, tp := range slices.Compact([]int{slices.Max(starting), starting[0]}) {
		offers = append(offers, deploy.OfferOf(count, tp))
	}
	return offers
}

// tryLayout reports whether the model can be divided by a parallel size, and whether its server then starts.
func (c *Config) tryLayout(key string, size int) (divides, starts bool) {
	probe := (&Base{c}).copy().c
	probe.reading.SetBy("--gpu", fmt.Sprint(key, "=", size))
	err := probe.Resolve()
	if err != nil && !lacksMemory(err) {
		return false, false
	}
	refusals := probe.derivations[""].Refusals()
	has := func(kind deploy.Kind) bool {
		return slices.ContainsFunc(refusals, func(r deploy.Refusal) bool { return r.Kind == kind })
	}
	// Refusals of other kinds hold for every layout.
	return true, err == nil && !has(deploy.BadShard) && !has(deploy.NoMemory) && !has(deploy.BadCombination)
}
