package arch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/setting"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// ReadConfig parses a Hugging Face config.json of a supported family into a model called name. file is used in errors.
// An unknown field that could change the shape is an error. A non-empty family, one of [Families], overrides the file's
// model_type.
func ReadConfig(file, name, family string, r io.Reader) (*Model, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxConfigBytes+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if len(text) > maxConfigBytes {
		return nil, usererr.New("%s has more than %d MiB, which is too large for a model's configuration",
			file, maxConfigBytes>>20).
			Remedy("Give the config.json of the checkpoint.")
	}

	text, err = textfile.Decode(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return readConfig(file, name, family, text)
}

func readConfig(file, name, family string, text []byte) (*Model, error) {
	cfg, err := parseHFConfig(file, text)
	if err != nil {
		return nil, err
	}

	declaredType := cfg.modelType()
	modelType := cmp.Or(family, declaredType)
	if _, known := families[modelType]; !known && family != "" {
		return nil, suggestFamilies(usererr.Unknown("", "family", family, nil), family)
	} else if strings.Contains(modelType, "bert") {
		return nil, usererr.New("model_type is %q, but embedding and reranking models are not covered", modelType).
			At(file).
			Remedy("Choose a model that generates text.")
	} else if !known {
		return nil, unknownModelTypeError(file, modelType, text)
	}

	s := cfg.readShape(name, modelType)
	if s == nil {
		return nil, errors.Join(cfg.errs...)
	}
	quant := cfg.readQuantConfig()
	cfg.checkUnknownFields()
	if err := errors.Join(cfg.errs...); err != nil {
		return nil, err
	}

	m, err := s.buildModel()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if quant != nil {
		quant.applyTo(m)
	}
	return m, nil
}

const maxConfigBytes = 16 << 20

// hfConfig holds the fields of a config.json and tracks which have been read.
type hfConfig struct {
	file          string
	values        map[string]json.RawMessage
	wasRead       map[string]bool
	originalNames map[string]string // the file's name for a field, by canonical name
	errs          []error
}

// parseHFConfig parses a config. A multimodal model nests its decoder in text_config. The nested fields
// override the top-level fields, and unknown top-level fields are ignored.
func parseHFConfig(file string, text []byte) (*hfConfig, error) {
	cfg := &hfConfig{file: file, wasRead: map[string]bool{}, originalNames: map[string]string{}}
	if err := decodeJSON(text, &cfg.values); err != nil {
		return nil, setting.InFile(file, err)
	}
	if i := slices.IndexFunc(decoderFields, cfg.has); i >= 0 {
		var decoderValues map[string]json.RawMessage
		if err := json.Unmarshal(cfg.values[decoderFields[i]], &decoderValues); err != nil {
			return nil, usererr.New("%s must be an object, but is %s",
				decoderFields[i], excerpt(cfg.values[decoderFields[i]])).
				At(file).Wrap(err)
		}

		// Marking the top-level fields as read exempts them from the check for unknown fields.
		for key := range cfg.values {
			cfg.wasRead[key] = true
		}
		for key, v := range decoderValues {
			if cfg.has(key) && isNull(v) {
				continue
			}
			cfg.values[key], cfg.wasRead[key] = v, false
		}
	}

	cfg.resolveSynonyms()
	return cfg, nil
}

// decoderFields are the keys under which multimodal models nest the decoder's config.
var decoderFields = []string{"text_config", "llm_config", "language_config"}

// synonyms lists the canonical name of each field, then its names in other families.
var synonyms = [][]string{
	{"num_hidden_layers", "n_layer"},
	{"hidden_size", "n_embd", "n_embed", "block_dim", "conv_dim", "word_embed_proj_dim"},
	{"num_attention_heads", "n_head", "num_heads"},
	{"num_key_value_heads", "num_attention_groups"},
	{"intermediate_size", "n_inner", "ffn_dim", "block_ff_dim", "ffn_hidden_size"},
	{"moe_intermediate_size", "expert_ffn_hidden_size"},
	{"dense_intermediate_size", "prefix_dense_intermediate_size"},
	{"moe_latent_size", "routed_expert_hidden_size", "moe_hidden_size"},
	{"attention_output_gate", "gated_mla", "mla_use_output_gate"},
	{"tie_word_embeddings", "tie_embedding"},
	{"n_routed_experts", "moe_num_experts", "num_experts", "num_local_experts"},
	{"num_experts_per_tok", "num_experts_per_token", "experts_per_token",
		"top_k_experts", "moe_top_k", "moe_topk", "moe_k"},
	{"n_shared_experts", "num_shared_experts", "num_shared_expert", "moe_num_shared_experts"},
	{"first_k_dense_replace", "num_dense_layers", "dense_mlp_idx", "moe_layer_start_index", "moe_layer_num_skipped"},
}

// resolveSynonyms copies the first synonym present to the canonical name and ignores the rest.
func (c *hfConfig) resolveSynonyms() {
	for _, names := range synonyms {
		if i := slices.IndexFunc(names, c.has); i > 0 {
			c.values[names[0]] = c.values[names[i]]
			c.wasRead[names[0]] = c.wasRead[names[i]]
			c.originalNames[names[0]] = names[i]
		}
		c.ignore(names[1:]...)
	}
}

// ignore accepts fields that are redundant or have a negligible cost.
func (c *hfConfig) ignore(names ...string) {
	for _, name := range names {
		c.wasRead[name] = true
	}
}

// setDefaults fills in absent fields from a JSON object.
func (c *hfConfig) setDefaults(defaultsJSON string) {
	if defaultsJSON == "" {
		return
	}

	var values map[string]json.RawMessage
	if err := json.Unmarshal([]byte(defaultsJSON), &values); err != nil {
		panic(err)
	}
	for key, v := range values {
		if _, present := c.values[key]; !present {
			c.values[key] = v
		}
	}
}

func (c *hfConfig) has(field string) bool {
	raw, ok := c.values[field]
	return ok && !isNull(raw)
}

func (c *hfConfig) isList(field string) bool {
	return c.has(field) && c.values[field][0] == '['
}

func isNull(raw json.RawMessage) bool { return string(raw) == "null" }

// decodeJSON decodes one JSON value and rejects trailing data.
func decodeJSON(text []byte, v any) error {
	text = laxjson.WithNulls(textfile.RepairJSON(text))
	d := json.NewDecoder(bytes.NewReader(text))
	if err := d.Decode(v); err != nil {
		if syntaxErr, ok := errors.AsType[*json.SyntaxError](err); ok {
			return setting.OnLine(1+bytes.Count(text[:syntaxErr.Offset], []byte("\n")), jsonfield.Explain(err))
		}
		if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return usererr.New("%s cannot be a JSON %s",
				cmp.Or(typeErr.Field, "a model's configuration"), typeErr.Value).Wrap(err)
		}
		return usererr.New("the file holds no complete JSON object").Wrap(err)
	}

	if _, err := d.Token(); err != io.EOF {
		return usererr.New("the file has more text after its JSON object").Remedy("Remove that text.")
	}
	return nil
}

