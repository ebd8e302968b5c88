package config

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/deploy"
	"github.com/reprise-sim/reprise/internal/terms"
	"github.com/reprise-sim/reprise/internal/tunable"
	"github.com/reprise-sim/reprise/latency/fit"
)

// corrected reports whether the latency model is the roofline with a correction from reprise fit.
func (c *Config) corrected() bool { return c.loader.CorrectionOf(c.Latency) != nil }

// adoptCorrection fills in what a correction says of the servers that it was fitted to. A run that names
// no model is taken to mean those servers. A speed-up that was stated for the fit is part of the
// correction, and goes wherever that applies.
func (c *Config) adoptCorrection() {
	card := c.loader.CorrectionOf(c.Latency)
	if card == nil {
		return
	}
	l := &c.Latency
	was := card.Settings
	server := card.Deployment
	l.GPU = cmp.Or(l.GPU, was.GPU)
	if l.ModelName == "" {
		l.ModelName = was.ModelName
		adopt(c, "engine.backend", &c.Engine.Backend, server.Backend)
		adopt(c, "engine.tensor_parallel_size", &c.Engine.TensorParallelSize, server.TensorParallel)
		if n := server.DecodeContextParallel; n > 1 && c.Engine.TensorParallelSize == server.TensorParallel {
			adopt(c, deploy.DCPKey, &c.Engine.DecodeContextParallelSize, &n)
		}
		adopt(c, "engine.dp_size", &c.Engine.DPSize, server.DataParallel)
		adopt(c, "latency.pipeline_parallel_size", &l.Pipeline, was.Pipeline)
		adopt(c, "latency.expert_parallel_size", &l.ExpertGPUs, was.ExpertGPUs)
		adopt(c, "latency.enable_expert_parallel", &l.AllExpertGPUs, was.AllExpertGPUs)
		adopt(c, "latency.weights", &l.Weights, was.Weights)
		adopt(c, "latency.kv_cache_dtype", &l.KVCache, was.KVCache)
		if c.Engine.Backend == server.Backend {
			adopt(c, "latency.engine", &l.Engine, was.Engine)
			adopt(c, "latency.max_position_embeddings", &l.Positions, was.Positions)
			adopt(c, "latency.language_model_only", &l.TextOnly, was.TextOnly)
			adopt(c, "latency.mm_encoder_tp_mode", &l.EncoderMode, was.EncoderMode)
			adopt(c, "latency.mm_feature_transport", &l.FeatureTransport, was.FeatureTransport)
		}
	}
	if bearing := c.loader.Correction(*l, deploy.Server(c.Engine)); bearing == nil || !bearing.Applies {
		return
	}
	adopt(c, "latency.speedup", &l.Speedup, was.Speedup)
	adopt(c, "latency.decode_speedup", &l.DecodeSpeedup, was.DecodeSpeedup)
	if card.Server != nil {
		c.adoptBasis(card)
	}
	// A curve holds only with its CUDA graphs. A server's command line states its own, also by silence.
	keepsGraphs := terms.In(card) && c.Engine.Backend == server.Backend && c.servers().command == nil
	if keepsGraphs {
		adopt(c, "latency.max_cudagraph_capture_size", &l.GraphTokens, was.GraphTokens)
		adopt(c, "latency.max_prefill_cudagraph_size", &l.PromptGraphTokens, was.PromptGraphTokens)
	}
}

// adoptLimits gives a run that names no model the limits under which the measured server had its KV cache. It
// returns their keys, which the GPU's defaults must not replace.
func (c *Config) adoptLimits() map[string]bool {
	card := c.loader.CorrectionOf(c.Latency)
	if card == nil || card.Server == nil || c.Latency.ModelName != "" {
		return nil
	}
	e := &c.Engine
	if c.wrote("engine.backend") && e.Backend != card.Deployment.Backend {
		return nil
	}
	const tokens = "engine.max_num_batched_tokens"
	was := card.Server
	adopt(c, tunable.Sequences, &e.MaxNumSeqs, was.Sequences)
	adopt(c, tokens, &e.MaxNumBatchedTokens, was.BatchedTokens)
	adopt(c, tunable.Context, &e.MaxModelLen, clone(was.Context))
	return map[string]bool{tunable.Sequences: was.Sequences > 0, tokens: was.BatchedTokens > 0}
}

// adoptBasis fills in the rules and the kernels to which the factor of a correction is relative.
func (c *Config) adoptBasis(card *fit.Card) {
	l := &c.Latency
	was := card.Settings
	if c.Engine.Backend == card.Deployment.Backend && c.Engine.Rules == "" { // a stored run keeps its own
		adopt(c, "engine.rules", &c.Engine.Rules, card.Deployment.Rules)
	}
	adopt(c, "latency.calibration", &l.Calibration, was.Calibration)
	adopt(c, "latency.kernels", &l.Kernels, was.Kernels)
	// Another layout may not start with this all-to-all, and a server's command line states its own.
	keepsExchange := c.loader.Correction(*l, deploy.Server(c.Engine)).Measured() && c.servers().command == nil
	if keepsExchange && l.AllToAll == "" && !l.TwoBatches {
		adopt(c, "latency.all2all_backend", &l.AllToAll, was.AllToAll)
		adopt(c, "latency.two_batch_overlap", &l.TwoBatches, was.TwoBatches)
	}
}

// adopt gives a key a value, unless the user set the key or the value is zero.
func adopt[T comparable](c *Config, key string, field *T, value T) {
	var zero T
	if value != zero && !c.wrote(key) {
		*field = value
	}
}
