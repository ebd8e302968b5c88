package kernel

import (
	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// portableFrom is the GPU from which Blackwell borrows the experts' kernels that it has no table of.
const portableFrom = "h200-sxm"

// Experts returns the law of the experts' kernel with a name, such as triton; "" is the usual one. If
// that kernel has no table for the GPU and format, it keeps the FLOP/s and bytes/s of its nearest table:
// Marlin, which has tables for both, is about as fast on a B200 as on an H200.
func (t *Tables) Experts(g *hardware.GPU, format precision.Format, name string) (Law, error) {
	usual, err := t.Law(work.Experts, g, format, name)
	if err != nil || name == "" {
		return usual, err
	}
	formats := formatsFor(g, format)
	for _, gpu := range append(append([]string{g.Name}, nearest[g.Generation]...), portableFrom) {
		for _, f := range append(formats, precision.INT4.Name) {
			if row := t.find(work.Experts, gpu, f, name); row != nil && row.family == name {
				return row.on(g, format, usual), nil
			}
		}
	}
	return usual, nil
}

// on returns the row's law for another GPU and format. It is no faster than their usual kernel.
func (r *lawRow) on(g *hardware.GPU, format precision.Format, usual Law) Law {
	law := r.law
	law.Borrowed = r.gpu != g.Name || r.format != format.Name
	from, unknownGPU := hardware.Find(r.gpu)
	measured, unknownFormat := precision.Find(r.format)
	isUnknown := unknownGPU != nil || unknownFormat != nil
	if isUnknown || from.Generation == g.Generation && measured == format {
		return law
	}
	bandwidth := from.Bandwidth / g.Bandwidth
	law.Compute = min(usual.Compute, law.Compute*from.Peak(measured.Unit)/g.Peak(format.Unit))
	law.Memory = min(usual.Memory, law.Memory*bandwidth)
	law.Side *= bandwidth
	law.Best = usual.Best
	return law
}
