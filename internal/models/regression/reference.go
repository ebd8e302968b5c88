package regression

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/latency"
)

// ReferencePass is a forward pass of a measured load, with the time that the fit gave it. With such passes, a fit can
// be scaled to built-in times other than those that it was made for. All fields but the times are those of passes.jsonl.
type ReferencePass struct {
	Pool    string     `json:"pool,omitempty"`    // prefill or decode, if the servers had such pools
	Prefill [][2]int64 `json:"prefill,omitempty"` // of each chunk, its new tokens and the tokens before them
	Decodes int64      `json:"decode_reqs"`
	Context int64      `json:"decode_ctx_sum"`
	Tokens  int64      `json:"tokens"`
	Ms      float64    `json:"ms"`
	// LaunchMs is the host's whole time to launch the pass, which the GPU's work may hide. It is 0 if the pass has none,
	// and in the files of Reprise up to 0.20.0.
	LaunchMs float64 `json:"launch_ms,omitempty"`
}

// ReferenceTo returns a pass with the given prefill chunks as a reference pass, which has no time yet.
func ReferenceTo(p *latency.Pass, prefill [][2]int64) ReferencePass {
	return ReferencePass{
		Prefill: prefill,
		Decodes: p.DecodeSeqs,
		Context: p.DecodeContext,
		Tokens:  p.PrefillNew + p.DecodeNew,
	}
}

// HasPrompts reports whether the pass computes prompt tokens.
func (r *ReferencePass) HasPrompts() bool { return len(r.Prefill) > 0 }

// Pass returns the sums by which a latency model times the pass.
func (r *ReferencePass) Pass() (latency.Pass, error) {
	return sumChunks(r.Prefill, r.Decodes, r.Context, r.Tokens)
}

func (r *ReferencePass) validate() error {
	const maxMs = 1e9
	pass, err := r.Pass()
	switch {
	case err != nil:
		return err
	case pass.Idle():
		return usererr.Needs("a forward pass", "prefill or decode_reqs")
	case r.Decodes == 0 && r.Context > 0:
		return usererr.Invalid("decode_ctx_sum", r.Context, "0 without decode_reqs")
	case r.Tokens != pass.PrefillNew+pass.DecodeNew:
		return usererr.Invalid("tokens", r.Tokens, "the sum of the new tokens of prefill and the tokens of the decodes")
	case !slices.Contains([]string{"", "prefill", "decode"}, r.Pool):
		return usererr.Invalid("pool", r.Pool, "prefill or decode")
	case !(r.Ms > 0 && r.Ms <= maxMs):
		return usererr.Invalid("ms", r.Ms, "above 0 and at most 1e9")
	case !(r.LaunchMs >= 0 && r.LaunchMs <= maxMs):
		return usererr.Invalid("launch_ms", r.LaunchMs, "from 0 to 1e9")
	}
	return nil
}

func validateReferences(file string, card *Card) error {
	if len(card.References) > 0 && (card.Settings == nil || card.Deployment == nil) {
		return usererr.Needs("reference_passes", "the settings and the deployment of their server").
			At(file).Remedy("Write the file again with reprise fit.")
	}

	for i := range card.References {
		r := &card.References[i]
		err := r.validate()
		if err == nil && (r.Pool == "") != (card.References[0].Pool == "") {
			err = usererr.New("pool must be given for all reference passes or for none")
		}
		if err != nil {
			return usererr.Of(err).At(fmt.Sprintf("%s: reference_passes[%d]", file, i)).
				Remedy("Write the file again with reprise fit.")
		}
	}
	return nil
}

// PassSample is a uniform sample of the passes of one load. Its size is bounded, and the same passes in the same order
// give the same sample. The zero value is empty.
type PassSample struct {
	withPrompts, withoutPrompts reservoir
}

// Offer counts a pass of the load. It calls describe only if the pass enters the sample.
func (s *PassSample) Offer(hasPrompts bool, describe func() ReferencePass) {
	if slot := s.reservoirOf(hasPrompts).nextSlot(); slot != nil {
		*slot = describe()
	}
}

func (s *PassSample) reservoirOf(hasPrompts bool) *reservoir {
	if hasPrompts {
		return &s.withPrompts
	}
	return &s.withoutPrompts
}

// SampleLog returns a sample of the passes of a log.
func SampleLog(log []Logged) *PassSample {
	sample := new(PassSample)
	for i := range log {
		if l := &log[i]; !l.Pass.Idle() {
			sample.Offer(l.Pass.PrefillSeqs > 0, func() ReferencePass { return ReferenceTo(&l.Pass, l.Prefill) })
		}
	}
	return sample
}

// reservoir samples a stream by algorithm R (Vitter, Random sampling with a reservoir, 1985).
type reservoir struct {
	passes     []ReferencePass
	numOffered uint64
	random     rand.PCG
}

// nextSlot returns the place for the next pass of the stream, or nil if that pass is left out.
func (r *reservoir) nextSlot() *ReferencePass {
	const capacity = 512
	r.numOffered++
	if len(r.passes) < capacity {
		r.passes = append(r.passes, ReferencePass{})
		return &r.passes[len(r.passes)-1]
	}

	if i := r.random.Uint64() % r.numOffered; i < capacity {
		return &r.passes[i]
	}
	return nil
}

// typicalPasses sorts the passes by size, divides them into at most n equal groups, and returns the middle pass of each.
func (r *reservoir) typicalPasses(n int) (typical []ReferencePass) {
	bySize := slices.SortedStableFunc(slices.Values(r.passes), func(a, b ReferencePass) int {
		return cmp.Or(cmp.Compare(a.Tokens, b.Tokens), cmp.Compare(a.Context, b.Context))
	})

	n = min(n, len(bySize))
	for i := range n {
		typical = append(typical, bySize[(2*i+1)*len(bySize)/(2*n)])
	}
	return typical
}

// ChooseReferences returns up to eight passes without prompts and eight with prompts, or one for each load if there are
// more loads. Each half is spread evenly over the loads that have such passes.
func ChooseReferences(loads ...*PassSample) (references []ReferencePass) {
	const minPerHalf = 8
	for _, hasPrompts := range []bool{false, true} {
		var reservoirs []*reservoir
		for _, load := range loads {
			if r := load.reservoirOf(hasPrompts); r.numOffered > 0 {
				reservoirs = append(reservoirs, r)
			}
		}

		numPerHalf := max(minPerHalf, len(reservoirs))
		for i, r := range reservoirs {
			first, end := i*numPerHalf/len(reservoirs), (i+1)*numPerHalf/len(reservoirs)
			references = append(references, r.typicalPasses(end-first)...)
		}
	}
	return references
}
