package profile

import (
	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/precision"
	"github.com/reprise-sim/reprise/latency/work"
)

// kernelKey groups the attention kernels that can be interpolated together.
type kernelKey struct {
	class        work.Class
	cache        string // number format
	head, window int
	chunks       bool // prefill after cached tokens
}

// addKernel adds an attention row: a prefill of isl tokens after step cached ones, or a decode over
// isl + step tokens. Zero KV heads means one per query head.
func addKernel(p *Operators, r *table.Row) {
	f, err := precision.Find(r.Text("kv_cache_dtype"))
	if err != nil {
		r.Fail("kv_cache_dtype", r.Text("kv_cache_dtype"), "a number format")
		return
	}
	k := kernelKey{cache: f.Name, head: r.Int("head_dim"), window: r.OptionalInt("window_size")}
	size, length := Size{r.Number("batch_size"), r.Number("num_heads"), r.Number("num_key_value_heads")}, r.Number("isl")
	if size[2] == 0 {
		size[2] = size[1]
	}
	step, kind := r.Number("step"), NewPrompts
	switch name := r.Text("op_name"); name {
	case "context_attention":
		k.class = work.ContextAttention
		k.chunks = step != 0
		if k.chunks {
			kind = newChunks
			size = Size{length, size[0] * size[1], size[0] * size[2]}
			length = step
		}
	case "generation_attention":
		k.class, kind = work.DecodeAttention, NewSequences
		length += step
	default:
		r.Fail("op_name", name, "context_attention or generation_attention")
		return
	}
	if min(size[0], size[1], size[2], length, float64(k.head)) < 1 {
		r.Fail("batch_size", r.Text("batch_size"), "at least 1, like the heads and tokens of its row")
		return
	}
	if p.kernels[k] == nil {
		p.kernels[k] = kind(f, k.head, k.window, p.gpu)
	}
	p.addSite(p.kernels[k], size, length, r)
}

// kernelAttention returns the mean attention time per layer. ok is false if any kernel of the pass
// was not measured.
func (p *Operators) kernelAttention(s *work.Sums) (ms float64, from latency.Provenance, ok bool) {
	isMixed := s.PrefillNew > 0 && s.DecodeNew > 0
	if len(p.kernels) == 0 || p.d.UnpackedDecode && isMixed {
		return 0, 0, false // the tables have no mixed batches
	}
	us := 0.0
	for _, o := range p.d.AttentionOps(s, nil) {
		t, f, ok := p.kernel(&o)
		if !ok {
			return 0, 0, false
		}
		us += float64(t * float64(o.Times))
		from = max(from, f)
	}
	return us / float64(p.d.Model.Depth()) / 1e3, from, true
}

// kernel returns the time of an attention kernel in µs. If chunks after cached tokens were not
// measured, it scales the time of the whole prompt by the ratio of their speed-of-light times.
func (p *Operators) kernel(o *work.Op) (us float64, from latency.Provenance, ok bool) {
	s := &o.Shape
	if chunks := p.kernels[kernelKey{o.Class, o.Format.Name, s.HeadDim, s.Window, true}]; s.Before > 0 {
		us, from, ok = chunks.At(Size{s.New, s.Seqs * float64(s.Heads), s.Seqs * float64(s.KVHeads)}, s.Before)
		if ok {
			return us, from, true
		}
	}
	sites := p.kernels[kernelKey{o.Class, o.Format.Name, s.HeadDim, s.Window, false}]
	length := o.Shape.New + o.Shape.Before
	us, from, ok = sites.At(Size{o.Shape.Seqs, float64(o.Shape.Heads), float64(o.Shape.KVHeads)}, length)
	if ok && o.Class == work.ContextAttention && o.Shape.Before > 0 {
		whole := o.Shape
		whole.New, whole.Before = length, 0
		part, all := work.AttentionOp(o.Class, o.Format, o.Shape), work.AttentionOp(o.Class, o.Format, whole)
		us *= limit(&part, p.gpu) / limit(&all, p.gpu)
		from = max(from, latency.Interpolated)
	}
	return us, from, ok
}
