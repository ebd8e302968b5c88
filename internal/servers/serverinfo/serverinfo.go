// Package serverinfo parses what vLLM and SGLang report about themselves. An [Info] reads each of
// the [Pages] and describes the server for a trace's header. The caller fetches the pages.
package serverinfo

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/servers/dialect"
	"github.com/reprise-sim/reprise/trace"
)

// Pages are the pages to read, the slowest last. vLLM has /server_info only with
// VLLM_SERVER_DEV_MODE=1; older SGLang calls it /get_server_info.
var Pages = []string{"/version", "/v1/models", "/metrics", "/get_server_info", "/server_info?config_format=json"}

// Info accumulates the contents of the pages.
type Info struct {
	server    trace.Server
	simulated bool // by reprise serve
}

// Read parses a page. It ignores invalid ones.
func (i *Info) Read(page string, text []byte) {
	if page == "/metrics" {
		i.metrics(text)
	}
	if !json.Valid(text) {
		return
	}
	s, doc := &i.server, gjson.ParseBytes(text)
	s.Version = cmp.Or(doc.Get("version").Str, s.Version)
	i.simulated = i.simulated || doc.Get("simulated_by").Exists()
	switch config := doc.Get("vllm_config"); {
	case page == "/v1/models":
		served := doc.Get("data.0")
		if owner := served.Get("owned_by").Str; owner == "vllm" || owner == "sglang" {
			s.Engine = owner
		}
		i.argument("model", served.Get("root"))
		i.argument("max_model_len", served.Get("max_model_len"))
	case config.Exists():
		s.Engine = "vllm"
		for _, section := range []string{"model_config", "model_config.multimodal_config", "cache_config", "scheduler_config", "parallel_config", "kernel_config", "compilation_config"} {
			i.arguments(config.Get(section))
		}
		i.arguments(config)
		i.argument("num_speculative_tokens", config.Get("speculative_config.num_speculative_tokens"))
		first, _, _ := strings.Cut(strings.TrimSpace(doc.Get("system_env.nvidia_gpu_models").Str), "\n")
		s.GPU = strings.TrimPrefix(first, "GPU 0: ")
	case doc.Get("tp_size").Exists():
		s.Engine = "sglang"
		i.arguments(doc)
	}
}

func (i *Info) arguments(object gjson.Result) {
	for name, v := range object.ForEach {
		i.argument(name.Str, v)
	}
}

func (i *Info) argument(name string, v gjson.Result) {
	text := dialect.Setting(name, v)
	if text == "" {
		return
	}
	if i.server.Args == nil {
		i.server.Args = map[string]json.RawMessage{}
	}
	i.server.Args[name] = json.RawMessage(text)
}

// metrics reads vLLM's cache configuration from the labels of vllm:cache_config_info, whose
// values are written as Python prints them, and counts its data-parallel engines.
func (i *Info) metrics(text []byte) {
	families := ParseMetrics(text)
	for _, m := range families["vllm:cache_config_info"].GetMetric() {
		i.server.Engine = "vllm"
		for _, label := range m.GetLabel() {
			value := []byte(cmp.Or(map[string]string{"True": "true", "False": "false", "None": "null"}[label.GetValue()], label.GetValue()))
			if !json.Valid(value) {
				value, _ = json.Marshal(label.GetValue()) // a string cannot fail
			}
			i.argument(label.GetName(), gjson.ParseBytes(value))
		}
	}
	i.server.Parallel.Data = len(families["vllm:num_requests_running"].GetMetric())
}

// number returns the first of the named arguments that is a positive number, or 0.
func (i *Info) number(names ...string) int {
	for _, name := range names {
		if n := gjson.ParseBytes(i.server.Args[name]).Int(); n > 0 && n <= math.MaxInt32 {
			return int(n)
		}
	}
	return 0
}

// Server returns the description so far, including a list of the missing fields.
func (i *Info) Server() *trace.Server {
	s := i.server
	s.BlockSize, s.NumBlocks = i.number("block_size", "page_size"), i.number("num_gpu_blocks")
	if s.BlockSize > 0 && s.NumBlocks == 0 {
		s.NumBlocks = i.number("max_total_num_tokens") / s.BlockSize
	}
	p := trace.Parallel{Tensor: i.number("tensor_parallel_size", "tp_size"), Pipeline: i.number("pipeline_parallel_size", "pp_size"),
		Data: cmp.Or(i.number("data_parallel_size", "dp_size"), s.Parallel.Data), Expert: i.number("ep_size")}
	if ranks := i.number("attn_dp_size"); ranks > 1 || i.number("enable_dp_attention") > 0 { // SGLang's tp_size then covers all ranks
		p.Data = max(p.Data, ranks)
		p.Tensor /= max(1, p.Data)
	}
	if i.number("enable_expert_parallel") > 0 {
		p.Expert = p.Tensor * max(1, p.Data)
	}
	if s.Engine == "vllm" && !i.simulated { // vLLM 0.32 adds up the blocks of its engines (v1/engine/core_client.py)
		s.NumBlocks /= max(1, p.Data)
	}
	s.Parallel, s.GPUs = p, p.Tensor*max(1, p.Pipeline)*max(1, p.Data)
	for name, known := range map[string]bool{"engine": s.Engine != "", "version": s.Version != "", "args": p.Tensor > 0, "block_size": s.BlockSize > 0,
		"num_blocks": s.NumBlocks > 0, "gpu": s.GPU != "", "gpus": s.GPUs > 0, "parallel": p.Tensor > 0} {
		if !known {
			s.Missing = append(s.Missing, name)
		}
	}
	slices.Sort(s.Missing)
	return &s
}

// Simulated reports whether the server is reprise serve.
func (i *Info) Simulated() bool { return i.simulated }
