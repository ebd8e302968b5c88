package main

import (
	"github.com/reprise-sim/reprise/internal/models/calibration"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/predict"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// order is the constraint Fast ≤ Most × Slow. Runs on different GPUs also differ in other ways, and
// the terms must not turn those confounders into a wrong ranking.
type order struct {
	Fast, Slow timed
	Most       float64
}

// probe is a deployment whose passes are ranked.
type probe struct {
	model, weights string
	tp             int
}

func (p probe) setup(engine, gpu string) (roofline.Setup, error) {
	return predict.Setup(latency.Settings{GPU: gpu, ModelName: p.model, Weights: p.weights},
		latency.Deployment{Backend: engine, TensorParallel: p.tp, DataParallel: 1})
}

var engines = []string{"vllm", "sglang", "trtllm"}

var probes = []probe{
	{"llama-3.1-8b", "bf16", 1}, {"llama-3.1-8b", "bf16", 8}, {"llama-3.1-70b", "bf16", 8}, {"llama-3.1-8b", "fp8", 1}, {"llama-3.1-70b", "fp8", 4},
	{"qwen3-30b-a3b", "bf16", 1}, {"qwen3-235b-a22b", "fp8-block", 8}, {"deepseek-v3", "", 8}, {"gpt-oss-120b", "", 2}, {"qwen3.5-397b-a17b", "fp8-block", 8},
	{"minimax-m2.5", "", 4},
}

// addOrders ranks GPU generations, and keeps fp8 from falling far behind bf16.
func (d *data) addOrders(terms []calibration.Term) (err error) {
	d.orders = nil
	for _, engine := range engines {
		times := func(p probe, gpu string) (list []timed) {
			if err == nil {
				list, err = d.passes(terms, engine, gpu, p)
			}
			return list
		}
		for _, p := range probes {
			h100, b200 := times(p, "h100-sxm"), times(p, "b200-sxm")
			d.rank(h100, times(p, "a100-sxm-80"), 0.95)
			d.rank(b200, times(p, "h200-sxm"), 0.95)
			d.nearEngine(append(h100, b200...))
		}
		for _, p := range probes[:3] {
			for _, gpu := range []string{"h200-sxm", "b200-sxm"} {
				d.rank(times(probe{p.model, "fp8", p.tp}, gpu), times(p, gpu), 1.15)
			}
		}
	}
	return err
}

// nearEngine constrains times to within 25 % of latency.calibration=engine.
func (d *data) nearEngine(times []timed) {
	for _, own := range times {
		c := d.Cells[own.Cell]
		c.Kind, c.Format = "", ""
		common := timed{d.cell(c), own.Parts}
		d.orders = append(d.orders, order{own, common, 1.25}, order{common, own, 1.25})
	}
}

func (d *data) rank(fast, slow []timed, most float64) {
	for i := range min(len(fast), len(slow)) {
		d.orders = append(d.orders, order{fast[i], slow[i], most})
	}
}

// passes prices a prompt, one decode and 32 decodes at four lengths.
func (d *data) passes(terms []calibration.Term, engine, gpu string, p probe) (list []timed, err error) {
	s, err := p.setup(engine, gpu)
	if err != nil {
		return nil, err
	}
	s.Weigh(terms, s.Scope())
	m, err := roofline.New(s)
	if err != nil {
		return nil, err
	}
	for _, length := range []int64{1 << 10, 1 << 13, 1 << 15, 1 << 17} {
		for _, n := range []int64{0, 1, 32} {
			pass := latency.Pass{DecodeSeqs: n, DecodeNew: n, DecodeContext: n * length, Sampled: max(n, 1)}
			if n == 0 {
				pass.AddPrefill(length, 0)
			}
			parts := m.Parts(&pass)
			list = append(list, d.timed(&s, s.Scope(), parts[:]))
		}
	}
	return list, nil
}
