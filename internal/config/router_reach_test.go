package config

import (
	"os"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAnOwnRouterThatSGLangDefeatsIsACaution(t *testing.T) {
	const (
		newest    = "sglang serve --model-path Qwen/Qwen3-30B-A3B"
		old       = "docker run lmsysorg/sglang:v0.5.20 " + newest
		ranks     = " --tp 2 --dp-size 2 --enable-dp-attention"
		router    = " & sglang-router --worker-urls http://a:1 http://b:1"
		noRanks   = "cannot address the data-parallel ranks"
		needsFlag = "does so only with --dp-aware"
	)

	for command, want := range map[string]string{
		newest + router + " --policy power_of_two":        "routes at random",
		old + router + " --policy power_of_two":           "",
		newest + ranks + router + " --dp-aware":           noRanks,
		newest + ranks + router:                           noRanks,
		newest + ranks + router + " --policy round_robin": "",
		old + ranks + router + " --dp-aware":              "",
		old + ranks + router:                              needsFlag,
	} {
		_, cautions := readingOf(t, baseOfOwnFleet(t, command), nil, metrics.Caution)

		for _, clause := range []string{"routes at random", noRanks, needsFlag} {
			expect.Equal(t, command+": "+clause, strings.Contains(cautions, clause), clause == want)
		}
	}
}

func TestOnlyVLLMRouterRoutesImagesByLoad(t *testing.T) {
	hitRate := func(gateway, images string) float64 {
		_, rate := simulateOwnFleet(t, Sources{
			Trace: []string{writeConversationsWithImages(t, images)},
			Set: []string{
				"latency.model_name=qwen3.5-27b", "engine.tensor_parallel_size=2", "cluster.num_instances=4",
				"trace.sharing=sessions", "cluster.router.mode=cache_aware", "cluster.router.gateway=" + gateway,
			},
		})
		return rate
	}

	// Among four servers, chance finds a history less than half as often as affinity does.
	for gateway, losesHits := range map[string]bool{"vllm_router": true, "smg": false} {
		withImages, withoutImages := hitRate(gateway, "1,256"), hitRate(gateway, "0,0")
		t.Logf("%s: %.2f with images, and %.2f without", gateway, withImages, withoutImages)
		expect.Equal(t, gateway+" loses hits", withImages < 0.6*withoutImages, losesHits)
	}
}

// writeConversationsWithImages gives each row of [writeConversations] a number of images, and their tokens.
func writeConversationsWithImages(t *testing.T, cells string) string {
	path := writeConversations(t, nil)
	log, err := os.ReadFile(path)
	expect.NoError(t, err)

	header, rows, _ := strings.Cut(string(log), "\n")
	text := header + ",num_images,image_tokens\n" + strings.ReplaceAll(rows, "\n", ","+cells+"\n")
	expect.NoError(t, os.WriteFile(path, []byte(text), 0o666))
	return path
}
