//go:build unix

package main

import (
	"encoding/json"
	"io"
	"math/rand/v2"
	"strings"
)

// textLogWorkloads simulate a request log by its counts, and by its text.
func textLogWorkloads() []workload {
	const simulate = "simulate {trace} --model qwen3-8b --gpu h100 --instances 8"
	log := textLog(200, 8)

	return []workload{
		{name: "log-counts", trace: log, command: commandArgs(simulate)},
		{name: "log-text", trace: log, command: commandArgs(simulate + " --tokenizer examples/tokenizer"), relativeTo: "log-counts"},
	}
}

type loggedMessage struct {
	Role    string `json:"role"`
	Content string `json:"content"`
}

// textLog returns a log of conversations, in which each row has the messages of all earlier turns.
func textLog(numConversations, numTurns int) traceSource {
	const startS, gapS, pauseS, answerTokens = 1_790_000_000, 2, 20, 200

	return traceSource{"text-log.jsonl", int64(numConversations * numTurns), func(w io.Writer, _ string) error {
		random := rand.New(rand.NewPCG(1, 1))
		system := loggedMessage{"system", drawnWords(random, 500)}

		for conversation := range numConversations {
			messages := []loggedMessage{system}
			for turn := range numTurns {
				messages = append(messages, loggedMessage{"user", drawnWords(random, 100)})
				err := json.NewEncoder(w).Encode(map[string]any{
					"timestamp":         startS + gapS*conversation + pauseS*turn,
					"session_id":        conversation,
					"prompt_tokens":     3000 + 1500*turn,
					"completion_tokens": answerTokens,
					"messages":          messages,
				})
				if err != nil {
					return err
				}
				messages = append(messages, loggedMessage{"assistant", drawnWords(random, answerTokens)})
			}
		}
		return nil
	}}
}

func drawnWords(random *rand.Rand, numWords int) string {
	vocabulary := strings.Fields("the a parcel order was is sent late where when why please check number 42 and of to")

	words := make([]string, numWords)
	for i := range words {
		words[i] = vocabulary[random.IntN(len(vocabulary))]
	}
	return strings.Join(words, " ")
}
