package latency_test

import (
	"testing"

	"github.com/reprise-sim/reprise/latency"
)

// The prompt has 100 tokens of text, and then three images of 200.
func TestAChunkPaysForItsShareOfTheImages(t *testing.T) {
	sharded := latency.Images{TokenMs: 0.25, PairMs: 1.0 / 800, SendMs: 0.125, LaunchMs: 8, GPUs: 2} // an image takes 100 ms on one GPU
	whole, launched := sharded, sharded
	whole.WholeImages = true
	launched.LaunchMs = 400

	for name, c := range map[string]struct {
		images    latency.Images
		n, before int64
		ms        float64
	}{
		"all":                           {sharded, 700, 0, 150 + 75},
		"the text":                      {sharded, 100, 0, 0},
		"the last image, after a hit":   {sharded, 200, 500, 50 + 25},
		"recomputed output":             {sharded, 50, 700, 0},
		"three images take two rounds":  {whole, 700, 0, 200},
		"half an image runs on one GPU": {whole, 100, 600, 50},
		"launching takes longer":        {launched, 700, 0, 400},
		"a quarter of the launch":       {launched, 50, 650, 100},
	} {
		var p latency.Pass
		p.AddImages(c.n, c.before, 3, 600, 700)
		if got := c.images.PassMs(&p); got != c.ms {
			t.Errorf("%s: %v ms, want %v", name, got, c.ms)
		}
	}
}

func TestImagesAndTheirTokensFollowFromEachOther(t *testing.T) {
	for _, c := range []struct{ size, images, tokens, wantImages, wantTokens int32 }{
		{100, 2, 0, 2, 200},
		{100, 20, 0, 20, 1000},
		{100, 0, 290, 3, 290},
		{100, 1, 290, 1, 290},
		{0, 2, 0, 2, 0},
		{0, 0, 280, 1, 280},
		{0, 0, 281, 2, 281},
	} {
		m := latency.Images{Size: c.size, Largest: 280}
		if images, tokens := m.Complete(c.images, c.tokens, 1000); images != c.wantImages || tokens != c.wantTokens {
			t.Errorf("%+v: %d images with %d tokens", c, images, tokens)
		}
	}
}
