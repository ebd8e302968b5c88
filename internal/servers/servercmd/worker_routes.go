package servercmd

import "github.com/reprise-sim/reprise/internal/models/releases"

// WorkerRoutes says how a server answers what routers ask of a worker, besides /health, /v1/models, /metrics and
// /tokenize. Its zero value has none of these routes.
//
//	router               asks                      for
//	vllm-router 0.2.0    /render below each API    a prompt's tokens, under cache_aware (backend/preprocess.rs)
//	                     /load                     open requests, under power_of_two (core/worker.rs)
//	sglang-router 0.3.2  /server_info              the model's name, and the ranks of --dp-aware (discover_dp.rs)
//	                     /get_load                 tokens, under power_of_two (core/worker_manager.rs)
//	smg 1.13             /server_info              the same as sglang-router
//
// The answer of /model_info only labels a worker. smg asks SGLang for its load on /v1/loads, but takes a server with
// /version for vLLM, and then reads /metrics (detect_backend.rs and worker/monitor.rs of 1.9).
type WorkerRoutes struct {
	// Renders and ForbidsRender say that /render answers with the tokens, or with status 403.
	Renders, ForbidsRender bool
	// HasRequestLoad says that there is /load. It gives 0 unless CountsRequests is set too.
	HasRequestLoad, CountsRequests bool
	// HasTokenLoad says that there is /get_load.
	HasTokenLoad bool
	// DPSize and AttentionDPSize are dp_size and attn_dp_size of /server_info, or 0 if it lacks them.
	DPSize, AttentionDPSize int
}

// WorkerRoutes returns the routes of the command's server, if it runs that release of its engine.
func (c *Command) WorkerRoutes(engine releases.Engine) WorkerRoutes {
	switch {
	case c.isReported, c.IsDynamo(): // a report omits these flags, and Dynamo's workers have no such API
	case c.syntax == vllm:
		return c.vllmWorkerRoutes(engine)
	case c.syntax == sglang:
		return c.sglangWorkerRoutes(engine)
	}
	return WorkerRoutes{}
}

func (c *Command) vllmWorkerRoutes(engine releases.Engine) WorkerRoutes {
	hidden := HidesNone
	if c.LacksScaleOut() {
		hidden = HiddenWithoutScaleOut(engine)
	}

	return WorkerRoutes{
		Renders:        hidden == HidesNone,
		ForbidsRender:  hidden == HidesText,
		HasRequestLoad: true,
		CountsRequests: c.flagValues["enable-server-load-tracking"] == "true",
	}
}

// sglangWorkerRoutes follows entrypoints/http_server.py, which lost /get_load in 0.5.21. From 0.5.22, dp_size no longer
// counts the ranks of attention DP (arg_groups/parallel_hook.py).
func (c *Command) sglangWorkerRoutes(engine releases.Engine) WorkerRoutes {
	release := engine.Simulated()
	routes := WorkerRoutes{HasTokenLoad: release.IsBefore(0, 5, 21), DPSize: c.Ranks()}
	if release.IsBefore(0, 5, 22) {
		return routes
	}

	routes.AttentionDPSize = c.flagCount("attn-dp-size")
	if c.flagValues["enable-dp-attention"] == "true" {
		routes.AttentionDPSize = max(routes.AttentionDPSize, c.flagCount("dp-size"))
	}
	routes.DPSize /= routes.AttentionDPSize
	return routes
}
