package serve

import (
	"fmt"
	"net/http"
)

// The routes /render give the prompt of a request without running it (entrypoints/scale_out of vLLM 0.32).

// renderedAPI is an API that has such a route below its own.
type renderedAPI struct {
	path    string
	request any // an empty body, for /openapi.json
	parse   requestParser
	isBatch bool // the answer is a list, with an item for each prompt
}

func (a renderedAPI) renderPath() string { return a.path + "/render" }

func (s *Server) renderedAPIs() []renderedAPI {
	return []renderedAPI{
		{path: "/v1/completions", request: completionRequest{}, parse: s.parseCompletions, isBatch: true},
		{path: "/v1/chat/completions", request: chatRequest{}, parse: s.parseChat},
		{path: "/v1/responses", request: responsesRequest{}, parse: s.parseResponses},
		{path: "/v1/messages", request: messagesRequest{}, parse: s.parseMessages},
	}
}

func (s *Server) addRenderRoutes() {
	for _, api := range s.renderedAPIs() {
		switch pattern := "POST " + api.renderPath(); {
		case s.options.WorkerRoutes.Renders:
			s.mux.HandleFunc(pattern, s.renderHandler(api))
		case s.options.WorkerRoutes.ForbidsRender:
			s.mux.HandleFunc(pattern, forbidRender)
		}
	}
}

func forbidRender(w http.ResponseWriter, _ *http.Request) {
	apiErr := &apiError{
		Message: "Scale-out endpoints are disabled. Add --enable-scale-out to the server command.",
		Type:    "PermissionDeniedError",
		Code:    http.StatusForbidden,
	}
	apiErr.write(w, openAIFormat{})
}

// renderedPrompt holds the members of vLLM's GenerateRequest that describe the prompt.
type renderedPrompt struct {
	RequestID string         `json:"request_id"`
	Model     string         `json:"model"`
	TokenIDs  []uint32       `json:"token_ids"`
	Features  *imageFeatures `json:"features"` // nil without images
}

// imageFeatures tells a router that the token ids alone do not identify the prompt.
type imageFeatures struct {
	HashesByModality map[string][]string `json:"mm_hashes"`
}

func (s *Server) renderHandler(api renderedAPI) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		calls, _, apiErr := s.readCalls(w, r, &call{}, api.parse)
		if apiErr != nil {
			apiErr.write(w, openAIFormat{})
			return
		}

		var prompts []renderedPrompt
		for _, c := range calls {
			if c.sampleIndex == 0 {
				prompts = append(prompts, c.rendered())
			}
		}

		if api.isBatch {
			sendJSON(w, prompts)
		} else {
			sendJSON(w, prompts[0])
		}
	}
}

func (c *call) rendered() renderedPrompt {
	prompt := renderedPrompt{RequestID: c.id, Model: c.Model, TokenIDs: c.prompt}

	var hashes []string
	for _, img := range c.images {
		hashes = append(hashes, fmt.Sprintf("%016x", img.digest))
	}
	if hashes != nil {
		prompt.Features = &imageFeatures{HashesByModality: map[string][]string{"image": hashes}}
	}
	return prompt
}
