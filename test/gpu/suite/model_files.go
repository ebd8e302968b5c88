//go:build linux

package suite

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/models/arch"
)

// jsonObject holds the members of a JSON object.
type jsonObject = map[string]any

// writeModelFiles writes all that vLLM needs to start a model with dummy weights.
func writeModelFiles(dir string, model *arch.Model) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	files := map[string]jsonObject{
		"config.json":           modelConfig(model),
		"tokenizer.json":        madeUpTokenizer(model.Vocab),
		"tokenizer_config.json": tokenizerConfig(model.Positions),
	}
	for name, content := range files {
		text, err := json.Marshal(content)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// modelConfig returns the config.json of a model of the Qwen families, with the keys of Hugging Face's transformers.
func modelConfig(model *arch.Model) jsonObject {
	fullIndex := slices.IndexFunc(model.Layers, func(layer arch.Layer) bool { return layer.Attention.Linear == nil })
	full := model.Layers[fullIndex]

	config := jsonObject{
		"architectures":           []string{"Qwen3ForCausalLM"},
		"model_type":              "qwen3",
		"dtype":                   "bfloat16",
		"hidden_act":              "silu",
		"hidden_size":             model.Hidden,
		"num_hidden_layers":       model.Depth(),
		"num_attention_heads":     full.Attention.Heads,
		"num_key_value_heads":     full.Attention.KVHeads,
		"head_dim":                full.Attention.HeadDim,
		"vocab_size":              model.Vocab,
		"eos_token_id":            model.Vocab - 1,
		"tie_word_embeddings":     model.TiedHead,
		"max_position_embeddings": model.Positions,
	}
	if !model.MoE() {
		config["intermediate_size"] = full.FFN.Width
		return config
	}

	maps.Copy(config, jsonObject{
		"architectures":         []string{"Qwen3MoeForCausalLM"},
		"model_type":            "qwen3_moe",
		"num_experts":           full.FFN.Experts,
		"num_experts_per_tok":   full.FFN.TopK,
		"moe_intermediate_size": full.FFN.ExpertWidth,
		"norm_topk_prob":        true,
	})

	for _, layer := range model.Layers {
		if linear := layer.Attention.Linear; linear != nil {
			maps.Copy(config, hybridKeys(linear, full.FFN, model.Depth()))
		}
	}
	return config
}

// hybridKeys returns the keys in which the text model of Qwen3.5 differs from a MoE model of Qwen3.
func hybridKeys(linear *arch.Linear, ffn arch.FFN, depth int) jsonObject {
	period := append(slices.Repeat([]string{"linear_attention"}, layerPeriod-1), "full_attention")

	return jsonObject{
		"architectures":                   []string{"Qwen3_5MoeForCausalLM"},
		"model_type":                      "qwen3_5_moe_text",
		"layer_types":                     slices.Repeat(period, depth/layerPeriod),
		"attn_output_gate":                true,
		"shared_expert_intermediate_size": ffn.SharedWidth,
		"linear_num_key_heads":            linear.KeyHeads,
		"linear_num_value_heads":          linear.ValueHeads,
		"linear_key_head_dim":             linear.KeyDim,
		"linear_value_head_dim":           linear.ValueDim,
		"linear_conv_kernel_dim":          linear.Conv,
		"mamba_ssm_dtype":                 "float32",
		"rope_parameters":                 jsonObject{"rope_type": "default", "rope_theta": 1e7, "partial_rotary_factor": 0.25},
	}
}
