package deploy

import (
	"strconv"

	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/precision"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/models/work"
)

// LaunchRequirement is an environment variable or a flag that has no setting in Reprise, but without which a server
// does not start.
type LaunchRequirement struct {
	Variable, Value string // a numeric Value is a minimum
	Flag            string // a flag without a value, and without its leading dashes
}

// Needs lists the environment variables and flags that the deployment's features require.
func (d *Deployment) Needs() (needs []LaunchRequirement) {
	if d.Sharded == nil {
		return nil
	}

	switch d.Engine.Backend {
	case "vllm":
		if d.use.HandOff && mambaLayers.appliesTo(d) { // NixlBaseConnectorWorker.__init__
			needs = append(needs, LaunchRequirement{Variable: "VLLM_SSM_CONV_STATE_LAYOUT", Value: "DS"})
		}

		const defaultDepth = 1024 // deep_ep.Buffer.low_latency_dispatch; SGLang raises it by itself
		if depth := 2 * (d.Engine.MaxNumBatchedTokens + 1); d.Sharded.Exchange == work.LowLatency &&
			depth > defaultDepth {
			needs = append(needs, LaunchRequirement{Variable: "NVSHMEM_QP_DEPTH", Value: strconv.Itoa(depth)})
		}
	case "sglang":
		requests := d.Engine.MaxNumSeqs
		if !d.hasExplicitMaxSeqs {
			requests = d.maxGraphRequests()
		}
		if tokens := min(d.dispatchedTokens(requests), maxDispatchedTokens); tokens > defaultDispatchedTokens {
			needs = append(needs, LaunchRequirement{
				Variable: "SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK",
				Value:    strconv.Itoa(tokens),
			})
		}

		if draftMethodIn("dflash dspark").appliesTo(d) && attentionDP.appliesTo(d) { // _handle_dflash, _handle_dspark
			needs = append(needs, LaunchRequirement{Flag: "enable-dp-lm-head"})
		}
		if modelIn("step5").appliesTo(d) && beforeSGLang102.appliesTo(d) { // _step5_overrides
			needs = append(needs, LaunchRequirement{Flag: "language-model-only"})
		}
	}
	return needs
}

// The tokens that a GPU sends at once with DeepEP's low-latency kernels under SGLang (srt/environ.py and
// layers/moe/token_dispatcher/deepep.py).
const (
	defaultDispatchedTokens = 128
	maxDispatchedTokens     = 1024
	// advisedRequests is the largest decode batch that SGLang's deepep.py advises.
	advisedRequests = 256
)

func (d *Deployment) usesDeepEP() bool {
	if d.use.NamesAllToAll && d.Latency.AllToAll == "" { // another all-to-all, which is only timed like DeepEP
		return false
	}
	x := d.Sharded.Exchange
	return x == work.DeepEP || x == work.LowLatency || x == work.HighThroughput
}

// GainsByDeepEP reports whether DeepEP, which the deployment lacks, would run on its GPUs and move its experts
// from Triton's kernel to DeepGEMM's (SGLang's is_deepgemm_moe_runner_backend_enabled).
func (d *Deployment) GainsByDeepEP() bool {
	sharded := d.Sharded
	if sharded == nil || d.GPU == nil || sharded.Exchange != work.Gather ||
		predict.NoAllToAll(sharded, d.Engine.Backend) != "" {
		return false
	}
	linkedHopper := d.GPU.Generation == "hopper" && d.GPU.Link > d.GPU.Host
	return linkedHopper &&
		sharded.Weights[arch.Experts] == precision.FP8Block &&
		support.FitsDeepEP(sharded.Model, d.Engine.Backend)
}

// dispatchedTokens returns the tokens that a rank of SGLang hands to DeepEP's low-latency kernels in a decode pass with
// the given number of requests. It is 0 if the rank does not use those kernels.
func (d *Deployment) dispatchedTokens(requests int) int {
	if d.Engine.Backend != "sglang" ||
		!d.usesDeepEP() ||
		d.Sharded.Exchange == work.HighThroughput ||
		d.use.onlyPrefills() {
		return 0
	}
	return requests * (1 + d.Server().Draft.Tokens)
}

// maxGraphRequests returns an upper bound on the requests in the largest decode pass for which SGLang captures a CUDA
// graph (handle_gpu_memory_settings).
func (d *Deployment) maxGraphRequests() int {
	const largestDefault = 512
	switch {
	case d.Latency.GraphTokens != nil:
		return min(d.Engine.MaxNumSeqs, *d.Latency.GraphTokens)
	case d.hasExplicitMaxSeqs:
		return d.Engine.MaxNumSeqs
	}
	return min(d.Engine.MaxNumSeqs, largestDefault)
}

// SequenceLimit returns the engine.max_num_seqs that SGLang must be given so that no decode pass overflows
// DeepEP's buffer. It is 0 if none is needed, or the settings state one.
func (d *Deployment) SequenceLimit() int {
	if d.Sharded == nil || d.hasExplicitMaxSeqs || d.dispatchedTokens(d.Engine.MaxNumSeqs) <= defaultDispatchedTokens {
		return 0
	}
	return max(1, min(d.Engine.MaxNumSeqs, advisedRequests, maxDispatchedTokens/d.dispatchedTokens(1)))
}

const (
	// maxDispatchBufferBytes is the limit in DeepEP's Buffer::Buffer, which counts units of 16 bytes in an int.
	maxDispatchBufferBytes = 1 << 35
	// defaultDispatchBudget is vLLM's token budget under deepep_low_latency.
	defaultDispatchBudget = 256
)

// dispatchBufferBytes returns the bytes that each GPU of vLLM gives DeepEP's low-latency kernels for a token
// budget, or 0. Two buffers to send and two to receive each hold all tokens for every expert, in 16 bits
// (DeepEPLLAll2AllManager._make_all2all_kwargs, and DeepEP's LowLatencyLayout).
func (d *Deployment) dispatchBufferBytes(tokens int) float64 {
	if d.Sharded == nil || d.Engine.Backend != "vllm" || d.Sharded.Exchange != work.LowLatency {
		return 0
	}
	m, widest := d.Sharded.Model, 0
	for i := range m.Layers {
		if f := &m.Layers[i].FFN; f.Experts > 0 {
			widest = max(widest, (f.Experts+d.redundantExperts())*f.ExpertInput(m.Hidden))
		}
	}

	const withScales = 1 + 1.0/64
	return 4 * 2 * withScales * float64(widest) * float64(tokens)
}
