package arch

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/precision"
)

// family is a supported architecture.
type family struct {
	// read parses the family-specific fields.
	read func(f *hfConfig, s *shape)
	// defaults holds values for omitted fields as JSON. They come from the family's configuration
	// class in Hugging Face transformers.
	defaults string
}

// families is keyed by model_type.
var families = map[string]family{
	"llama":            {read: dense},
	"mistral":          {read: dense},
	"qwen2":            {dense, `{"use_sliding_window":false}`},
	"qwen2_vl":         {dense, `{"use_sliding_window":false}`},
	"qwen2_5_vl":       {dense, `{"use_sliding_window":false}`},
	"qwen3":            {dense, `{"use_sliding_window":false}`},
	"qwen3_vl":         {read: dense},
	"mimo":             {dense, `{"use_sliding_window":false}`},
	"ministral":        {read: dense},
	"ministral3":       {read: dense},
	"seed_oss":         {read: dense},
	"smollm3":          {dense, `{"use_sliding_window":false,"tie_word_embeddings":true}`},
	"internlm2":        {read: dense},
	"olmo3":            {read: dense},
	"glm":              {read: dense},
	"glm4v":            {read: dense},
	"gemma":            {dense, `{"tie_word_embeddings":true}`},
	"phi3":             {read: dense},
	"glm4":             {read: dense},
	"granite":          {read: dense},
	"olmo2":            {read: dense},
	"cohere":           {dense, `{"tie_word_embeddings":true}`},
	"cohere2":          {dense, `{"tie_word_embeddings":true,"sliding_window":4096,"sliding_window_pattern":4}`},
	"gemma2":           {dense, `{"tie_word_embeddings":true,"sliding_window_pattern":2}`},
	"gemma3":           {dense, gemma3},
	"gemma4":           {gemma4, `{"tie_word_embeddings":true}`},
	"gemma4_unified":   {gemma4, `{"tie_word_embeddings":true}`},
	"granitemoe":       {read: localExperts},
	"olmoe":            {read: localExperts},
	"mixtral":          {read: localExperts},
	"minimax_m2":       {read: localExperts},
	"gpt_oss":          {read: localExperts},
	"qwen2_moe":        {qwenExperts, `{"use_sliding_window":false}`},
	"qwen3_moe":        {qwenExperts, `{"use_sliding_window":false}`},
	"qwen3_vl_moe":     {read: qwenExperts},
	"qwen3_next":       {read: qwenHybrid},
	"qwen3_5":          {read: qwenHybrid},
	"qwen3_5_moe":      {read: qwenHybrid},
	"llama4":           {read: llama4},
	"deepseek_v2":      {read: deepseek},
	"deepseek_v3":      {read: deepseek},
	"deepseek_v32":     {read: deepseek},
	"kimi_k2":          {read: deepseek},
	"kimi_k25":         {read: deepseek},
	"glm_moe_dsa":      {read: deepseek},
	"glm4_moe_lite":    {read: deepseek},
	"glm4_moe":         {read: denseThenExperts},
	"mellum":           {read: denseThenExperts},
	"hy_v3":            {read: denseThenExperts},
	"glm4v_moe":        {read: denseThenExperts},
	"mistral4":         {read: deepseek},
	"kimi_linear":      {read: kimiLinear},
	"nemotron_h":       {nemotronH, `{"num_hidden_layers":1,"head_dim":128,"mamba_ssm_cache_dtype":"float32"}`},
	"phi4mm":           {dense, `{"use_sliding_window":false}`},
	"glm_ocr":          {read: dense},
	"ernie4_5":         {dense, `{"tie_word_embeddings":true}`},
	"paddleocr_vl":     {read: dense},
	"muse_glimmer":     {dense, gatedAttention},
	"gpt2":             {ungated, `{"tie_word_embeddings":true}`},
	"opt":              {ungated, `{"tie_word_embeddings":true}`},
	"bloom":            {ungated, `{"tie_word_embeddings":true}`},
	"gpt_neox":         {read: ungated},
	"phi":              {read: ungated},
	"bailing_moe":      {read: denseThenExperts},
	"afmoe":            {read: trinity},
	"ernie4_5_moe":     {ernie, `{"tie_word_embeddings":true}`},
	"hunyuan_v1_moe":   {hunyuan, `{"n_shared_experts":1}`},
	"hunyuan_v1_dense": {read: hunyuanDense},
	"step3p5":          {read: step},
	"step3p7":          {read: step},
	"deepseek_ref":     {read: deepseekV4}, // SGLang's conversions
	"qwen4_exp":        {read: qwenSparse},
	"laguna":           {read: laguna},
	"inkling":          {read: inkling},
	"inkling_mm_model": {read: inkling},
	"mimo_v2":          {read: mimo},
	"mimo_v2_flash":    {read: mimo},
	"minimax_m3":       {read: minimaxM3},
	"minimax_m3_vl":    {read: minimaxM3},
	"deepseek_v4":      {read: deepseekV4},
	"dots3_note":       {read: dots3},
	"glm5_next":        {read: kimiLinear},
	"bailing_hybrid":   {read: ling},
	"lfm2":             {lfm2, `{"tie_word_embeddings":true,"block_auto_adjust_ff_dim":true}`},
	"lfm2_moe":         {lfm2, `{"tie_word_embeddings":true}`},
	"lfm3":             {lfm3, `{"tie_word_embeddings":true,"conv_L_cache":7}`},
	"beam":             {denseThenExperts, gatedAttention},
	"muse_spark":       {denseThenExperts, gatedAttention},
	"minicpm5_moe":     {denseThenExperts, gatedAttention},
	"flint":            {read: denseThenExperts},
	"cohere2_moe":      {cohereExperts, `{"tie_word_embeddings":true,"sliding_window_pattern":4}`},
	"k2_horizon":       {read: k2Horizon},
	"iquest_q1":        {read: iquest},
	"inkling2":         {read: inkling2},
	"inkling2_model":   {read: inkling2},
	"inkling2_loop":    {read: inkling2},
	"plamo2":           {plamo2, `{"tie_word_embeddings":true}`},
	"plamo3":           {plamo3, `{"tie_word_embeddings":true}`},
	"nemotron":         {read: ungated},
	"hy_v4":            {deepseek, gatedAttention},
	"hy_v4_vl":         {deepseek, gatedAttention},
	"hy_v4_flash":      {hy4Flash, gatedAttention},
	"mistral_large4":   {read: mistralLarge4},
	"step5":            {read: step5},
	"longcat_flash":    {longcat, `{"num_hidden_layers":1}`},
	"deepseek_v41":     {read: deepseekV41},
	"ernie5_5_moe":     {read: ernie55},
	"kimi_k31":         {read: kimiLinear},
	"gigachat3_5":      {read: gigachat},
	"gigachat4":        {read: gigachat},
	"interns2_mobius":  {read: mobius},
}

