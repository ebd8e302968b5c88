package main

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/latency/hardware"
	"github.com/reprise-sim/reprise/latency/kernel"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// key names a law.
type key struct {
	class                       work.Class
	gpu, format, family, engine string
}

// law is a fitted law with the rows it was fitted to.
type law struct {
	key
	kernel.Law
	kernels
}

// fitted holds the laws fitted so far.
type fitted []*law

func (f fitted) find(k key) *law {
	if i := slices.IndexFunc(f, func(l *law) bool { return l.key == k }); i >= 0 {
		return f[i]
	}
	return nil
}

// minRows is the number of rows needed to fit a law. A variant starts from its general law and
// needs only a quarter as many.
const minRows = 60

// add fits a law for each kind of kernel in a table.
func (f fitted) add(t *operators, rows []benchmarkRow) (fitted, error) {
	gpu, err := hardware.Find(t.gpu)
	if err != nil {
		return nil, err
	}
	var kinds fitted
	for _, m := range rows {
		m.wholeMs = m.ms
		for _, o := range m.beside {
			m.ms -= f.find(key{class: o.Class, gpu: gpu.Name, format: o.Format.Name}).Terms(&o, &gpu).Ms()
		}
		// Rows above the peak are faulty, and a small remainder is mostly subtraction error.
		if c, b := kernel.Limits(&m.op, &gpu); m.ms < max(c, b, m.wholeMs/5) {
			continue
		}
		k := key{m.op.Class, gpu.Name, m.op.Format.Name, m.family, t.engine}
		l := kinds.find(k)
		if l == nil {
			l = &law{key: k, kernels: kernels{gpu: gpu}}
			kinds = append(kinds, l)
		}
		l.rows = append(l.rows, m)
	}
	// The fp8-block GEMM law starts from the fp8 law. The family with most rows is the default.
	slices.SortStableFunc(kinds, func(a, b *law) int { return cmp.Or(cmp.Compare(a.format, b.format), len(b.rows)-len(a.rows)) })
	for _, l := range kinds {
		l.keepMainBackend()
		if len(l.rows) >= minRows || len(l.rows) >= minRows/4 && f.find(l.general()) != nil {
			l.Law = f.constants(l)
			l.Source = strings.TrimSuffix(path.Base(t.file), ".csv.gz")
			f = append(f, l)
		}
	}
	return f, nil
}

// general returns the key of the law that k is a variant of, or k itself.
func (k key) general() key {
	k.family = kernel.General(k.family)
	return k
}

// keepMainBackend keeps the rows of the most measured attention backend. SGLang's tables
// also have fallbacks for single models, which are up to ten times slower.
func (l *law) keepMainBackend() {
	count, main := map[string]int{}, ""
	for _, m := range l.rows {
		count[m.backend]++
		if count[m.backend] > count[main] {
			main = m.backend
		}
	}
	l.rows = slices.DeleteFunc(l.rows, func(m benchmarkRow) bool { return m.backend != main })
}

// promptFill is SMs × queries per tile. The 192 comes from cuDNN's chunks on B200.
var promptFill = map[string]float64{"ampere": 108 * 128, "ada": 142 * 128, "hopper": 132 * 128, "blackwell": 148 * 192}

// constants fits one law. Constants that its table cannot determine come from a related law.
func (f fitted) constants(l *law) kernel.Law {
	h100 := l.key
	vllm := l.key
	fp8 := l.key
	h100.gpu = "h100-sxm"
	vllm.engine = ""
	fp8.format = precision.FP8.Name
	blocks := l.class == work.GEMM && l.format == precision.FP8Block.Name
	if twin := f.find(h100); twin != nil && l.key.gpu == "h200-sxm" {
		c := l.likeTwin(twin)
		if blocks {
			c.Memory = f.find(fp8).Memory
		}
		return c
	}
	c := kernel.Law{LaunchMs: 0.01, Compute: 0.5, Memory: 0.8}
	switch base := f.find(vllm); {
	case f.find(l.general()) != nil && strings.HasSuffix(l.family, "-wide"): // may be compute-bound
		return l.fit(f.find(l.general()).Law, launch, compute)
	case f.find(l.general()) != nil:
		c = f.find(l.general()).Law
		c.Fill = max(c.Fill, 8) // start within the measured batch sizes, where there is a gradient
		return l.fit(c, launch, memory, fill)
	case base != nil && l.class == work.ContextAttention: // these tables have long sequences only
		return l.fit(base.Law, compute)
	case base != nil:
		return l.fit(base.Law, launch, compute, memory, fill)
	case l.class == work.ContextAttention:
		c.Ramp, c.Fill = 400, promptFill[l.kernels.gpu.Generation]
		return l.fit(c, launch, compute, ramp)
	case l.class == work.LatentContext:
		// No row has cached tokens, so their read cost cannot be fitted. Expanded keys are copied
		// once before the kernel reads them, which halves the memory efficiency.
		c.Ramp = 400
		c.Fill = promptFill[l.kernels.gpu.Generation]
		c.Memory = c.Memory / 2
		c = l.fit(c, launch, compute, ramp)
	case l.class == work.DecodeAttention:
		c.Ramp, c.Fill = 20, 3
		return l.fit(c, launch, compute, memory, ramp, fill)
	case blocks: // these rows include eager launch overhead, which masks small GEMMs
		c = l.fit(f.find(fp8).Law, launch, compute, side)
		c.LaunchMs = f.find(fp8).LaunchMs
	case l.rows[0].op.Side > 0:
		c.Side = 0.5
		c = l.fit(c, launch, compute, memory, side)
	default:
		c = l.fit(c, launch, compute, memory)
	}
	c.Best = max(c.Compute, l.best())
	return c
}

// likeTwin fits a GPU that differs from twin only in having faster memory. It refits just the
// memory efficiency, and never lets reads become slower than on twin.
func (l *law) likeTwin(twin *law) kernel.Law {
	c, slower := twin.Law, twin.kernels.gpu.Bandwidth/l.kernels.gpu.Bandwidth
	if l.class == work.ContextAttention {
		return c
	}
	const rounding = 0.001
	if c.Side > 0 {
		c.Side = c.Side*slower + rounding
	}
	c = l.fit(c, memory)
	c.Memory = max(c.Memory, twin.Memory*slower+rounding)
	return c
}

// String returns the rows of efficiency.csv. The first match wins, so an engine's own rows come
// before common ones, and variants before general laws.
func (f fitted) String() string {
	var sections [4]string
	for _, l := range f {
		i, e := 0, l.errors(&l.Law)
		if l.engine == "" {
			i += 2
		}
		if l.key == l.general() {
			i++
		}
		sections[i] += fmt.Sprintf("%s,%s,%s,%s,%.3g,%#.3g,%.3f,%.3f,%d,%.1f,%.1f,%s,%s,%.0f,%.5g,%.3f,%.3g\n", l.class, l.key.gpu, l.format, l.family,
			l.LaunchMs*1e3, l.Compute, l.Memory, l.Side, e.Count, e.MAPE, e.Median, l.Source, l.engine, l.Ramp, math.Round(10*l.Fill)/10, l.Best, l.shortest()*1e3)
	}
	return strings.Join(sections[:], "")
}
