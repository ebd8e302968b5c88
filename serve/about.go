package serve

import (
	"cmp"
	"net/http"
	"reflect"
)

// vllmVersion is the vLLM version whose API the server implements.
const vllmVersion = "0.32.0"

// model is an entry of /v1/models.
type model struct {
	ID          string `json:"id"`
	Object      string `json:"object"`
	Created     int64  `json:"created"`
	OwnedBy     string `json:"owned_by"`
	Root        string `json:"root"`
	MaxModelLen int    `json:"max_model_len"`
}

func (s *Server) models(w http.ResponseWriter, _ *http.Request) {
	o := &s.options
	send(w, map[string]any{"object": "list", "data": []model{{o.Model, "model", o.Now().Unix(), "reprise", cmp.Or(o.Checkpoint, o.Model), o.ContextTokens}}})
}

func (s *Server) version(w http.ResponseWriter, _ *http.Request) {
	page := map[string]string{"version": vllmVersion, "simulated_by": s.options.Version}
	if s.options.LargestPriorityFirst {
		page["priority_order"] = "largest_first"
	}
	send(w, page)
}

// health responds with 503 if the backend has stopped.
func (s *Server) health(w http.ResponseWriter, _ *http.Request) {
	if err := s.backend.do(func() error { return nil }); err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// openAPI lists the routes and request fields, which some clients use to detect features.
func (s *Server) openAPI(w http.ResponseWriter, _ *http.Request) {
	get := map[string]any{"get": struct{}{}}
	send(w, map[string]any{
		"openapi": "3.1.0",
		"info":    map[string]string{"title": "Reprise simulated server", "version": vllmVersion},
		"paths": map[string]any{
			"/v1/completions": post(completionRequest{}), "/v1/chat/completions": post(chatRequest{}),
			"/v1/responses": post(responsesRequest{}), "/v1/messages": post(messagesRequest{}), "/v1/messages/count_tokens": post(countRequest{}),
			"/inference/v1/generate": post(generateRequest{}),
			"/tokenize":              post(tokenizeRequest{}), "/detokenize": post(detokenizeRequest{}),
			"/v1/models": get, "/version": get, "/health": get, "/metrics": get,
		},
	})
}

// post describes a POST route with the given request type.
func post(request any) map[string]any {
	properties := map[string]any{}
	fields(reflect.TypeOf(request), properties)
	schema := map[string]any{"schema": map[string]any{"type": "object", "properties": properties}}
	return map[string]any{"post": map[string]any{
		"requestBody": map[string]any{"required": true, "content": map[string]any{"application/json": schema}},
	}}
}

// fields adds the JSON fields of a struct, including embedded ones, to properties.
func fields(request reflect.Type, properties map[string]any) {
	for i := range request.NumField() {
		switch f := request.Field(i); {
		case f.Anonymous:
			fields(f.Type, properties)
		default:
			properties[f.Tag.Get("json")] = struct{}{}
		}
	}
}

// tokenizeRequest is the body of /tokenize.
type tokenizeRequest struct {
	conversation
	Model   string      `json:"model"`
	Prompt  *string     `json:"prompt"`
	Strings lenientBool `json:"return_token_strs"`
}

func (s *Server) tokenize(body []byte) (any, *apiError) {
	var q tokenizeRequest
	images, f := s.parseWithImages(body, "messages", &q)
	if f != nil {
		return nil, f
	}
	var ids []uint32
	switch {
	case q.Model != "" && q.Model != s.options.Model:
		f = unknownModel(q.Model)
	case q.Prompt != nil:
		ids, f = s.encode(&prompt{text: q.Prompt}, q.Special)
	case isSet(q.Messages):
		ids, f = s.chatPrompt(&q.conversation, images)
	default:
		f = refuse("prompt", "prompt or messages is required")
	}
	var pieces []string
	if q.Strings {
		for _, id := range ids {
			pieces = append(pieces, decode(s.options.Tokenizer, []uint32{id}))
		}
	}
	if ids == nil {
		ids = []uint32{} // not null
	}
	return map[string]any{"count": len(ids), "max_model_len": s.options.ContextTokens, "tokens": ids, "token_strs": pieces}, f
}

// detokenizeRequest is the body of /detokenize.
type detokenizeRequest struct {
	Tokens tokenIDs `json:"tokens"`
}

func (s *Server) detokenize(body []byte) (any, *apiError) {
	var q detokenizeRequest
	if f := parse(body, &q); f != nil {
		return nil, f
	}
	ids, f := s.checkIDs(q.Tokens)
	return map[string]string{"prompt": decode(s.options.Tokenizer, ids)}, f
}
