package serve

import (
	"cmp"
	"net/http"

	"github.com/reprise-sim/reprise/internal/simulate/cluster"
)

// addWorkerPages adds the pages from which routers learn a worker's ranks and its load.
func (s *Server) addWorkerPages() {
	routes := s.options.WorkerRoutes
	if routes.HasRequestLoad {
		s.mux.HandleFunc("GET /load", s.handleRequestLoad)
	}
	if routes.HasTokenLoad {
		s.mux.HandleFunc("GET /get_load", s.handleTokenLoad)
	}
	if routes.DPSize > 0 {
		s.mux.HandleFunc("GET /server_info", s.handleServerInfo)
	}
}

func (s *Server) handleRequestLoad(w http.ResponseWriter, _ *http.Request) {
	openRequests := 0
	if s.options.WorkerRoutes.CountsRequests {
		openRequests = s.backend.Open()
	}
	sendJSON(w, map[string]int{"server_load": openRequests})
}

// tokenLoad is an item of SGLang's /get_load.
type tokenLoad struct {
	Rank     int `json:"dp_rank"`
	Requests int `json:"num_reqs"`
	Waiting  int `json:"num_waiting_reqs"`
	Tokens   int `json:"num_tokens"` // in the KV cache, or yet to be computed
}

// handleTokenLoad has an item for each instance, as /metrics has an engine for each.
func (s *Server) handleTokenLoad(w http.ResponseWriter, _ *http.Request) {
	var loads []tokenLoad
	err := s.backend.Look(func(in *cluster.Instance, nowMs float64) {
		load := in.Load(nowMs)
		loads = append(loads, tokenLoad{
			Rank:     len(loads),
			Requests: load.Running + load.Waiting,
			Waiting:  load.Waiting,
			Tokens:   load.BlocksUsed*s.options.BlockSize + load.PrefillTokens,
		})
	})
	if err != nil {
		outOfService().write(w, openAIFormat{})
		return
	}
	sendJSON(w, loads)
}

// serverInfo holds what routers need of SGLang's /server_info. It has no tp_size, by which Reprise's own clients
// recognize SGLang's API, because this server has that of vLLM.
type serverInfo struct {
	ModelPath       string `json:"model_path"`
	ServedName      string `json:"served_model_name"`
	DPSize          int    `json:"dp_size"`
	AttentionDPSize int    `json:"attn_dp_size,omitempty"`
}

func (s *Server) handleServerInfo(w http.ResponseWriter, _ *http.Request) {
	o := &s.options
	sendJSON(w, serverInfo{
		ModelPath:       cmp.Or(o.Checkpoint, o.Model),
		ServedName:      o.Model,
		DPSize:          o.WorkerRoutes.DPSize,
		AttentionDPSize: o.WorkerRoutes.AttentionDPSize,
	})
}
