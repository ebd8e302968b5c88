package serve

import (
	"cmp"
	"net/http"
	"reflect"
)

// vllmVersion is the vLLM version whose API the server implements.
const vllmVersion = "0.32.0"

// modelEntry is an entry of /v1/models.
type modelEntry struct {
	ID          string `json:"id"`
	Object      string `json:"object"`
	Created     int64  `json:"created"`
	OwnedBy     string `json:"owned_by"`
	Root        string `json:"root"`
	MaxModelLen *int   `json:"max_model_len"` // nil for an adapter
}

func (s *Server) handleModels(w http.ResponseWriter, _ *http.Request) {
	o := &s.options
	newEntry := func(name, path string) modelEntry {
		return modelEntry{
			ID:      name,
			Object:  "model",
			Created: o.Now().Unix(),
			OwnedBy: "reprise",
			Root:    cmp.Or(path, name),
		}
	}

	baseModel := newEntry(o.Model, o.Checkpoint)
	baseModel.MaxModelLen = &o.ContextTokens
	entries := []any{baseModel}
	for _, adapter := range o.Adapters {
		entries = append(entries, adapterEntry{newEntry(adapter.Name, adapter.Path), o.Model})
	}
	sendJSON(w, map[string]any{"object": "list", "data": entries})
}

func (s *Server) handleVersion(w http.ResponseWriter, _ *http.Request) {
	page := map[string]string{"version": vllmVersion, "simulated_by": s.options.Version}
	if s.options.Simulates != "" {
		page["simulates"] = s.options.Simulates
	}
	if s.options.LargestPriorityFirst {
		page["priority_order"] = "largest_first"
	}
	if s.options.RoutesAsText {
		page["expert_routing"] = "text"
	}
	sendJSON(w, page)
}

func (s *Server) handleHealth(w http.ResponseWriter, _ *http.Request) {
	if err := s.backend.runInLoop(func() error { return nil }); err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// handleOpenAPI lists the routes and request fields, which some clients use to detect features.
func (s *Server) handleOpenAPI(w http.ResponseWriter, _ *http.Request) {
	get := map[string]any{"get": struct{}{}}
	paths := map[string]any{
		"/v1/completions":           postRouteSchema(completionRequest{}),
		"/v1/chat/completions":      postRouteSchema(chatRequest{}),
		"/v1/responses":             postRouteSchema(responsesRequest{}),
		"/v1/messages":              postRouteSchema(messagesRequest{}),
		"/v1/messages/count_tokens": postRouteSchema(countRequest{}),
		"/inference/v1/generate":    postRouteSchema(generateRequest{}),
		"/tokenize":                 postRouteSchema(tokenizeRequest{}),
		"/detokenize":               postRouteSchema(detokenizeRequest{}),
		"/v1/models":                get,
		"/version":                  get,
		"/health":                   get,
		"/metrics":                  get,
	}
	if s.options.WorkerRoutes.Renders {
		for _, api := range s.renderedAPIs() {
			paths[api.renderPath()] = postRouteSchema(api.request)
		}
	}

	sendJSON(w, map[string]any{
		"openapi": "3.1.0",
		"info":    map[string]string{"title": "Reprise simulated server", "version": vllmVersion},
		"paths":   paths,
	})
}

func postRouteSchema(request any) map[string]any {
	properties := map[string]any{}
	addJSONFields(reflect.TypeOf(request), properties)
	schema := map[string]any{"schema": map[string]any{"type": "object", "properties": properties}}
	return map[string]any{"post": map[string]any{
		"requestBody": map[string]any{"required": true, "content": map[string]any{"application/json": schema}},
	}}
}

// addJSONFields adds the JSON fields of a struct, including embedded ones, to properties.
func addJSONFields(request reflect.Type, properties map[string]any) {
	for i := range request.NumField() {
		switch f := request.Field(i); {
		case f.Anonymous:
			addJSONFields(f.Type, properties)
		case f.IsExported():
			properties[f.Tag.Get("json")] = struct{}{}
		}
	}
}

type tokenizeRequest struct {
	conversation
	Model   string      `json:"model"`
	Prompt  *string     `json:"prompt"`
	Strings lenientBool `json:"return_token_strs"`
}

func (s *Server) tokenize(body []byte) (any, *apiError) {
	var req tokenizeRequest
	images, apiErr := s.parseWithImages(body, "messages", &req)
	if apiErr == nil {
		_, apiErr = s.findAdapter(req.Model, "")
	}
	if apiErr != nil {
		return nil, apiErr
	}

	var ids []uint32
	switch {
	case req.Prompt != nil:
		ids, apiErr = s.encodePrompt(&promptInput{text: req.Prompt}, req.Special)
	case isSet(req.Messages):
		ids, apiErr = s.chatPrompt(&req.conversation, images)
	default:
		apiErr = badRequest("prompt", "prompt or messages is required")
	}

	var pieces []string
	if req.Strings {
		for _, id := range ids {
			pieces = append(pieces, decodeTokens(s.options.Tokenizer, []uint32{id}))
		}
	}
	if ids == nil {
		ids = []uint32{} // not null
	}
	return map[string]any{
		"count":         len(ids),
		"max_model_len": s.options.ContextTokens,
		"tokens":        ids,
		"token_strs":    pieces,
	}, apiErr
}

type detokenizeRequest struct {
	Tokens tokenIDs `json:"tokens"`
}

func (s *Server) detokenize(body []byte) (any, *apiError) {
	var req detokenizeRequest
	if apiErr := parseBody(body, &req); apiErr != nil {
		return nil, apiErr
	}
	ids, apiErr := s.checkIDs(req.Tokens)
	return map[string]string{"prompt": decodeTokens(s.options.Tokenizer, ids)}, apiErr
}
