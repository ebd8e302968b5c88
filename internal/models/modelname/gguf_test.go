package modelname

import (
	"math"
	"testing"
)

func TestAGGUFNameIsAModelAndANumberOfBits(t *testing.T) {
	for name, want := range map[string]GGUF{
		"/m/qwen3.6-27b-UD-Q4_K_XL.gguf":    {Model: "qwen3.6-27b", Type: "Q4_K_XL", Bits: 4.85},
		`C:\m\llama-2-7b.Q5_K_M.gguf`:       {Model: "llama-2-7b", Type: "Q5_K_M", Bits: 5.7},
		"GLM-5-IQ2_XXS-00001-of-00006.gguf": {Model: "glm-5", Type: "IQ2_XXS", Bits: 2.45},
		"Gemma 3 12b (IQ4_NL)":              {Model: "gemma-3-12b", Type: "IQ4_NL", Bits: 4.3},
		"unsloth/Qwen3-8B-GGUF:Q6_K":        {Model: "qwen3-8b", Type: "Q6_K", Bits: 6.6},
		"qwen3:30b":                         {Model: "qwen3-30b", Type: "Q4_K_M", Bits: 4.85},
		"llama3.1:8b-instruct-q8_0":         {Model: "llama3.1-8b-instruct", Type: "Q8_0", Bits: 8.5},
		"llama3.1:8b-instruct-fp16":         {Model: "llama3.1-8b-instruct-bf16"},
		"Qwen3-8B-F16.gguf":                 {Model: "qwen3-8b-bf16"},
	} {
		got, ok := ReadGGUF(name)

		sameNames := got.Model == want.Model && got.Type == want.Type
		if !ok || !sameNames || math.Abs(got.Bits-want.Bits) > 1e-9 {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}

	for _, name := range []string{"Qwen3-8B-AWQ", "iquest-q1-instruct", "GLM-5-IQ1_S.gguf"} {
		if got, ok := ReadGGUF(name); ok {
			t.Errorf("%s: %v, want no size", name, got)
		}
	}
}

func FuzzReadGGUF(f *testing.F) {
	f.Add("hf.co/unsloth/Qwen3-8B-GGUF:UD-IQ3_XXS")

	f.Fuzz(func(t *testing.T, name string) {
		if got, ok := ReadGGUF(name); ok && (got.Bits > 2) != (got.Type != "") {
			t.Error(got)
		}
	})
}
