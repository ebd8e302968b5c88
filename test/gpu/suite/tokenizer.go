//go:build linux

package suite

import "strconv"

const endToken = "<|end|>"

// madeUpTokenizer returns a tokenizer.json in which each id but the last is a word of its own, such as "w17".
// The server detokenizes what it generates, so every id of the model needs a text.
func madeUpTokenizer(vocabSize int) jsonObject {
	idsByWord := make(map[string]int, vocabSize)
	for id := range vocabSize - 1 {
		idsByWord["w"+strconv.Itoa(id)] = id
	}
	idsByWord[endToken] = vocabSize - 1

	return jsonObject{
		"version":       "1.0",
		"added_tokens":  []jsonObject{},
		"pre_tokenizer": jsonObject{"type": "WhitespaceSplit"},
		"model":         jsonObject{"type": "WordLevel", "vocab": idsByWord, "unk_token": "w0"},
	}
}

// tokenizerConfig returns the tokenizer_config.json of that tokenizer.
func tokenizerConfig(contextTokens int) jsonObject {
	return jsonObject{
		"tokenizer_class":  "PreTrainedTokenizerFast",
		"eos_token":        endToken,
		"model_max_length": contextTokens,
		"chat_template":    "{% for message in messages %}{{ message.content }} {% endfor %}",
	}
}
