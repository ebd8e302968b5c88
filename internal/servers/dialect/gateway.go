package dialect

// WorkersPage lists a gateway's workers (vllm-router 0.1.17, sglang-router 0.3.2, smg 1.13).
const WorkersPage = "/workers"

// UnknownModel is the only model name that sglang-router 0.3.2 lists in front of workers other than SGLang.
const UnknownModel = "unknown"

// PassedOn is the member into which LiteLLM 1.108 moves the members of a choice that it does not know.
const PassedOn = "provider_specific_fields"

// LossyHeader marks a response of LiteLLM 1.108, whose streams lack the chunks that have ids but no text.
const LossyHeader = "X-Litellm-Version"

// LossyAdvice is for a stream of LiteLLM without any ids. LiteLLM empties every event without choices that
// follows the first chunk (streaming_handler.py), and SGLang has a stream's ids nowhere else.
const LossyAdvice = "a stream through LiteLLM has no token ids, although they were asked for: " +
	"record between LiteLLM and the server, or through one of LiteLLM's pass_through_endpoints"
