package serverinfo

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

var servers = []struct{ page, text, want string }{
	{"/metrics", `vllm:cache_config_info{block_size="16",num_gpu_blocks="900",enable_prefix_caching="True"} 1` + "\n",
		"vllm  16 900  0 {0 0 0 0} [args gpu gpus parallel version]"},
	{"/server_info", `{"vllm_config":{"model_config":{"hf_token":"secret"},"cache_config":{"block_size":16,"num_gpu_blocks":900},
		"parallel_config":{"tensor_parallel_size":2,"data_parallel_size":2,"enable_expert_parallel":true}},"system_env":{"nvidia_gpu_models":"GPU 0: NVIDIA L4\nGPU 1: NVIDIA L4"}}`,
		"vllm  16 450 NVIDIA L4 4 {2 0 2 4} [version]"},
	{"/get_server_info", `{"version":"1.0.1","api_key":"secret","tp_size":8,"dp_size":4,"enable_dp_attention":true,"page_size":64,"max_total_num_tokens":6400}`,
		"sglang 1.0.1 64 100  8 {2 0 4 0} [gpu]"},
}

func TestServersAreDescribedWithoutTheirKeys(t *testing.T) {
	for _, c := range servers {
		var info Info
		info.Read(c.page, []byte(c.text))

		s := info.Server()
		got := fmt.Sprintln(s.Engine, s.Version, s.BlockSize, s.NumBlocks, s.GPU, s.GPUs, s.Parallel, s.Missing)
		args := fmt.Sprintf("%s", s.Args)
		if got != c.want+"\n" || strings.Contains(args, "secret") {
			t.Errorf("%s: %s%s", c.page, got, args)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, c := range servers {
		f.Add(c.page, c.text)
	}

	f.Fuzz(func(t *testing.T, page, text string) {
		var info Info
		info.Read(page, []byte(text))
		if _, err := json.Marshal(info.Server()); err != nil {
			t.Fatal(err)
		}
	})
}
