package predict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/support"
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
	p.Check(s.AllToAll == "" || slices.Contains(names, s.AllToAll), "all2all_backend", s.AllToAll, "one of "+strings.Join(names, ", "))
	p.Check(!s.TwoBatches || s.AllToAll == "" || strings.HasPrefix(s.AllToAll, "deepep"),
		"two_batch_overlap", true, "false, or a deepep method in all2all_backend: the engines overlap no other")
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
		return &setting.Error{Field: "all2all_backend", Value: s.AllToAll, Want: fmt.Sprintf("a deepep method: the link of %s joins %d GPUs, not %d", g.Name, w.Domain, n)}
	case s.TwoBatches && d.Backend == "trtllm":
		return &setting.Error{Field: "two_batch_overlap", Value: true, Want: "false: only vLLM and SGLang have it"}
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
