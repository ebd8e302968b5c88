package servercmd

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// The keys of the context and of the model's inputs.
const (
	positionsKey = "latency.max_position_embeddings"
	autoFitKey   = "engine.vllm.auto_fit_max_model_len"
	textOnlyKey  = "latency.language_model_only"
)

// contextFlags names an engine's ways to change the context. length is the flag for the context length, overrides the
// flag for fields of config.json, and allowLongerVariable the variable that lifts the model's limit.
type contextFlags struct{ length, overrides, allowLongerVariable string }

var contextFlagsOf = map[string]contextFlags{
	"vllm":   {"max-model-len", "hf-overrides", "VLLM_ALLOW_LONG_MAX_MODEL_LEN"},
	"sglang": {"context-length", "json-model-override-args", "SGLANG_ALLOW_OVERWRITE_LONGER_CONTEXT_LEN"},
}

// translateLimits translates the flags that decide the context, and what the front end accepts or fills in.
func (t *translator) translateLimits(c *Command) {
	names := contextFlagsOf[c.syntax.name]
	if length := c.flagValues["max-model-len"]; length == "auto" || length == "-1" {
		t.setKey("max-model-len", autoFitKey, true)
	}

	// The model's context changes by an override of its config.json,
	// or by a longer length that the engine's variable allows.
	modelContext := 0
	if t.model != nil {
		modelContext = t.model.Positions
	}
	positions := t.takeContextOverrides(names.overrides, modelContext)
	allow := strings.ToLower(script.Join(c.env[names.allowLongerVariable]...).Text())
	if length := int(t.peekNumber(names.length, 0)); (allow == "1" || allow == "true") &&
		length > cmp.Or(positions, modelContext) {
		positions = length
	}
	if positions > 0 {
		t.setKey(names.overrides, positionsKey, positions)
	}

	if t.takeMediaLimits(c) && t.remaining["language-model-only"] == "" {
		t.setKey(mediaLimitsFlag, textOnlyKey, true)
	}
	if c.DefaultPriority() != nil {
		t.take(defaultPriorityFlag)
	}
	if t.take(dpEncoderFlag) == "true" {
		t.setKey(dpEncoderFlag, encoderModeKey, "data")
	}
}

const defaultPriorityFlag = "default-priority-value"

// DefaultPriority returns what SGLang's priority scheduling gives a request without a priority, or nil.
func (c *Command) DefaultPriority() *int32 {
	n, err := strconv.ParseInt(c.flagValues[defaultPriorityFlag], 10, 32)
	if err != nil {
		return nil
	}
	return new(int32(n))
}

// dpEncoderFlag is SGLang's flag for setting encoderModeKey to "data".
const (
	dpEncoderFlag  = "mm-enable-dp-encoder"
	encoderModeKey = "latency.mm_encoder_tp_mode"
)

// UnmodelledForImages names the flags that change only what images cost: pixel limits, and more processes
// that preprocess them.
func (c *Command) UnmodelledForImages() (names []string) {
	for _, name := range []string{
		"mm-processor-kwargs", "mm-process-config", "api-server-count", "tokenizer-worker-num",
	} {
		if c.normalizedArgs(name) != "" && c.flagValues[name] != "1" {
			names = append(names, "--"+name)
		}
	}
	return names
}

// mediaLimitsFlag is vLLM's flag for the images and videos of a prompt, and sglangMediaLimitsFlag is SGLang's.
const (
	mediaLimitsFlag       = "limit-mm-per-prompt"
	sglangMediaLimitsFlag = "limit-mm-data-per-request"
)

// mediaLimit returns how many items of a kind a prompt may have, or nil. The flag's value is JSON, single fields or,
// in old versions, a list such as image=4. A limit may be an object with a count. ok is false for any other value.
func (c *Command) mediaLimit(kind string) (limit *int32, ok bool) {
	flagValue := cmp.Or(c.flagValues[mediaLimitsFlag], c.flagValues[sglangMediaLimitsFlag], "{}")
	field := mediaLimitsFlag + "." + kind
	count := cmp.Or(c.flagValues[field+".count"], c.flagValues[field], laxjson.Get(flagValue, kind).String())
	for item := range strings.SplitSeq(flagValue, ",") {
		if n, found := strings.CutPrefix(strings.TrimSpace(item), kind+"="); found {
			count = n
		}
	}
	if options := laxjson.Parse(count); options.IsObject() {
		count = options.Get("count").String()
	}

	if count == "" {
		isObject := gjson.Valid(flagValue) && gjson.Parse(flagValue).IsObject()
		return nil, isObject || strings.Contains(flagValue, "=")
	}
	n, err := strconv.ParseUint(count, 10, 31)
	if err != nil {
		return nil, false
	}
	return new(int32(n)), true
}

