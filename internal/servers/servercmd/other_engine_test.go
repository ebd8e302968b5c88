package servercmd

import (
	"errors"
	"testing"

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAnotherEnginesCommandGivesItsFileAndItsCacheTypes(t *testing.T) {
	for text, want := range map[string]struct{ model, keyType, valueType string }{
		"llama-server -hf a/b:Q4_K_M -ctk q8_0 -ctv q4_0":                                 {"a/b:Q4_K_M", "q8_0", "q4_0"},
		"llama-server -hff b-Q8_0.gguf -hf a/b --cache-type-v=q8_0":                       {"b-Q8_0.gguf", "", "q8_0"},
		"LLAMA_ARG_CACHE_TYPE_K=q4_0 llama-server -m b.gguf":                              {"b.gguf", "q4_0", ""},
		"export OLLAMA_KV_CACHE_TYPE=q8_0\nollama serve &\nollama run b:8b":               {"b:8b", "q8_0", "q8_0"},
		"export LLAMA_ARG_CACHE_TYPE_K=q4_0\nllama-server -m b.gguf -ctk q8_0\necho done": {"b.gguf", "q8_0", ""},
	} {
		_, err := ParsePools(text, noFile, func(script.Call) bool { return false })

		other, ok := errors.AsType[*OtherEngineError](err)
		if !ok {
			t.Fatal(text, err)
		}
		expect.Equal(t, text+": model", other.Model, want.model)
		expect.Equal(t, text+": type of the keys", other.CacheTypes[0], want.keyType)
		expect.Equal(t, text+": type of the values", other.CacheTypes[1], want.valueType)
	}
}
