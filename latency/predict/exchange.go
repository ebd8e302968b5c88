package predict

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
	"github.com/reprise-sim/reprise/setting"
)

// nodeGPUs is the size of a usual server.
const nodeGPUs = 8

// serversOwn is the value of all2all_backend for a server without the flag.
const serversOwn = "auto"

// checkExchange validates the settings of the all-to-all on their own.
func checkExchange(s latency.Settings, p *setting.Problems) {
	names := []string{serversOwn}
	for x := range work.Exchanges {
		names = append(names, x.String())
	}
	if s.AllToAll != "" && !slices.Contains(names, s.AllToAll) {
		p.Add(invalid.Setting("all2all_backend", s.AllToAll, usererr.Unknown(usererr.This, "method", s.AllToAll, names)))
	}

	if s.TwoBatches && s.AllToAll != "" && !strings.HasPrefix(s.AllToAll, "deepep") {
		method := usererr.Sibling("all2all_backend")
		conflict := usererr.New("%s works only with DeepEP, but %s is %s", usererr.This, method, s.AllToAll).
			Remedy("Use %s, or remove one of the two settings.", method.To("deepep_low_latency"))
		p.Add(invalid.Setting("two_batch_overlap", true, conflict))
	}
}

// NoAllToAll says why a deployment has no choice of an all-to-all method, or returns "" if it has.
// Only SGLang uses one without attention data parallelism.
func NoAllToAll(w *work.Deployment, backend string) string {
	switch l := w.Layout; {
	case !w.Model.MoE():
		return "the model has no experts"
	case l.ExpertEP == 1 || l.ExpertTP > 1:
		return "an all-to-all needs every GPU to be an expert-parallel rank (latency.enable_expert_parallel)"
	case l.DP == 1 && backend != "sglang":
		return "without attention data parallelism (engine.dp_size) every GPU has all tokens already"
	}
	return ""
}

// chooseExchange sets how tokens reach their experts.
func chooseExchange(w *work.Deployment, s latency.Settings, d latency.Deployment, g *hardware.GPU) error {
	if g.RDMA > 0 {
		w.Domain = g.Domain
	}
	if NoAllToAll(w, d.Backend) != "" {
		return nil
	}
	named, _ := work.FindExchange(s.AllToAll)
	switch n := w.Layout.ExpertEP; {
	case named == work.OneSided && w.Domain > 0 && n > w.Domain:
		tooWide := usererr.New("%s cannot be %s over %d GPUs", usererr.This, s.AllToAll, n).
			Because("the link of %s joins only %d", g.Name, w.Domain).
			Remedy("Use DeepEP, such as %s.", usererr.This.To("deepep_low_latency"))
		return invalid.Setting("all2all_backend", s.AllToAll, tooWide)
	case s.TwoBatches && d.Backend == "trtllm":
		unsupported := usererr.New("%s applies only to vLLM and SGLang, but the engine is TensorRT-LLM", usererr.This)
		return invalid.Setting("two_batch_overlap", true, unsupported.Remedy("Remove the setting."))
	case s.AllToAll == serversOwn && w.Layout.DP > 1:
		w.Exchange = serverExchange(w, d, g)
	case s.AllToAll != "":
		w.Exchange = named
	case s.TwoBatches:
		w.Exchange = work.DeepEP
	case w.Layout.DP > 1:
		// The engines' guides to expert parallelism use DeepEP beyond one node, where gathering all tokens is ruinous.
		// Before Hopper it works only within a node, as its README says.
		beforeHopper := slices.Contains([]string{"volta", "turing", "ampere", "ada"}, g.Generation)
		w.Exchange = serverExchange(w, d, g)
		if w.Exchange == work.Gather && n > nodeGPUs && !beforeHopper && support.FitsDeepEP(w.Model, d.Backend) {
			w.Exchange = work.DeepEP
		}
	}
	return nil
}

// serverExchange returns the method of a server that is given no flag: TensorRT-LLM's
// CommunicationFactory.create_strategy, all2all_backend "auto" of vLLM 0.35, and otherwise Gather.
func serverExchange(w *work.Deployment, d latency.Deployment, g *hardware.GPU) work.Exchange {
	linked := w.Layout.ExpertEP <= g.Domain
	nvlink := g.Link > g.Host && slices.Contains([]string{"ampere", "hopper", "blackwell"}, g.Generation)
	switch v := findServer(d); {
	case d.Backend == "trtllm" && nvlink && linked:
		return work.OneSided
	case d.Backend == "trtllm" && nvlink:
		return work.DeepEP
	case v != nil && v.oneSided && linked && g.Generation == "blackwell" &&
		slices.Contains([]precision.Format{precision.BF16, precision.NVFP4, precision.FP8Block}, w.Weights[arch.Experts]):
		return work.OneSided
	}
	return work.Gather
}

// AssumesDeepEP is [AssumesDeepEP] on the loaded GPU and model.
func (l *Loader) AssumesDeepEP(s latency.Settings, d latency.Deployment) bool {
	g, w, err := l.place(s, d)
	return err == nil && s.AllToAll == "" && !s.TwoBatches && w.Exchange == work.DeepEP && serverExchange(w, d, &g) != work.DeepEP
}
