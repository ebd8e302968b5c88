package accuracy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// closed reports whether the case has a fixed concurrency.
func (c *Case) closed() bool {
	return c.online() && c.Arrival == "closed-loop" && c.Concurrency > 0
}

// online reports whether a server took the requests over HTTP.
func (c *Case) online() bool { return c.Mode == "agg" || c.Mode == "disagg" }

// open reports whether requests arrive in stages of given rates.
func (c *Case) open() bool { return c.online() && c.Arrival == "poisson (inference-perf stages)" }

// counted reports whether a given number of requests arrives, at once or at a rate.
func (c *Case) counted() bool {
	knownArrivals := c.Arrival == "all-at-once" || c.Arrival == "poisson"
	return c.online() && knownArrivals && c.Requests > 0 && c.Input > 0
}

// singleRate names the metric (prompt + output tokens) / latency of one request.
const singleRate = "total_throughput value"

// single reports whether an idle server gets one request.
func (c *Case) single() bool { return c.batched() && c.Batch == 1 && c.measured(singleRate) > 0 }

// batched reports whether a batch starts and ends together.
func (c *Case) batched() bool {
	isStatic := c.Mode == "static-batch" && c.Output > 0
	return c.Batch > 0 && c.Input > 0 && (isStatic || c.Mode == "forward-step")
}

// static reports whether the case times passes without a scheduler.
func (c *Case) static() bool { return c.described == nil && c.batched() && !c.single() }

// Saturated reports whether the case measures maximum throughput.
func (c *Case) Saturated() bool {
	return c.Mode == "offline-max-throughput" && c.Arrival == "all-at-once"
}

// comparable returns an error if a case cannot be compared. Counted and described runs of trust C are
// accepted: their deployment is known, and only their machine's speed or some settings are in doubt.
func (c *Case) comparable() error {
	switch {
	case c.Trust == "C" && !c.counted() && c.described == nil:
		return errors.New("trust C: the deployment is incomplete or conflicting")
	case c.Doubt != "":
		return errors.New(c.Doubt)
	}
	return nil
}

const (
	promptsPerSlot  = 10                 // prompts that closed-loop sweeps send per unit of concurrency
	offlineRequests = 2000               // per rank in a maximum-throughput run that does not say
	sweepSpread     = "uniform[0.8,1.0]" // lengths as shares of the nominal length
)

// load returns the requests of a case.
func (c *Case) load() (*load, error) {
	if c.described != nil {
		return &c.described.Load, nil
	}
	output := cmp.Or(int(math.Round(c.extra("mean_osl"))), c.Output)
	l := &load{Kind: independent, Requests: c.Requests, Input: c.lengths(c.Input), Output: c.lengths(output)}
	if sigma := c.extra("input_sigma"); sigma > 0 {
		l.Input = lengths{Mean: float64(c.Input), Sigma: sigma, Max: c.extra("input_max")}
	}
	var err error
	switch {
	case c.closed():
		l.Concurrency, l.Requests = c.Concurrency, cmp.Or(c.Requests, promptsPerSlot*c.Concurrency)
	case c.open():
		l.Kind, l.Output = sharedPrefix, c.lengths(c.meanOutput())
		l.Groups, l.Prefix = max(1, int(c.extra("unique_prompts"))), int(c.extra("shared_system_prompt"))
		l.Question = c.Input - l.Prefix
		l.PerGroup = int(c.extra("users_per_prompt")) // inference-perf cycles through one list of prompts
		l.Stages, err = c.stages()
	case c.counted() && c.Arrival == "poisson":
		l.Rate, err = c.rate(c.Rate)
	case c.batched():
		l.Requests, l.Output = c.Batch, c.lengths(max(1, output))
	case c.counted(), c.Saturated():
		l.Requests = cmp.Or(c.Requests, offlineRequests*max(1, c.DP))
	default:
		err = fmt.Errorf("mode %s, arrival %s: not simulated", c.Mode, c.Arrival)
	}
	if err != nil {
		return nil, err
	}
	return l, l.check()
}

// lengths returns the distribution of a nominal length. The spread "random" is that of SGLang's
// bench_serving with a range ratio of 0: uniform from one token on, and the row states the mean.
func (c *Case) lengths(nominal int) lengths {
	n := float64(nominal)
	switch c.Spread {
	case sweepSpread:
		return lengths{Low: math.Ceil(0.8 * n), High: n}
	case "random":
		return lengths{Low: min(1, n), High: float64(2*n) - 1}
	}
	return lengths{Low: n, High: n}
}

// meanOutput returns the mean output length. These runs could stop early, so it uses (latency −
// TTFT) / ITL + 1 if that is less than the requested length.
func (c *Case) meanOutput() int {
	itl := c.measured("itl mean")
	ttft := c.measured("ttft mean")
	latency := c.measured("request_latency mean")
	if itl == 0 || ttft == 0 || latency == 0 {
		return c.Output
	}
	return max(1, min(c.Output, int(math.Round((latency-ttft)/itl))+1))
}

// measured returns the case's value of this name, or 0. Times are in ms.
func (c *Case) measured(name string) float64 {
	for _, v := range c.Values {
		if v.Name() == name && v.Unit == "s" {
			return v.Value * 1000
		} else if v.Name() == name {
			return v.Value
		}
	}
	return 0
}

// extra returns a numeric entry of c.Extra, or 0.
func (c *Case) extra(key string) float64 {
	v, _ := strconv.ParseFloat(c.Extra[key], 64)
	return v
}

func (c *Case) rate(text string) (float64, error) {
	rate, err := strconv.ParseFloat(text, 64)
	if err != nil || !(rate > 0) {
		return 0, fmt.Errorf("rate %q: not published", c.Rate)
	}
	return rate, nil
}

// stages returns the rate in requests/s and the seconds of each stage.
func (c *Case) stages() (stages [][2]float64, err error) {
	rates, durations := strings.Split(c.Rate, "+"), strings.Split(c.Extra["stage_seconds"], "+")
	if len(rates) > 1 && len(rates) != len(durations) {
		return nil, fmt.Errorf("%d rates for %d stages", len(rates), len(durations))
	}
	for i := range rates {
		rate, err := c.rate(rates[i])
		if err != nil {
			return nil, err
		}
		seconds, err := strconv.ParseFloat(durations[i], 64)
		if err != nil {
			return nil, fmt.Errorf("stage_seconds %q: not published", c.Extra["stage_seconds"])
		}
		stages = append(stages, [2]float64{rate, seconds})
	}
	return stages, nil
}
