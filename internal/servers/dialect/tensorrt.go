package dialect

// TensorRT is trtllm-serve. Its completions reject unknown fields and have no free-form one, so
// nothing can force tokens (serve/openai_protocol.py).
var TensorRT = &Dialect{
	Name: "TensorRT-LLM", Provider: "tensorrt_llm", Owner: "tensorrt_llm",
	Plain: []*Endpoint{{
		Path:    Completions.Path,
		Prompt:  "prompt",
		Usage:   true,
		Options: []Member{{"add_special_tokens", "false"}},
	}},
	Ask: askTokenIDs,
}
