package serve

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/metrics"
)

// meters serves /metrics under vLLM's names, in simulated time, with one engine label per instance.
// It implements [Listener], and [prometheus.Collector] for gauges read at scrape time.
type meters struct {
	backend  *Backend
	options  *Options
	registry *prometheus.Registry
	engines  map[instanceKey]*engineMeters

	running, waiting, byReason, usage *prometheus.Desc
}

// instanceKey identifies an instance.
type instanceKey struct {
	bucket, instance int32
	pool             metrics.Pool
}

// engineMeters holds the counters and histograms of one engine.
type engineMeters struct {
	promptTokens, outputTokens, preemptions prometheus.Counter
	queries, hits                           prometheus.Counter // local prefix cache, in tokens
	externalQueries, externalHits           prometheus.Counter // external caches, in tokens
	cached                                  prometheus.Counter // prompt tokens from any cache
	computed, local, external               prometheus.Counter // prompt tokens by source
	device, host, peer                      prometheus.Counter // cached tokens by tier
	drafts, drafted, accepted               prometheus.Counter // nil without speculative decoding
	success                                 map[string]prometheus.Counter

	ttft, tpot, itl                          prometheus.Histogram
	e2e, queue, prefill, decode, inference   prometheus.Histogram
	inputs, outputs, newInputs, preemptedFor prometheus.Histogram // per request
	perPass                                  prometheus.Histogram

	iterations  map[float64]int // tokens awaiting Settled, by pass end time in ms
	label       string
	blockTokens float64
	tiered      bool // external caches exist
}

// vLLM's histogram buckets for request latency, TTFT and TPOT (in s), tokens per pass, and
// preemptions per request.
var (
	latencyBuckets    = []float64{.3, .5, .8, 1, 1.5, 2, 2.5, 5, 10, 15, 20, 30, 40, 50, 60, 120, 240, 480, 960, 1920, 7680}
	firstBuckets      = []float64{.001, .005, .01, .02, .04, .06, .08, .1, .25, .5, .75, 1, 2.5, 5, 7.5, 10, 20, 40, 80, 160, 640, 2560}
	tokenBuckets      = []float64{.01, .025, .05, .075, .1, .15, .2, .3, .4, .5, .75, 1, 2.5, 5, 7.5, 10, 20, 40, 80}
	passBuckets       = []float64{1, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 16384}
	preemptionBuckets = []float64{1, 2, 3, 4, 5, 10, 20}
)

// countBuckets returns the token count buckets 1, 2, 5, 10, … up to the context length.
func countBuckets(contextTokens int) (list []float64) {
	for ten := 1; ; ten *= 10 {
		for _, n := range []int{1, 2, 5} {
			if n*ten > contextTokens {
				return list
			}
			list = append(list, float64(n*ten))
		}
	}
}

func newMeters(b *Backend, o *Options) *meters {
	m := &meters{backend: b, options: o, registry: prometheus.NewRegistry(), engines: map[instanceKey]*engineMeters{}}
	gauge := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("vllm:"+name, help, append([]string{"engine"}, labels...), prometheus.Labels{"model_name": o.Model})
	}
	m.running = gauge("num_requests_running", "Number of requests in model execution batches.")
	m.waiting = gauge("num_requests_waiting", "Number of requests waiting to be processed.")
	m.byReason = gauge("num_requests_waiting_by_reason", "Number of waiting requests by reason.", "reason")
	m.usage = gauge("kv_cache_usage_perc", "KV-cache usage. 1 means 100 percent usage.")
	m.registry.MustRegister(m)
	for _, in := range b.stepper.Instances() {
		m.engine(instanceKey{in.Bucket(), in.ID(), in.Pool()})
	}
	return m
}

// engine returns the meters of an instance, creating them with the next label on first use.
func (m *meters) engine(at instanceKey) *engineMeters {
	e := m.engines[at]
	if e == nil {
		label := strconv.Itoa(len(m.engines))
		r := prometheus.WrapRegistererWith(prometheus.Labels{"engine": label}, m.registry)
		r.MustRegister(cacheInfo(m.options))
		e = newEngineMeters(prometheus.WrapRegistererWith(prometheus.Labels{"model_name": m.options.Model}, r), m.options)
		m.engines[at], e.label = e, label
	}
	return e
}

