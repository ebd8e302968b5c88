package frommeans

import (
	"math"
	"testing"

	"github.com/reprise-sim/reprise/trace"
)

func TestImagesAddToTheInputAndCountInTheCachedShare(t *testing.T) {
	for _, cached := range []float64{0, 0.3, 0.9} {
		traffic := Traffic{Input: 300, Output: 50, Cached: cached, Spread: 1, Images: 2, ImageTokens: 4000}
		calls, err := traffic.Job(5000, 1)
		if err != nil {
			t.Fatal(err)
		}

		var prompts, kept float64
		err = trace.Each(calls, func(task *trace.Task) error {
			for _, n := range task.Nodes {
				if images, tokens := n.Images(); images != 2 || tokens != 4000 {
					t.Fatalf("%s has %d images with %d tokens", n.ID, images, tokens)
				}
				prompts += float64(n.InputTokens)
				kept += float64(n.Keep)
			}
			return nil
		})

		if err != nil || math.Abs(prompts/5000-4300) > 3 || math.Abs(kept/prompts-cached) > 0.01 {
			t.Errorf("cached %v: a mean of %v tokens, of which %v repeat; error %v", cached, prompts/5000, kept/prompts, err)
		}
	}
}
