package latency

// Pass describes one forward pass on one rank. A chunk is one request's part of the pass: new
// tokens that follow already computed or cached ones. The engine decides which chunks are prefill
// and which are decode.
type Pass struct {
	PrefillSeqs   int64 // prefill chunks
	PrefillNew    int64 // their new tokens
	PrefillBefore int64 // tokens before them, cached ones included
	PrefillPairs  int64 // causal (query, key) pairs of prefill chunks, including the diagonal

	DecodeSeqs    int64 // decode chunks
	DecodeNew     int64 // their new tokens: DecodeSeqs, more under speculation
	DecodeContext int64 // tokens they attend to, the new ones included
	DecodeLongest int64 // longest context of any decode, in tokens; 0 if unknown

	Sampled    int64 // chunks that yield a token
	PoolTokens int64 // capacity of the rank's KV pool

	// Sums for sliding-window layers. Window is 0 if the model does not need them ([Windowed]).
	Window        int64
	WindowPairs   int64 // PrefillPairs inside the window
	WindowPrefill int64 // tokens that prefill chunks attend to, counted once per chunk
	WindowDecodes int64 // DecodeContext inside the window
	WindowOpen    int64 // decode chunks that do not fill the window yet

	// Padded is the token count outside attention after padding to the largest rank of the step, or
	// 0 without padding.
	Padded int64
	// PrefillDeepest is the longest context of any prefill token, or 0 if unknown.
	PrefillDeepest int64
	// Sums for images ([Pass.AddImages]). ImageNew counts the new image tokens, and ImagePairs weights each such token
	// by the token count of its image. ImageUnpacked counts all tokens of the images that the scheduler unpacks for
	// this pass. A [Model] ignores these sums; [Images.PassMs] converts them to time.
	ImageNew, ImagePairs, ImageUnpacked int64 `json:",omitempty"`
	// Adapters counts the distinct LoRA adapters of the chunks, without the base model. AdapterLoads counts those that
	// must first be copied to the GPU. A [Model] ignores both.
	Adapters, AdapterLoads int64 `json:",omitempty"`
	// Routed has the recorded expert ids of the pass, or is nil if they are unknown.
	Routed *Routed `json:"-"`
}

// Idle reports whether the rank has no chunk of its own.
func (p *Pass) Idle() bool { return p.PrefillSeqs == 0 && p.DecodeSeqs == 0 }

// Logits returns the number of positions that go through the LM head: the sampled ones, and
// under speculation every verified one.
func (p *Pass) Logits() int64 {
	if p.DecodeNew > p.DecodeSeqs {
		return max(p.Sampled, p.DecodeNew)
	}
	return p.Sampled
}

// AddPrefill adds a prefill chunk of n new tokens; before is the number of tokens that precede the chunk.
func (p *Pass) AddPrefill(n, before int64) {
	p.PrefillSeqs++
	p.PrefillNew += n
	p.PrefillBefore += before
	p.PrefillPairs += causalPairs(n, before)
	p.PrefillDeepest = max(p.PrefillDeepest, before+n)

	if w := p.Window; w > 0 {
		inside := max(0, min(n, w-before)) // new tokens whose whole context fits the window
		p.WindowPairs += causalPairs(inside, before) + (n-inside)*w
		p.WindowPrefill += min(before+n, n+w-1)
	}
}

// causalPairs counts the causal (query, key) pairs of n new tokens that begin at position start.
func causalPairs(n, start int64) int64 { return n*start + n*(n+1)/2 }

// meanNewTokens returns the mean new tokens per prefill chunk as AISimulate 0.13 computes it: mean end
// position minus mean start position, each rounded down. It is 0 without prefill.
func (p *Pass) meanNewTokens() int64 {
	if p.PrefillSeqs <= 0 {
		return 0
	}
	return max((p.PrefillBefore+p.PrefillNew)/p.PrefillSeqs-p.PrefillBefore/p.PrefillSeqs, 0)
}

// AddDecode adds a decode chunk of one token. context is the number of tokens that it attends to, itself included.
func (p *Pass) AddDecode(context int64) {
	p.DecodeSeqs++
	p.DecodeNew++
	p.DecodeContext += context
	p.DecodeLongest = max(p.DecodeLongest, context)
	if p.Window > 0 {
		p.WindowDecodes += min(context, p.Window)
		if context < p.Window {
			p.WindowOpen++
		}
	}
}

// AddVerify adds a decode chunk of one token and n-1 drafts. context is the number of tokens that the last of these
// attends to. The chunk reads its context once.
func (p *Pass) AddVerify(n, context int64) {
	p.AddDecode(context)
	p.DecodeNew += n - 1
}

// Advance moves a decode pass n steps ahead with the same requests. The caller must ensure that no
// sequence crosses its window size on the way.
func (p *Pass) Advance(n int64) {
	p.DecodeContext += n * p.DecodeNew
	if p.DecodeLongest > 0 {
		p.DecodeLongest += n
	}
	p.WindowDecodes += n * p.WindowOpen
}

// Duration is the cost of a pass in ms. The parts run sequentially and are added to the clock
// separately, prefill first. A model that does not distinguish them leaves DecodeMs 0.
type Duration struct {
	PrefillMs, DecodeMs float64

	// LaunchMs is the time for which the scheduler's own thread launches a pass with prompts, or 0. That thread can
	// neither schedule nor hand out tokens meanwhile. WaitMs is the time for which the GPU waits for the launches if
	// the pass runs alone. Both are included in PrefillMs.
	LaunchMs, WaitMs float64
}

// Ms returns the time of the pass if it runs alone.
func (d Duration) Ms() float64 { return d.PrefillMs + d.DecodeMs }

// Detail is the level of detail that a model needs about a pass.
type Detail uint8

const (
	Sums Detail = iota // a Pass is enough
	Rows               // every chunk, which rules out advancing passes in bulk
)

// Model predicts the time of passes. Implementations are pure and safe for concurrent use.
type Model interface {
	// Name describes the model and its parameters for reports.
	Name() string
	Needs() Detail
	// Cost returns the time of one pass. The parts are finite and not negative.
	Cost(p *Pass) (Duration, error)
	// Decodes stores the times of len(dst) consecutive decode-only passes over the same requests. dst[i] is
	// bit-identical to the DecodeMs that Cost returns for *first after [Pass.Advance](i).
	Decodes(first *Pass, dst []float64) error
}

// Windowed is implemented by models that account for sliding-window attention. Given the window size, an
// engine maintains the window sums in [Pass].
type Windowed interface {
	// Window returns the window size in tokens, or 0 if all layers use full attention.
	Window() int64
}

// Window returns the sliding-window size of m, or 0.
func Window(m Model) int64 {
	if w, ok := m.(Windowed); ok {
		return w.Window()
	}
	return 0
}

// Fronted is implemented by models that predict front-end time: receiving and tokenizing a request.
type Fronted interface{ FrontMs() float64 }

// FrontMs returns the front-end time of m, or 0 if m is not [Fronted].
func FrontMs(m Model) float64 {
	if f, ok := m.(Fronted); ok {
		return f.FrontMs()
	}
	return 0
}

// Predictor is implemented by models that represent real hardware.
type Predictor interface {
	// Predicts briefly describes the hardware, software and data source, or returns "" if the model
	// represents no hardware.
	Predicts() string
}

// Predicts returns [Predictor.Predicts], or "" for a synthetic model. Reports then state that their
// times are not a hardware prediction.
func Predicts(m Model) string {
	if p, ok := m.(Predictor); ok {
		return p.Predicts()
	}
	return ""
}
