package latency

import "math"

// Images prices what the images of prompts cost an instance besides their tokens (docs/design/latency.md, "Images").
type Images struct {
	// Host times for a token of an image: in a queue before the engine, and on the scheduler's thread.
	QueueMs, UnpackMs float64
	Queues            int // of an instance; each rank has one of them

	// The encoder's time on one GPU for a token, and for each token of that token's image.
	TokenMs, PairMs float64
	SendMs          float64 // of a token, between the GPUs of a sharded encoder
	LaunchMs        float64 // the minimum time of a run of the encoder
	GPUs            int
	WholeImages     bool // each GPU has the whole encoder, and they divide the images

	// Size is the tokens of an image for calls that do not state them, or 0. Largest is about the most that one has.
	Size, Largest int32
}

// Complete returns a prompt's number of images and their tokens. If one of the two is 0, it is derived from the other.
// Without a Size, tokens stay unknown, and images are as few as possible.
func (m *Images) Complete(images, tokens, promptTokens int32) (int32, int32) {
	switch {
	case tokens == 0:
		tokens = int32(min(int64(images)*int64(m.Size), int64(promptTokens)))
	case images == 0 && m.Size > 0:
		images = max(1, int32(math.Round(float64(tokens)/float64(m.Size))))
	case images == 0:
		images = (tokens-1)/m.Largest + 1
	}
	return images, tokens
}

// PassMs returns the time that images add to a pass.
func (m *Images) PassMs(p *Pass) float64 {
	unpackMs := float64(m.UnpackMs * float64(p.ImageUnpacked))
	if p.ImageNew == 0 {
		return unpackMs
	}

	// pairs / tokens is the size of an image. A chunk may hold a fraction of an image.
	tokens, pairs := float64(p.ImageNew), float64(p.ImagePairs)
	images := tokens * tokens / pairs
	computeMs := float64(m.TokenMs*tokens) + float64(m.PairMs*pairs)

	gpus := float64(m.GPUs)
	busyMs := computeMs/gpus + float64(m.SendMs*tokens)
	if m.WholeImages {
		// The GPU with the most images sets the time.
		wholeImages := max(1, math.Round(images))
		busyMs = computeMs * math.Ceil(wholeImages/gpus) / wholeImages
	}
	return unpackMs + max(busyMs, m.LaunchMs*min(1, images))
}

// AddImages adds the images in a prefill chunk of n new tokens at position before. A prompt's images are equally
// large and count as its last tokens, so a prefix hit spares the oldest first.
func (p *Pass) AddImages(n, before int64, images, imageTokens, promptTokens int32) {
	end := int64(promptTokens)
	if newImageTokens := min(before+n, end) - max(before, end-int64(imageTokens)); newImageTokens > 0 {
		p.ImageNew += newImageTokens
		p.ImagePairs += newImageTokens * int64(max(1, imageTokens/max(1, images)))
	}
}
