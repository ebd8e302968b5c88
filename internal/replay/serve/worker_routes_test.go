package serve_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/replay/serve"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func startWorkerWith(t *testing.T, speed float64, routes servercmd.WorkerRoutes) *runningServer {
	options := serve.Options{Model: "m", OutputTokens: 6, BlockSize: 4, Blocks: 17, WorkerRoutes: routes}
	return startServer(t, speed, smallWith(t), options)
}

func (r *runningServer) answerTo(t *testing.T, method, path, body string) (status int, answer gjson.Result) {
	w := r.sendRequest(t.Context(), method, path, body, nil)
	return w.Code, gjson.Parse(w.Body.String())
}

func TestRenderGivesThePromptOfEachAPIAndRunsNothing(t *testing.T) {
	server := startWorkerWith(t, 0, servercmd.WorkerRoutes{Renders: true})
	const messages = `"messages":[{"role":"user","content":"hi"}]`
	_, tokenized := server.answerTo(t, http.MethodPost, "/tokenize", "{"+messages+"}")
	chatIDs := tokenized.Get("tokens").Raw
	_, openAPI := server.answerTo(t, http.MethodGet, "/openapi.json", "")

	for _, c := range []struct{ path, body, idsField, wantIDs string }{
		{"/v1/completions/render", `{"prompt":["hi","a"],"n":2}`, "#.token_ids", "[[104,105],[97]]"},
		{"/v1/chat/completions/render", `{"stream":true,` + messages + "}", "token_ids", chatIDs},
		{"/v1/messages/render", `{"max_tokens":2,` + messages + "}", "token_ids", chatIDs},
		{"/v1/responses/render", `{"input":"hi"}`, "token_ids", chatIDs},
	} {
		_, answer := server.answerTo(t, http.MethodPost, c.path, c.body)

		expect.Equal(t, c.path, answer.Get(c.idsField).Raw, c.wantIDs)
		expect.Equal(t, c.path+" is listed", openAPI.Get("paths").Map()[c.path].Exists(), true)
	}

	status, _ := server.answerTo(t, http.MethodPost, "/v1/completions/render", `{"prompt":"hi","model":"other"}`)
	expect.Equal(t, "status for another model", status, http.StatusNotFound)
	expect.Equal(t, "offered requests", server.stop(t).Accounting.Offered, 0)
}

func TestAServerHasOnlyTheRoutesOfItsEngine(t *testing.T) {
	for name, c := range map[string]struct {
		routes                            servercmd.WorkerRoutes
		render, load, getLoad, serverInfo int
	}{
		"no command":            {servercmd.WorkerRoutes{}, 404, 404, 404, 404},
		"vLLM without the flag": {servercmd.WorkerRoutes{ForbidsRender: true, HasRequestLoad: true}, 403, 200, 404, 404},
		"an old SGLang":         {servercmd.WorkerRoutes{HasTokenLoad: true, DPSize: 1}, 404, 404, 200, 200},
	} {
		server := startWorkerWith(t, 0, c.routes)

		status, _ := server.answerTo(t, http.MethodPost, "/v1/completions/render", `{"prompt":"hi"}`)
		expect.Equal(t, name+": /render", status, c.render)
		for page, want := range map[string]int{"/load": c.load, "/get_load": c.getLoad, "/server_info": c.serverInfo} {
			status, _ := server.answerTo(t, http.MethodGet, page, "")
			expect.Equal(t, name+": "+page, status, want)
		}

		_, openAPI := server.answerTo(t, http.MethodGet, "/openapi.json", "")
		expect.Equal(t, name+": /render is listed", openAPI.Get("paths./v1/completions/render").Exists(), false)
		server.stop(t)
	}
}

func TestThePagesOfAWorkerShowItsLoadAndItsRanks(t *testing.T) {
	for countsRequests, wantRequests := range map[bool]int64{false: 0, true: 1} {
		synctest.Test(t, func(t *testing.T) {
			server := startWorkerWith(t, 1, servercmd.WorkerRoutes{
				HasRequestLoad: true, CountsRequests: countsRequests, HasTokenLoad: true, DPSize: 1, AttentionDPSize: 2,
			})
			defer server.stop(t)

			// After the prefill of 10 ms, the prompt and the first output take two blocks of four tokens.
			go server.sendRequest(t.Context(), http.MethodPost, "/v1/completions", `{"prompt":[1,2,3,4,5],"max_tokens":9}`, nil)
			time.Sleep(11 * time.Millisecond)
			_, load := server.answerTo(t, http.MethodGet, "/load", "")
			_, tokenLoad := server.answerTo(t, http.MethodGet, "/get_load", "")
			_, info := server.answerTo(t, http.MethodGet, "/server_info", "")

			expect.Equal(t, "requests", load.Get("server_load").Int(), wantRequests)
			expect.Equal(t, "tokens", tokenLoad.Get("#.num_tokens").Raw, "[8]")
			expect.Equal(t, "ranks", info.Get("[served_model_name,dp_size,attn_dp_size]").Raw, `["m",1,2]`)
		})
	}
}