func newEngineMeters(r prometheus.Registerer, o *Options) *engineMeters {
	labelled := func(name, help, label, value string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "vllm:" + name, Help: help, ConstLabels: prometheus.Labels{label: value}})
		r.MustRegister(c)
		return c
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "vllm:" + name, Help: help})
		r.MustRegister(c)
		return c
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		h := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "vllm:" + name, Help: help, Buckets: buckets})
		r.MustRegister(h)
		return h
	}
	bySource := func(source string) prometheus.Counter {
		return labelled("prompt_tokens_by_source_total", "Number of prompt tokens by source.", "source", source)
	}
	byTier := func(source string) prometheus.Counter {
		return labelled("prompt_tokens_cached_by_source_total", "Number of cached prompt tokens by the tier that had them.", "source", source)
	}
	counts := countBuckets(o.ContextTokens)
	m := &engineMeters{
		promptTokens:    counter("prompt_tokens_total", "Number of prefill tokens processed."),
		outputTokens:    counter("generation_tokens_total", "Number of generation tokens processed."),
		preemptions:     counter("num_preemptions_total", "Cumulative number of preemptions."),
		queries:         counter("prefix_cache_queries_total", "Prefix cache queries, in terms of number of queried tokens."),
		hits:            counter("prefix_cache_hits_total", "Prefix cache hits, in terms of number of cached tokens."),
		externalQueries: counter("external_prefix_cache_queries_total", "Queries of caches outside of the engine, in terms of number of queried tokens."),
		externalHits:    counter("external_prefix_cache_hits_total", "Hits of caches outside of the engine, in terms of number of cached tokens."),
		cached:          counter("prompt_tokens_cached_total", "Number of cached prompt tokens."),
		computed:        bySource("local_compute"),
		local:           bySource("local_cache_hit"),
		external:        bySource("external_kv_transfer"),
		device:          byTier("device"),
		host:            byTier("host"),
		peer:            byTier("p2p"),
		success:         map[string]prometheus.Counter{},

		ttft:         histogram("time_to_first_token_seconds", "Histogram of time to first token in seconds.", firstBuckets),
		tpot:         histogram("request_time_per_output_token_seconds", "Histogram of time per output token per request in seconds.", tokenBuckets),
		itl:          histogram("inter_token_latency_seconds", "Histogram of inter-token latency in seconds.", tokenBuckets),
		e2e:          histogram("e2e_request_latency_seconds", "Histogram of e2e request latency in seconds.", latencyBuckets),
		queue:        histogram("request_queue_time_seconds", "Histogram of time spent in WAITING phase for request.", latencyBuckets),
		prefill:      histogram("request_prefill_time_seconds", "Histogram of time spent in PREFILL phase for request.", latencyBuckets),
		decode:       histogram("request_decode_time_seconds", "Histogram of time spent in DECODE phase for request.", latencyBuckets),
		inference:    histogram("request_inference_time_seconds", "Histogram of time spent in RUNNING phase for request.", latencyBuckets),
		inputs:       histogram("request_prompt_tokens", "Number of prefill tokens processed.", counts),
		outputs:      histogram("request_generation_tokens", "Number of generation tokens processed.", counts),
		newInputs:    histogram("request_prefill_kv_computed_tokens", "Histogram of new KV tokens computed during prefill.", counts),
		preemptedFor: histogram("request_num_preemptions", "Histogram of the number of times a request was preempted.", preemptionBuckets),
		perPass:      histogram("iteration_tokens_total", "Histogram of number of tokens per engine_step.", passBuckets),
		iterations:   map[float64]int{},
		blockTokens:  float64(o.BlockSize),
		tiered:       o.Tiered,
	}
	if o.Speculates { // vLLM has these only then
		m.drafts = counter("spec_decode_num_drafts_total", "Number of spec decoding drafts.")
		m.drafted = counter("spec_decode_num_draft_tokens_total", "Number of draft tokens.")
		m.accepted = counter("spec_decode_num_accepted_tokens_total", "Number of accepted tokens.")
	}
	for _, reason := range []string{"stop", "length"} {
		m.success[reason] = labelled("request_success_total", "Count of successfully processed requests.", "finished_reason", reason)
	}
	return m
}

// cacheInfo returns the vllm:cache_config_info gauge.
func cacheInfo(o *Options) prometheus.Collector {
	gauge := prometheus.GaugeOpts{
		Name: "vllm:cache_config_info", Help: "Information of the LLMEngine CacheConfig.",
		ConstLabels: prometheus.Labels{
			"block_size": strconv.Itoa(o.BlockSize), "num_gpu_blocks": strconv.Itoa(o.Blocks),
			"kv_cache_size_tokens":  strconv.Itoa(cmp.Or(o.CacheTokens, o.BlockSize*o.Blocks)),
			"enable_prefix_caching": map[bool]string{true: "True", false: "False"}[o.Caching],
		},
	}
	if o.MemoryShare > 0 {
		gauge.ConstLabels["gpu_memory_utilization"] = strconv.FormatFloat(o.MemoryShare, 'f', -1, 64)
	}
	g := prometheus.NewGauge(gauge)
	g.Set(1)
	return g
}

func (m *meters) handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
}

// Describe implements [prometheus.Collector].
func (m *meters) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.running, m.waiting, m.byReason, m.usage} {
		to <- d
	}
}

// Collect implements [prometheus.Collector] by sampling each instance. It reports nothing once the
// cluster has stopped.
func (m *meters) Collect(to chan<- prometheus.Metric) {
	var found []prometheus.Metric
	m.backend.Look(func(in *cluster.Instance, nowMs float64) {
		l, e := in.Load(nowMs), m.engine(instanceKey{in.Bucket(), in.ID(), in.Pool()})
		add := func(what *prometheus.Desc, value float64, labels ...string) {
			labels = append([]string{e.label}, labels...)
			found = append(found, prometheus.MustNewConstMetric(what, prometheus.GaugeValue, value, labels...))
		}
		add(m.running, float64(l.Running))
		add(m.waiting, float64(l.Waiting))
		add(m.usage, float64(l.BlocksUsed)/float64(max(1, l.BlocksTotal)))
		// Simulated requests wait only for capacity.
		add(m.byReason, float64(l.Waiting), "capacity")
		add(m.byReason, 0, "deferred")
	})
	for _, f := range found {
		to <- f
	}
}
