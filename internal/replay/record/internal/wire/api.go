package wire

import (
	"net/http"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
)

// API is one of the APIs that are recorded.
type API string

const (
	Completions API = "completions" // OpenAI /v1/completions
	Chat        API = "chat"        // OpenAI /v1/chat/completions
	Responses   API = "responses"   // OpenAI /v1/responses
	Messages    API = "messages"    // Anthropic /v1/messages
	Generate    API = "generate"    // vLLM /inference/v1/generate
)

// BareMessagesPath is what Vercel's AI SDK calls if ANTHROPIC_BASE_URL lacks /v1, as Anthropic's own clients need it.
const BareMessagesPath = "/messages"

type apiParser struct {
	// pathSuffix is the endpoint's suffix. Prefixes vary between servers, but /messages needs its /v1,
	// because OpenAI's thread endpoints also end in /messages.
	pathSuffix string
	// parseRequest parses the API-specific request fields.
	parseRequest func(body jsonObject, r *Request)
	// parseResponse parses a non-streaming response, and parseEvent one stream event.
	parseResponse func(body jsonObject, reply *Reply)
	parseEvent    func(data jsonObject, reply *Reply)
}

var parsersByAPI = map[API]*apiParser{
	Completions: &completionsParser,
	Chat:        &chatParser,
	Responses:   &responsesParser,
	Messages:    &anthropicParser,
	Generate:    &generateParser,
}

// APIOf returns the API that a request calls, or "" if it is not recorded.
func APIOf(method, path string) API {
	if method != http.MethodPost {
		return ""
	}
	if path == BareMessagesPath {
		return Messages
	}

	for _, api := range []API{Chat, Completions, Responses, Messages, Generate} {
		if strings.HasSuffix(path, parsersByAPI[api].pathSuffix) {
			return api
		}
	}
	return ""
}

// nativeAPIPaths are the endpoints that generate text in the native APIs of llama.cpp, SGLang, TGI and Ollama.
var nativeAPIPaths = setOf("/completion", "/infill", "/generate", "/generate_stream", "/api/chat", "/api/generate")

// CompactPath ends the endpoint at which OpenAI's Responses API shortens a history.
const CompactPath = "/responses/compact"

// unrecordedPathSuffixes end the other endpoints at which a model reads a prompt and writes: OpenAI's compaction,
// vLLM's batch of chats, Gemini's generateContent, the streams of other models on Vertex AI, Bedrock's Converse and its
// streamed InvokeModel, and Cohere's chat.
var unrecordedPathSuffixes = []string{
	CompactPath, "/chat/completions/batch", ":generateContent", ":streamGenerateContent", ":streamRawPredict",
	"/converse", "/converse-stream", "/invoke-with-response-stream", "/v2/chat",
}

// claudeCallPath matches a call of Claude without a stream, on Bedrock or Vertex AI. For other models, these endpoints
// also give embeddings, images or token counts. Bedrock also takes an ARN, which has a slash.
var claudeCallPath = lazyregexp.New(`/models?/.*claude[^/]*(/invoke|:rawPredict)$`)

// webSocketPathSuffixes end the endpoints at which OpenAI's Responses and Realtime APIs take calls over a WebSocket.
var webSocketPathSuffixes = []string{"/responses", "/realtime"}

// Unsupported reports whether a request generates text in a way that is not recorded.
func Unsupported(req *http.Request) bool {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(req.URL.Path, suffix) }
	if strings.EqualFold(req.Header.Get("Upgrade"), "websocket") {
		return slices.ContainsFunc(webSocketPathSuffixes, hasSuffix)
	}

	generatesText := nativeAPIPaths[req.URL.Path] ||
		slices.ContainsFunc(unrecordedPathSuffixes, hasSuffix) ||
		claudeCallPath.MatchString(req.URL.Path)
	return req.Method == http.MethodPost && generatesText
}
