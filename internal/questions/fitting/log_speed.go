package fitting

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/servers/enginelog"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/fit"
)

// LogSpeed is the speed that the periodic lines of an engine's log show.
type LogSpeed struct {
	Factor  float64 `json:"factor"`
	TPOTMs  float64 `json:"tpot_ms"`
	Samples int     `json:"samples"`
	// DecodeOnly reports that TPOTMs is the median of passes without prompts, and not the mean of all.
	DecodeOnly bool `json:"steady"`

	context float64                         // the mean tokens of a running request
	engines map[*enginelog.Source]*LogSpeed // of each that shows its own, if there are several
}

// Name says what TPOTMs is.
func (s *LogSpeed) Name() string {
	if s.DecodeOnly {
		return "median decode step"
	}
	return "mean TPOT"
}

var errFewLines error = usererr.New("too few of its logging intervals are usable").
	Remedy("Give a log with at least two more minutes under load.")

// batch is a sample as the latency model sees it.
type batch struct {
	*enginelog.Sample
	contextTokens    float64 // the contexts of its requests together
	computed         float64 // prompt tokens per second
	promptsPerOutput float64 // computed tokens, in the surrounding minute
	outputAround     float64 // the mean of the rates before and after its moment
}

// logSpeed compares the samples of a log with the latency model.
func (s *measuredFleet) logSpeed(log *enginelog.Log) (*LogSpeed, error) {
	if log.Samples == 0 {
		return nil, usererr.New("the log has no throughput lines: %s", log.WhyNoSamples())
	}
	if feature := s.hidesSpeed(log); feature != "" {
		return nil, usererr.New("%s hides the time of a forward pass", feature).
			Remedy("Give a benchmark's result or a request log instead.")
	}
	pool := &s.plan.Pools[0]
	cache := cmp.Or(log.CacheTokens, float64(pool.Longest()))
	var batches []*batch
	byEngine := map[*enginelog.Source][]*batch{}
	for i := range log.Recent {
		b := &batch{Sample: &log.Recent[i]}
		if b.Stuck { // it times no pass
			continue
		}
		b.contextTokens = cmp.Or(b.Held, b.Usage*cache)
		b.computed = b.Prompt - b.Cached
		batches = append(batches, b)
		byEngine[b.Source] = append(byEngine[b.Source], b)
	}
	p := &passes{model: pool.Model}
	speed := p.speed(batches, log.Engine)
	if speed == nil {
		return nil, cmp.Or(p.err, errFewLines)
	}
	if len(byEngine) > 1 {
		speed.engines = map[*enginelog.Source]*LogSpeed{}
		for _, engine := range log.Engines {
			if own := p.speed(byEngine[engine], log.Engine); own != nil && own.DecodeOnly == speed.DecodeOnly {
				speed.engines[engine] = own
			}
		}
	}
	if p.err != nil {
		return nil, p.err
	}
	return speed, nil
}

func (p *passes) speed(all []*batch, engine string) *LogSpeed {
	steady := p.steadySpeed(all)
	if engine == enginelog.VLLM {
		return cmp.Or(p.meanSpeed(all), steady)
	}
	return steady
}

// Of returns the speed of one engine, or that of all if its own lines are too few.
func (s *LogSpeed) Of(engine *enginelog.Source) *LogSpeed { return cmp.Or(s.engines[engine], s) }

// Slowest returns the slowest engine if its factor exceeds the pooled one by 10 %, or else nil. Speed must be known.
func (l *Logged) Slowest() (slowest *enginelog.Source) {
	factor := 1.1 * l.Speed.Factor
	for _, engine := range l.log.Engines {
		if own := l.Speed.Of(engine); own.Factor > factor {
			slowest = engine
			factor = own.Factor
		}
	}
	return slowest
}

// hidesSpeed names the feature under which a pass does not give one token to each running request of a sample, or
// depends on other engines.
func (s *measuredFleet) hidesSpeed(log *enginelog.Log) string {
	pool := &s.plan.Pools[0]
	switch fleet := s.base.Fleet(); {
	case log.Drafts, s.speculation() != nil, log.Argument("speculative_config", "speculative_algorithm", "speculative_model").Exists():
		return "speculative decoding"
	case len(s.plan.Pools) > 1, log.HandsOver(), fleet != nil && fleet.Pools[0].Command().Role() != "":
		return "a division into pools, as for prefill and decode,"
	case pool.Engine.DPSize > 1:
		return "attention data parallelism"
	case pool.Sharded.Layout.PP > 1:
		return "pipeline parallelism"
	case log.Aggregated:
		return "--aggregate-engine-logging"
	case log.Partial:
		return "--api-server-count"
	}
	return ""
}

// passes prices forward passes, and keeps the first error.
type passes struct {
	model latency.Model
	err   error
}

const shortestContext = 16

// ms returns the time of a pass that decodes some requests, and computes a chunk of a prompt if that is not 0.
func (p *passes) ms(running, held, chunk, before float64) float64 {
	pass := latency.Pass{Window: latency.Window(p.model), Sampled: int64(running)}
	for range int(running) {
		pass.AddDecode(int64(max(shortestContext, held/running)))
	}
	if chunk > 0 {
		pass.AddPrefill(int64(chunk), int64(before))
		pass.Sampled++
	}
	cost, err := p.model.Cost(&pass)
	p.err = cmp.Or(p.err, err)
	return cost.Ms()
}