const gatedAttention = `{"attention_output_gate":true}`

const gemma3 = `{"vocab_size":262208,"num_attention_heads":8,"num_key_value_heads":4,"head_dim":256,
	"tie_word_embeddings":true,"sliding_window":4096,"sliding_window_pattern":6}`

// Families returns the model types that [ReadConfig] supports.
func Families() []string { return slices.Sorted(maps.Keys(families)) }

// family returns the model type that the config states.
func (f *hfConfig) family() string {
	kind := strings.TrimSuffix(f.text("model_type"), "_text")
	if strings.Contains(string(f.values["architectures"]), `"Longcat`) { // these configs lack a model_type
		return "longcat_flash"
	}
	if kind == "qwen4_moe" { // as in vLLM 0.36, transformers_utils/config.py
		return "qwen4_exp"
	}
	return kind
}

// chooseFamily adds the families whose names are nearest to an unknown one.
func chooseFamily(unknown *usererr.Error, kind string) *usererr.Error {
	nearest := usererr.And(nearestOf(Families(), kind))
	return unknown.Remedy("The known families include %s. To list all, run: reprise catalog add --help", nearest)
}

// unknownModelType refuses a config of an unknown type. It names the plainest family as which the config can be
// read, with the size that results.
func unknownModelType(file, kind string, text []byte) error {
	unknown := chooseFamily(usererr.Unknown("", "model_type", kind, nil).At(file), kind)
	if kind == "" {
		unknown = usererr.New("the file has no model_type, which a model's config.json has").At(file).
			Remedy("Give the file named config.json in the checkpoint's folder.")
	}

	command := "reprise catalog add CONFIG.json --family %s --name NAME"
	if id, ok := strings.CutPrefix(file, hub.Scheme); ok {
		command = "reprise catalog add " + id + " --family %s"
	}

	for _, family := range []string{"llama", "nemotron", "mixtral", "qwen3_moe", "glm4_moe", "deepseek_v3", "qwen3_next"} {
		if m, err := readConfig(file, "", family, text); err == nil {
			return unknown.Remedy("Read as %s, it has %.1f B parameters. If its model card agrees, run: %s",
				family, float64(m.Total())/1e9, fmt.Sprintf(command, family))
		}
	}
	if kind == "" {
		return unknown
	}
	return unknown.Remedy("If it is built like one of them, run: %s", fmt.Sprintf(command, "FAMILY"))
}

