package gateway

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"testing"
)

// Secret is the key in the query of some [Habits].
const Secret = "k3y-in-the-query"

// DrawHabits returns n combinations of habits with which a [Hosted] API serves [Model], or a quarter of them under
// -short. REPRISE_HOSTED_SEED draws others.
func DrawHabits(n int) (drawn []Habits) {
	if testing.Short() {
		n /= 4
	}
	seed, _ := strconv.ParseUint(cmp.Or(os.Getenv("REPRISE_HOSTED_SEED"), "1"), 10, 64) // any seed will do
	random := rand.New(rand.NewPCG(seed, 0))

	addresses := []Habits{
		{Models: []string{"other", Model}},                                            // OpenAI
		{BasePath: "/api/v1", Models: []string{Model}},                                // OpenRouter
		{Models: []string{"other", "vendor/*"}, AnswersAnyModel: true},                // LiteLLM
		{BasePath: "/v1beta/openai", Models: []string{"models/" + Model, "models/x"}}, // Gemini
		{BasePath: "/v1beta/openai", Models: []string{Model}, Query: "key=" + Secret},
		{BasePath: "/openai/deployments/m", Query: "api-version=2024-10-21&api-key=" + Secret, AnswersAnyModel: true}, // Azure
	}
	for range n {
		h := pick(random, addresses...)
		h.Reasoning = pick(random, "", Streamed, InContent, InDetails, Summarized, Hidden, OnlyInTotal, SummedUp)
		h.ReasoningTokens = pick(random, []int{45}, []int{5}, []int{9999}, []int{10, 9999}, []int{59, 0, 30})
		h.RefusesExtensions = pick(random, false, false, true)
		h.OmitsDetails = pick(random, false, true)
		if !h.RefusesExtensions {
			h.NaturalTokens = pick(random, 0, 40)
		}

		h.ChunkTokens = pick(random, 0, 0, 0, 0, 4, 20)
		h.BufferTokens = pick(random, 0, 0, 0, 0, 8, 30, 9999)
		h.CountsZero = pick(random, false, false, false, true)

		h.BusyAt = pick(random, 0, 1+random.IntN(40))
		h.BusyStatus = pick(random, http.StatusTooManyRequests, http.StatusServiceUnavailable)
		h.BusyInStream = pick(random, false, false, true)
		drawn = append(drawn, h)
	}
	return drawn
}

func pick[T any](random *rand.Rand, options ...T) T { return options[random.IntN(len(options))] }
