package predict

import (
	"cmp"

	"github.com/reprise-sim/reprise/internal/models/support"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/work"
)

// The minor versions of vLLM from which its reserves change. The first two are fitted to start-up logs: the
// estimate of the graphs is on by default from 0.21, but most logs up to 0.28 show none.
const (
	fusesSince           = 17
	countsGraphsSince    = 29
	excludesCompileSince = 36 // monitor_torch_compile
)

// reserve fills in how the server divides the memory of a GPU. It plans for a first start, since a new container
// has no compile cache.
func (v *server) reserve(m *capacity.Settings, s latency.Settings, d latency.Deployment, w *work.Deployment, g *hardware.GPU) {
	m.Rule = v.rule
	m.Scheme = v.scheme
	m.MarginBytes = v.margin(g)
	isVLLM := v.backend == "vllm"
	version := cmp.Or(support.VLLMVersion(d.Version, s.Engine), support.VLLMVersion("", v.rules))
	eager := s.GraphTokens != nil && *s.GraphTokens == 0 || s.Engine == "vllm-eager"
	takesImages := w.Model.Vision.Hidden > 0 // its embedding runs outside the compiled graph
	m.Fused = isVLLM && version >= fusesSince
	m.Compiles = m.Fused && version < excludesCompileSince && !eager && !takesImages
	m.Graphs = isVLLM && version >= countsGraphsSince && !eager
}
