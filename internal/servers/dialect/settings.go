package dialect

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

// Settings are the arguments of servers that affect scheduling or cost. No others are kept: SGLang reports
// its API key among them.
var Settings = strings.Fields(`model model_path dtype quantization cache_dtype kv_cache_dtype max_model_len context_length
	block_size page_size num_gpu_blocks max_total_num_tokens gpu_memory_utilization mem_fraction_static
	enable_prefix_caching disable_radix_cache max_num_seqs max_running_requests max_num_batched_tokens
	enable_chunked_prefill chunked_prefill_size max_prefill_tokens long_prefill_token_threshold policy schedule_policy
	schedule_conservativeness async_scheduling disable_overlap_schedule enable_mixed_chunk
	tensor_parallel_size tp_size pipeline_parallel_size pp_size data_parallel_size dp_size attn_dp_size ep_size
	decode_context_parallel_size dcp_size
	enable_expert_parallel enable_dp_attention num_speculative_tokens speculative_algorithm`)

// SettingsRow names the row of a replay's server metrics whose labels are the [Settings] on a server's own page.
const SettingsRow = "reprise:server_config_info"

// SettingsLabels returns the [Settings] at the top of a page as Prometheus labels, or "".
func SettingsLabels(page gjson.Result) string {
	var labels []string
	for name, v := range page.ForEach {
		if v.Type != gjson.Null && v.Type != gjson.JSON && slices.Contains(Settings, name.Str) {
			labels = append(labels, name.Str+"="+strconv.Quote(v.String()))
		}
	}
	slices.Sort(labels)
	return strings.Join(labels, ",")
}