const fewestSteady = 2 // samples

func steadyPassMs(s *enginelog.Sample) float64 { return 1000 * s.Running / s.Output }

// steadySpeed returns the median of the samples that each time one decode pass, or nil for too few.
func (p *passes) steadySpeed(all []*batch) *LogSpeed {
	var timesMs, factors, contexts []float64
	for _, b := range lists.Filter(all, func(b *batch) bool { return b.DecodeOnly }) {
		timesMs = append(timesMs, steadyPassMs(b.Sample))
		factors = append(factors, steadyPassMs(b.Sample)/p.ms(b.Running, b.contextTokens, 0, 0))
		contexts = append(contexts, b.contextTokens/b.Running)
	}
	if len(timesMs) < fewestSteady {
		return nil
	}
	return &LogSpeed{
		Factor: fit.Median(factors), TPOTMs: fit.Median(timesMs), Samples: len(factors),
		DecodeOnly: true, context: fit.Median(contexts),
	}
}

// SteadyTPOT returns the median time per token of the steady samples in ms, which takes no latency model. It is 0 for
// too few, and for a pipeline of SGLang, whose lines count the requests of one micro-batch.
func SteadyTPOT(log *enginelog.Log) float64 {
	var timesMs []float64
	for _, s := range log.Recent {
		if s.DecodeOnly {
			timesMs = append(timesMs, steadyPassMs(&s))
		}
	}
	if len(timesMs) < fewestSteady || log.Argument("pp_size").Num > 1 {
		return 0
	}
	return fit.Median(timesMs)
}

// meanSpeed returns the speed that all samples show together, or nil if they are too few or too noisy. A count is
// of one moment and a rate is a mean, so only their sums are compared:
//
//	expected = running ÷ (decode pass + running × prompt tokens per output token × time that a prompt token adds)
//	factor   = Σ expected ÷ Σ logged output
func (p *passes) meanSpeed(all []*batch) *LogSpeed {
	const fewest, largestError, usualChunk = 12, 0.1, 2048
	busy := lists.Filter(all, func(b *batch) bool { return b.Running > 0 })
	if len(busy) < fewest {
		return nil
	}
	surround(all)
	running := sumOf(busy, func(b *batch) float64 { return b.Running })
	context := sumOf(busy, func(b *batch) float64 { return b.contextTokens }) / running
	computed := context
	if requests := sumOf(all, func(b *batch) float64 { return b.Requests }); requests > 0 {
		computed = sumOf(all, func(b *batch) float64 { return b.computed * b.Seconds }) / requests
	}
	chunk := math.Round(min(max(computed, shortestContext), usualChunk))
	tokenMs := (p.ms(1, 0, chunk, max(0, context-float64(computed/2))) - p.ms(1, 0, 0, 0)) / chunk
	rates := map[*batch]float64{}
	for _, b := range busy {
		rates[b] = 1000 * b.Running / (p.ms(b.Running, b.contextTokens, 0, 0) + float64(b.Running*b.promptsPerOutput*tokenMs))
	}
	expected := sumOf(busy, func(b *batch) float64 { return rates[b] })
	output := sumOf(all, func(b *batch) float64 { return b.Output })
	factor := expected / output
	variance := sumOf(all, func(b *batch) float64 {
		off := rates[b] - float64(factor*b.outputAround)
		return off * off
	})
	if !(math.Sqrt(variance) <= largestError*expected) {
		return nil
	}
	return &LogSpeed{Factor: factor, TPOTMs: 1000 * running / output, Samples: len(busy), context: context}
}

// surround gives each batch what the minute around it shows. Access lines name no engine, so that minute covers all
// engines of its server. The cache holds a shared prefix once, so a context is at least the mean prompt.
func surround(all []*batch) {
	const before, after, fewRequests = 2, 3, 10
	byServer := map[*enginelog.Server][]*batch{}
	for _, b := range all {
		byServer[b.Server] = append(byServer[b.Server], b)
	}
	for server, own := range byServer {
		for i, b := range own {
			end := min(len(own), i+(after+1)*server.Sources)
			nearby := own[max(0, i-before*server.Sources):end]
			minute := lists.Filter(nearby, func(n *batch) bool { return math.Abs(n.At-b.At) <= (after+0.5)*b.Seconds })
			output := sumOf(minute, func(n *batch) float64 { return n.Output })
			b.promptsPerOutput = sumOf(minute, func(n *batch) float64 { return n.computed }) / max(output, 0.1)
			if requests := sumOf(minute, func(n *batch) float64 { return n.Requests }); requests >= fewRequests {
				b.contextTokens = max(b.contextTokens, b.Running*sumOf(minute, func(n *batch) float64 { return n.Prompt * n.Seconds })/requests)
			}
			next := slices.IndexFunc(own[i+1:end], func(n *batch) bool { return n.Rank == b.Rank })
			b.outputAround = (b.Output + own[i+1+next].Output) / 2 // without a next one, it is b itself
		}
	}
}

func sumOf(all []*batch, of func(*batch) float64) (sum float64) {
	for _, b := range all {
		sum += float64(of(b))
	}
	return sum
}