// MaxImages returns the maximum number of images that the command allows in a prompt, or nil if it states no limit.
func (c *Command) MaxImages() *int32 {
	limit, _ := c.mediaLimit("image")
	return limit
}

// takeMediaLimits takes the media limits if they can be read, and reports whether they let vLLM omit its encoder.
func (t *translator) takeMediaLimits(c *Command) bool {
	if _, ok := c.mediaLimit("image"); ok {
		t.take(sglangMediaLimitsFlag)
		maps.DeleteFunc(t.remaining, func(name, _ string) bool { return strings.HasPrefix(name, mediaLimitsFlag) })
	}

	allowsNone := func(kind string) bool {
		limit, _ := c.mediaLimit(kind)
		return limit != nil && *limit == 0
	}
	onlyImages := t.model != nil &&
		slices.Contains([]string{"gemma3", "llama4", "pixtral", "step3"}, t.model.Vision.Family)
	return c.syntax.name == "vllm" && allowsNone("image") && (onlyImages || allowsNone("video"))
}

// ropeScalingFlag overrides rope_scaling of config.json in older versions of vLLM. Many model cards still use it.
const ropeScalingFlag = "rope-scaling"

// takeContextOverrides takes the overrides of config.json that affect the context. It returns the new context length in
// tokens, or 0 if they neither set nor scale the length.
func (t *translator) takeContextOverrides(flag string, modelContext int) int {
	values := map[string]string{} // values of the decoder's fields, without their path
	for _, name := range slices.Sorted(maps.Keys(t.remaining)) {
		if field, ok := strings.CutPrefix(name, ropeScalingFlag+"."); ok {
			values[field] = t.take(name)
		}
		if !strings.HasPrefix(name, flag+".") {
			continue
		}

		field := strings.TrimPrefix(strings.TrimPrefix(name, flag+"."), "text_config.")
		object, inner, _ := strings.Cut(field, ".")
		switch {
		case field == "max_position_embeddings", field == "rope_theta":
			values[field] = t.take(name)
		case (object == "rope_scaling" || object == "rope_parameters") && inner != "":
			values[inner] = t.take(name)
		}
	}

	// The translator serves here only to parse the numbers.
	overrides := translator{remaining: values}
	explicitContext := int(min(max(overrides.peekNumber("max_position_embeddings", 0), 0), math.MaxInt32))
	scaling := arch.RopeScaling{
		Type:     cmp.Or(values["rope_type"], values["type"]),
		Factor:   overrides.peekNumber("factor", 1),
		Original: overrides.peekNumber("original_max_position_embeddings", float64(modelContext)),
	}
	if explicitContext == 0 && scaling.Factor <= 1 {
		return 0
	}
	return scaling.Context(cmp.Or(explicitContext, modelContext))
}

// writeLimits is the inverse of [translator.translateLimits].
func (b *commandBuilder) writeLimits() {
	if b.syntax.name == "sglang" && b.take(encoderModeKey) == "data" {
		b.addFlag(dpEncoderFlag)
	}
	if b.take(autoFitKey) == "true" && b.peek("engine.max_model_len") == "" && b.syntax.name == "vllm" {
		b.addFlag("max-model-len", "auto")
	}
	if positions := b.take(positionsKey); positions != "" && positions != "0" {
		flag := contextFlagsOf[b.syntax.name].overrides
		b.addFlag(flag, fmt.Sprintf(`{"max_position_embeddings": %s}`, positions))
		b.addNote(
			"A context beyond the checkpoint's needs RoPE scaling: add the rope_parameters of its model card to --%s.",
			flag)
	}
}
