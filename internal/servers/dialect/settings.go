package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
)

// Settings are the arguments of servers that affect scheduling or cost. No other argument is kept, because SGLang also
// reports its API key.
var Settings = strings.Fields(`model model_path dtype quantization cache_dtype kv_cache_dtype max_model_len context_length
	hf_overrides rope_scaling json_model_override_args language_model_only limit_mm_per_prompt limit_per_prompt limit_mm_data_per_request
	mm_encoder_tp_mode mm_enable_dp_encoder mm_feature_transport engram_config ple_offload_embedding ple_offload_backend
	cudagraph_mode max_prefill_cudagraph_capture_tokens max_decode_cudagraph_capture_requests
	enforce_eager max_cudagraph_capture_size disable_cuda_graph disable_decode_cuda_graph disable_prefill_cuda_graph
	disable_piecewise_cuda_graph cuda_graph_backend_prefill cuda_graph_max_bs cuda_graph_max_bs_prefill cuda_graph_max_bs_decode
	moe_backend moe_runner_backend flashinfer_mxfp4_moe_precision attention_backend
	block_size page_size num_gpu_blocks num_gpu_blocks_override max_total_num_tokens max_total_tokens kv_cache_size_tokens
	gpu_memory_utilization mem_fraction_static kv_cache_memory_bytes swa_full_tokens_ratio disable_hybrid_swa_memory
	mamba_full_memory_ratio max_mamba_cache_size mamba_radix_cache_strategy mamba_track_interval mamba_ssm_cache_dtype mamba_ssm_dtype
	enable_prefix_caching prefix_cache_retention_interval disable_radix_cache radix_eviction_policy
	radix_eviction_policy_config disaggregation_decode_enable_radix_cache
	kv_offloading_size kv_offloading_backend kv_transfer_config enable_hierarchical_cache hicache_ratio hicache_size
	hicache_write_policy hicache_storage_backend hicache_storage_prefetch_policy
	max_num_seqs max_num_active_seqs max_running_requests max_running_requests_cap max_queued_requests max_num_batched_tokens
	max_num_scheduled_tokens enable_chunked_prefill chunked_prefill_size max_prefill_tokens prefill_max_requests enable_mixed_chunk
	long_prefill_token_threshold long_prefill_token_threshold_adaptive prefill_schedule_interval prefill_decode_interval
	prefill_decode_interval_min_bs pp_microbatch_min_tokens policy scheduling_policy schedule_policy shortest_prefill_aging_factor
	schedule_conservativeness retraction_policy watermark scheduler_reserve_full_isl cache_aware_admission_window
	cache_aware_admission_threshold min_free_slots_delay allow_auto_truncate num_reserved_decode_tokens
	async_scheduling async_scheduling_depth disable_overlap_schedule enable_priority_scheduling default_priority_value
	schedule_low_priority_values_first disable_priority_preemption priority_scheduling_preemption_threshold
	tensor_parallel_size tp_size pipeline_parallel_size pp_size data_parallel_size dp_size attn_dp_size enable_dp_attention
	decode_context_parallel_size dcp_size enable_expert_parallel ep_size all2all_backend moe_a2a_backend deepep_mode
	enable_dbo enable_two_batch_overlap expert_placement_strategy ep_num_redundant_experts
	speculative_config spec_method spec_model spec_tokens num_speculative_tokens speculative_algorithm speculative_num_steps
	speculative_num_draft_tokens speculative_eagle_topk speculative_dflash_block_size speculative_dspark_block_size
	speculative_draft_model_path
	enable_lora max_loras max_loras_per_batch max_device_loras max_lora_rank max_cpu_loras max_loaded_loras max_host_loras
	lora_paths lora_target_modules enable_lora_overlap_loading lora_drain_wait_threshold lora_eviction_policy
	device_lora_eviction_policy`)

// allowedMembers lists the members to keep, at any depth, in a setting whose value is an object.
var allowedMembers = strings.Fields(`method model num_speculative_tokens rejection_sample_method synthetic_acceptance_length synthetic_acceptance_rates
	text_config max_position_embeddings rope_theta rope_scaling rope_parameters rope_type type factor original_max_position_embeddings
	image video count kv_connector kv_role kv_connector_extra_config connectors cpu_bytes_to_use cpu_bytes_to_use_per_rank lazy_offload
	enable_lookup spec_name secondary_tiers lora_name lora_path pinned protected_threshold threshold next_prompt_estimate
	cpu_offload disk_offload embedding_across_dp placement`)

// secretURL matches a URL with a user or a query.
var secretURL = lazyregexp.New(`://.*[@?]`)

// Setting returns what may be kept of an argument that a server reports, as JSON, or "".
func Setting(name string, v gjson.Result) string {
	const maxDepth = 8 // more than any modelled member needs
	if !slices.Contains(Settings, name) {
		return ""
	}
	return sanitizeSetting(v, maxDepth)
}

// sanitizeSetting returns v as JSON, or "" if nothing is left of it. It drops nulls, malformed values, members that are
// not in allowedMembers, and URLs that may hold secrets.
func sanitizeSetting(v gjson.Result, depthLeft int) string {
	if strings.HasPrefix(strings.TrimSpace(v.Str), "{") { // SGLang reports some objects as text
		v = laxjson.Parse(v.Str)
	}

	isMalformed := v.Type != gjson.JSON && !gjson.Valid(laxjson.Original(v.Raw))
	if v.Type == gjson.Null || secretURL.MatchString(v.Str) || depthLeft == 0 || isMalformed {
		return ""
	}
	if v.Type != gjson.JSON {
		return v.Raw
	}

	var parts []string
	for name, member := range v.ForEach {
		if text := sanitizeSetting(member, depthLeft-1); text != "" && v.IsArray() {
			parts = append(parts, text)
		} else if text != "" && slices.Contains(allowedMembers, name.Str) {
			parts = append(parts, strconv.Quote(name.Str)+":"+text)
		}
	}

	switch {
	case parts == nil:
		return ""
	case v.IsArray():
		return "[" + strings.Join(parts, ",") + "]"
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// SettingsRow names the row of a replay's server metrics whose labels are the [Settings] on a server's own page.
const SettingsRow = "reprise:server_config_info"

// SettingsLabels returns the [Settings] at the top level of a page as Prometheus labels, or "".
func SettingsLabels(page gjson.Result) string {
	var labels []string
	for name, v := range page.ForEach {
		if text := Setting(name.Str, v); text != "" {
			labels = append(labels, name.Str+"="+strconv.Quote(gjson.Parse(text).String()))
		}
	}
	slices.Sort(labels)
	return strings.Join(labels, ",")
}