func (c *hfConfig) addInvalid(field, got, want string) {
	c.addError(field, "must be %s, but is %s", want, got)
}

// addError records an error of the form "FIELD MESSAGE", with the field named as in the file.
func (c *hfConfig) addError(field, format string, args ...any) {
	c.errs = append(c.errs, c.fieldError(field, format, args...))
}

func (c *hfConfig) fieldError(field, format string, args ...any) *usererr.Error {
	return usererr.New("%s %s", cmp.Or(c.originalNames[field], field), fmt.Sprintf(format, args...)).At(c.file)
}

// decode decodes a field into v and marks it as read. It returns false if the field is absent, null or invalid. For an
// invalid field, it records an error that describes the valid values as want.
func (c *hfConfig) decode(field string, v any, want string) bool {
	c.wasRead[field] = true
	if !c.has(field) {
		return false
	}

	raw := c.values[field]
	if err := json.Unmarshal(raw, v); err != nil {
		c.addInvalid(field, excerpt(raw), want)
		return false
	}
	return true
}

// nestedConfig returns the fields of a nested object, or nil. The caller must collect its errors.
func (c *hfConfig) nestedConfig(field string) *hfConfig {
	inner := &hfConfig{file: c.file + ": " + field, wasRead: map[string]bool{}}
	if !c.decode(field, &inner.values, "an object") {
		return nil
	}
	return inner
}

func excerpt(raw json.RawMessage) string {
	const maxRunes = 40
	var line bytes.Buffer
	_ = json.Compact(&line, raw) // invalid JSON leaves the line empty
	return human.Truncate(line.String(), maxRunes)
}

// looseInt is an integer written as 8, 8.0, "8", or a per-layer list of equal values.
type looseInt int

func (n *looseInt) UnmarshalJSON(text []byte) error {
	list := make([]json.Number, 1)
	var dst any = &list[0]
	if text[0] == '[' {
		dst = &list
	}
	if json.Unmarshal(text, dst) != nil || len(slices.Compact(list)) != 1 {
		return strconv.ErrSyntax
	}

	v, err := list[0].Float64()
	if err != nil || v != math.Trunc(v) || math.Abs(v) > 1<<53 {
		return strconv.ErrRange
	}
	*n = looseInt(v)
	return nil
}

// intOr returns the first of the named integer fields that is present, or fallback.
func (c *hfConfig) intOr(fallback int, names ...string) int {
	n, found := fallback, false

	// Decode every name, even after a match, so that none is reported as an unknown field.
	for _, name := range names {
		var v looseInt
		if c.decode(name, &v, "a whole number") && !found {
			n, found = int(v), true
		}
	}
	return n
}

// requiredInt is like intOr, but one of the fields is required.
func (c *hfConfig) requiredInt(names ...string) int {
	if !slices.ContainsFunc(names, c.has) {
		c.addInvalid(names[0], "missing", "a whole number")
	}
	return c.intOr(0, names...)
}

// expectInt records an error if an integer field is present and differs from want.
func (c *hfConfig) expectInt(name string, want int, why string) {
	if n := c.intOr(want, name); n != want {
		c.addInvalid(name, fmt.Sprint(n), fmt.Sprintf("%d (%s)", want, why))
	}
}

func (c *hfConfig) boolOr(name string, fallback bool) bool {
	v := fallback
	c.decode(name, &v, "true or false")
	return v
}

// lowerString returns a string field, trimmed and in lower case.
func (c *hfConfig) lowerString(name string) string {
	var v string
	c.decode(name, &v, "text")
	return strings.ToLower(strings.TrimSpace(v))
}

// checkUnknownFields records an error for each unread field that could change the shape.
func (c *hfConfig) checkUnknownFields() {
	var names []string
	for name, raw := range c.values {
		if !c.wasRead[name] && !isIgnorableField(name, raw) {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	for _, name := range names {
		unsupported := c.fieldError(name, "is set to %s, but is not a supported field", excerpt(c.values[name]))
		c.errs = append(c.errs, unsupported.Remedy("Remove it if it does not affect the architecture."))
	}
}