// shape reads the architecture fields of a known family. It returns nil for an invalid depth.
func (f *hfConfig) shape(name, kind string) *shape {
	known := families[kind]
	f.setDefaults(known.defaults)
	s := &shape{name: name, source: f.file, family: kind, matrices: 3}
	s.layers = f.number("num_hidden_layers")
	s.hidden = f.number("hidden_size")
	s.vocab = f.number("vocab_size")
	if s.layers < 0 || s.layers > maxLayers {
		f.fail("num_hidden_layers", fmt.Sprint(s.layers), fmt.Sprint("a number from 1 to ", maxLayers))
		return nil
	}
	s.heads = f.number("num_attention_heads")
	s.kvHeads = f.optional(s.heads, "num_key_value_heads")
	s.headDim = f.optional(0, "attention_head_dim", "hidden_size_per_head", "head_dim")
	if s.headDim == 0 && s.heads > 0 && !f.has("kv_lora_rank") {
		s.headDim = s.hidden / s.heads
		if s.hidden%s.heads != 0 {
			f.fail("hidden_size", fmt.Sprint(s.hidden), fmt.Sprintf("a multiple of the %d heads unless head_dim is given", s.heads))
		}
	}
	s.positions = f.positions(kind)
	s.vision = f.vision()
	s.others = s.vision.Params()
	s.tied = f.flag("tie_word_embeddings", false)
	s.gated = f.flag("attention_output_gate", false)
	known.read(f, s)
	f.windows(s)
	f.layerConfigs(s)
	s.weights = Uniform(precision.BF16)
	for _, field := range []string{"hidden_act", "hidden_activation"} {
		if act := f.text(field); act != "" && s.matrices == 3 && !slices.Contains(gates, act) {
			f.fail(field, act, "an activation with a gate ("+usererr.Or(gates)+")")
		}
	}
	return s
}

// gates lists the activations of gated MLPs, which have three matrices.
var gates = []string{"silu", "swish", "gelu_pytorch_tanh", "gelu_tanh", "gelu", "situ", "swigluoai"}

// dense reads a stack of identical dense layers.
func dense(f *hfConfig, s *shape) { s.mlp = f.number("intermediate_size") }

// ungated reads older models whose MLP has two matrices. OPT has no rotary embedding.
func ungated(f *hfConfig, s *shape) {
	s.matrices, s.mlp = 2, f.optional(4*s.hidden, "intermediate_size")
	if s.family == "opt" {
		s.positions = 0
	}
}
