package dialect

// OpenAI is any server or gateway with OpenAI's completions API. It is offered the extensions that
// most servers share, and the probe drops those that it rejects.
var OpenAI = &Dialect{
	Name: "OpenAI-compatible", Provider: "openai",
	Plain: []*Endpoint{Completions},
	Ask:   askTokenIDs,
	Advice: Advice{Remedies: []Remedy{
		{"plugin", 0, "",
			"vLLM and SGLang force tokens with a plug-in from integrations, unless a gateway drops its fields"},
		{"length", 0, "Unmapped prompt format",
			"LiteLLM 1.108 passes token ids on for openai/ models, but not for hosted_vllm/ ones"},
	}},
}

// Completions is OpenAI's completions endpoint with vLLM's extensions (vLLM 0.32).
var Completions = &Endpoint{
	Path: "/v1/completions", Prompt: "prompt", Usage: true,
	Options:   []Member{{"add_special_tokens", "false"}, {ReturnTokenIDs, "true"}},
	Arguments: "vllm_xargs",
}

// ReturnTokenIDs is the request field that makes vLLM and SGLang return token ids.
const ReturnTokenIDs = "return_token_ids"

func askTokenIDs(_, _ bool) []string { return []string{ReturnTokenIDs} }
