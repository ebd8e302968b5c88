package dialect

import "fmt"

// AbortMessage describes a finish reason with which a server gives up a request, although the response has the
// status 200 and ends regularly. It returns "" for every other reason.
//
// vLLM and SGLang send "abort", for example on shutdown, and vLLM also has "error" (FinishReason in v1/engine).
// TensorRT-LLM has "cancelled" and "timeout" (executor/result.py). The Responses API has the statuses "cancelled" and
// "failed".
func AbortMessage(finishReason string) string {
	switch finishReason {
	case "abort", "error", "cancelled", "timeout", "failed":
		return fmt.Sprintf("the server aborted the request (finish reason %q)", finishReason)
	}
	return ""
}
