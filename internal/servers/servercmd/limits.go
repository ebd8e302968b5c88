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

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/latency/arch"
)

// The keys of the context and of the model's inputs.
const (
	positionsKey = "latency.max_position_embeddings"
	autoFitKey   = "engine.vllm.auto_fit_max_model_len"
	textOnlyKey  = "latency.language_model_only"
)

// contextFlags names an engine's means to change the context: the flags for its length and for fields of
// the config.json, and the variable that lifts the model's limit.
type contextFlags struct{ length, overrides, allow string }

var contexts = map[string]contextFlags{
	"vllm":   {"max-model-len", "hf-overrides", "VLLM_ALLOW_LONG_MAX_MODEL_LEN"},
	"sglang": {"context-length", "json-model-override-args", "SGLANG_ALLOW_OVERWRITE_LONGER_CONTEXT_LEN"},
}

// limits translates the flags that decide the context, and what the front end accepts or fills in.
func (t *translation) limits(c *Command) {
	names := contexts[c.server.name]
	if length := c.values["max-model-len"]; length == "auto" || length == "-1" {
		t.set("max-model-len", autoFitKey, true)
	}
	own := 0
	if t.model != nil {
		own = t.model.Positions
	}
	positions := t.overriddenContext(names.overrides, own)
	allow := strings.ToLower(script.Join(c.variables[names.allow]...).Text())
	if length := int(t.peek(names.length, 0)); (allow == "1" || allow == "true") && length > cmp.Or(positions, own) {
		positions = length
	}
	if positions > 0 {
		t.set(names.overrides, positionsKey, positions)
	}
	if t.noMedia(c) && t.left["language-model-only"] == "" {
		t.set(mediaLimits, textOnlyKey, true)
	}
	if c.DefaultPriority() != nil {
		t.take(defaultPriority)
	}
	if t.take(dataEncoder) == "true" {
		t.set(dataEncoder, encoderModeKey, "data")
	}
}

const defaultPriority = "default-priority-value"

// DefaultPriority returns what SGLang's priority scheduling gives a request without a priority, or nil.
func (c *Command) DefaultPriority() *int32 {
	n, err := strconv.ParseInt(c.values[defaultPriority], 10, 32)
	if err != nil {
		return nil
	}
	return new(int32(n))
}

// dataEncoder is SGLang's flag for the value data of encoderModeKey.
const (
	dataEncoder    = "mm-enable-dp-encoder"
	encoderModeKey = "latency.mm_encoder_tp_mode"
)

// UnmodelledForImages names the flags that change only what images cost: pixel limits, and more processes
// that preprocess them.
func (c *Command) UnmodelledForImages() (names []string) {
	for _, name := range []string{"mm-processor-kwargs", "mm-process-config", "api-server-count", "tokenizer-worker-num"} {
		if c.squeezed(name) != "" && c.values[name] != "1" {
			names = append(names, "--"+name)
		}
	}
	return names
}

// mediaLimits is vLLM's flag for the images and videos of a prompt, and sglangMediaLimits is SGLang's.
const (
	mediaLimits       = "limit-mm-per-prompt"
	sglangMediaLimits = "limit-mm-data-per-request"
)

// mediaLimit returns how many items of a kind a prompt may have, or nil. The flag's value is JSON, single fields or,
// in old versions, a list such as image=4. A limit may be an object with a count. ok is false for any other value.
func (c *Command) mediaLimit(kind string) (limit *int32, ok bool) {
	all := cmp.Or(c.values[mediaLimits], c.values[sglangMediaLimits], "{}")
	field := mediaLimits + "." + kind
	count := cmp.Or(c.values[field+".count"], c.values[field], gjson.Get(all, kind).String())
	for item := range strings.SplitSeq(all, ",") {
		if n, found := strings.CutPrefix(strings.TrimSpace(item), kind+"="); found {
			count = n
		}
	}
	if options := gjson.Parse(count); options.IsObject() {
		count = options.Get("count").String()
	}
	if count == "" {
		isObject := gjson.Valid(all) && gjson.Parse(all).IsObject()
		return nil, isObject || strings.Contains(all, "=")
	}
	n, err := strconv.ParseUint(count, 10, 31)
	if err != nil {
		return nil, false
	}
	return new(int32(n)), true
}

// MaxImages returns the most images that the command allows in a prompt, or nil if it states no limit.
func (c *Command) MaxImages() *int32 {
	limit, _ := c.mediaLimit("image")
	return limit
}

// noMedia takes the limits if they can be read, and reports whether they let vLLM leave its encoder out.
func (t *translation) noMedia(c *Command) bool {
	if _, ok := c.mediaLimit("image"); ok {
		t.take(sglangMediaLimits)
		maps.DeleteFunc(t.left, func(name, _ string) bool { return strings.HasPrefix(name, mediaLimits) })
	}
	none := func(kind string) bool {
		limit, _ := c.mediaLimit(kind)
		return limit != nil && *limit == 0
	}
	onlyImages := t.model != nil && slices.Contains([]string{"gemma3", "llama4", "pixtral", "step3"}, t.model.Vision.Family)
	return c.server.name == "vllm" && none("image") && (onlyImages || none("video"))
}

// ropeScaling is the flag with which older versions of vLLM, and so many model cards, override that field.
const ropeScaling = "rope-scaling"

// overriddenContext takes the overrides of the context, and returns its tokens, or 0 if they stay. own is
// the model's context.
func (t *translation) overriddenContext(flag string, own int) int {
	values := map[string]string{} // values of the decoder's fields, without their place
	for _, name := range slices.Sorted(maps.Keys(t.left)) {
		if field, ok := strings.CutPrefix(name, ropeScaling+"."); ok {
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
	given := translation{left: values}
	stated := int(min(max(given.peek("max_position_embeddings", 0), 0), math.MaxInt32))
	scaling := arch.RopeScaling{
		Type: cmp.Or(values["rope_type"], values["type"]), Factor: given.peek("factor", 1), Original: given.peek("original_max_position_embeddings", float64(own)),
	}
	if stated == 0 && scaling.Factor <= 1 {
		return 0
	}
	return scaling.Context(cmp.Or(stated, own))
}

// limits is the inverse of [translation.limits].
func (c *commandBuilder) limits() {
	if c.server.name == "sglang" && c.take(encoderModeKey) == "data" {
		c.add(dataEncoder)
	}
	if c.take(autoFitKey) == "true" && c.peek("engine.max_model_len") == "" && c.server.name == "vllm" {
		c.add("max-model-len", "auto")
	}
	if positions := c.take(positionsKey); positions != "" && positions != "0" {
		flag := contexts[c.server.name].overrides
		c.add(flag, fmt.Sprintf(`{"max_position_embeddings": %s}`, positions))
		c.note("A context beyond the checkpoint's needs RoPE scaling: add the rope_parameters of its model card to --%s.", flag)
	}
}
