package arch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// ReadConfig parses a Hugging Face config.json of a supported family into a model called name. file
// is used in errors. An unknown field that could change the shape is an error.
func ReadConfig(file, name string, r io.Reader) (*Model, error) {
	return ReadConfigAs(file, name, "", r)
}

// ReadConfigAs is like [ReadConfig], but reads the file as one of [Families] whatever its model_type,
// unless family is empty.
func ReadConfigAs(file, name, family string, r io.Reader) (*Model, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxConfig+1))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if len(text) > maxConfig {
		return nil, usererr.New("%s has more than %d MiB, which is too large for a model's configuration", file, maxConfig>>20).
			Remedy("Give the config.json of the checkpoint.")
	}
	text, err = textfile.Decode(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return readConfig(file, name, family, text)
}

func readConfig(file, name, family string, text []byte) (*Model, error) {
	f, err := newFields(file, text)
	if err != nil {
		return nil, err
	}
	stated := f.family()
	kind := cmp.Or(family, stated)
	if _, known := families[kind]; !known && family != "" {
		return nil, chooseFamily(usererr.Unknown("", "family", family, nil), family)
	} else if strings.Contains(kind, "bert") {
		return nil, usererr.New("model_type is %q, but embedding and reranking models are not covered", kind).At(file).
			Remedy("Choose a model that generates text.")
	} else if !known {
		return nil, unknownModelType(file, kind, text)
	}
	s := f.shape(name, kind)
	if s == nil {
		return nil, errors.Join(f.errs...)
	}
	q := f.quantization()
	f.refuseUnknown()
	if err := errors.Join(f.errs...); err != nil {
		return nil, err
	}
	m, err := s.model()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if q != nil {
		q.apply(m)
	}
	return m, nil
}

// maxConfig is the size limit of a config.json in bytes.
const maxConfig = 16 << 20

// hfConfig holds the fields of a config.json and tracks which have been read.
type hfConfig struct {
	file    string
	values  map[string]json.RawMessage
	read    map[string]bool
	written map[string]string // original names of renamed fields
	errs    []error
}

// newFields parses a config. A multimodal model nests its decoder in text_config. The nested fields
// override the top-level fields, and unknown top-level fields are ignored.
func newFields(file string, text []byte) (*hfConfig, error) {
	f := &hfConfig{file: file, read: map[string]bool{}, written: map[string]string{}}
	if err := decodeJSON(text, &f.values); err != nil {
		return nil, invalid.InFile(file, err)
	}
	if i := slices.IndexFunc(decoderFields, f.has); i >= 0 {
		var own map[string]json.RawMessage
		if err := json.Unmarshal(f.values[decoderFields[i]], &own); err != nil {
			return nil, usererr.New("%s must be an object, but is %s", decoderFields[i], excerpt(f.values[decoderFields[i]])).At(file).Wrap(err)
		}
		for key := range f.values {
			f.read[key] = true
		}
		for key, v := range own {
			if f.has(key) && isNull(v) {
				continue
			}
			f.values[key], f.read[key] = v, false
		}
	}
	f.rename()
	return f, nil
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
	{"num_experts_per_tok", "num_experts_per_token", "experts_per_token", "top_k_experts", "moe_top_k", "moe_topk", "moe_k"},
	{"n_shared_experts", "num_shared_experts", "num_shared_expert", "moe_num_shared_experts"},
	{"first_k_dense_replace", "num_dense_layers", "dense_mlp_idx", "moe_layer_start_index", "moe_layer_num_skipped"},
}

// rename copies the first synonym present to the canonical name and ignores the rest.
func (f *hfConfig) rename() {
	for _, names := range synonyms {
		if i := slices.IndexFunc(names, f.has); i > 0 {
			f.values[names[0]] = f.values[names[i]]
			f.read[names[0]] = f.read[names[i]]
			f.written[names[0]] = names[i]
		}
		f.ignore(names[1:]...)
	}
}

// ignore accepts fields that are redundant or have a negligible cost.
func (f *hfConfig) ignore(names ...string) {
	for _, name := range names {
		f.read[name] = true
	}
}

// setDefaults fills in absent fields from a JSON object.
func (f *hfConfig) setDefaults(fallback string) {
	if fallback == "" {
		return
	}
	var values map[string]json.RawMessage
	if err := json.Unmarshal([]byte(fallback), &values); err != nil {
		panic(err)
	}
	for key, v := range values {
		if _, stated := f.values[key]; !stated {
			f.values[key] = v
		}
	}
}

// has reports whether a field is present and not null.
func (f *hfConfig) has(field string) bool {
	raw, ok := f.values[field]
	return ok && !isNull(raw)
}

func (f *hfConfig) isList(field string) bool { return f.has(field) && f.values[field][0] == '[' }

func isNull(raw json.RawMessage) bool { return string(raw) == "null" }

// notFinite matches Infinity and NaN, which Python writes although JSON forbids them.
var notFinite = regexp.MustCompile(`([:,\[]\s*)(?:-?Infinity|NaN)\b`)

// decodeJSON decodes one JSON value and rejects trailing data.
func decodeJSON(text []byte, v any) error {
	text = notFinite.ReplaceAll(textfile.JSON(text), []byte("${1}null"))
	d := json.NewDecoder(bytes.NewReader(text))
	if err := d.Decode(v); err != nil {
		if wrong := (*json.SyntaxError)(nil); errors.As(err, &wrong) {
			return invalid.OnLine(1+bytes.Count(text[:wrong.Offset], []byte("\n")), jsonfield.Explain(err))
		}
		if mistyped, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return usererr.New("%s cannot be a JSON %s", cmp.Or(mistyped.Field, "a model's configuration"), mistyped.Value).Wrap(err)
		}
		return usererr.New("the file holds no complete JSON object").Wrap(err)
	}
	if _, err := d.Token(); err != io.EOF {
		return usererr.New("the file has more text after its JSON object").Remedy("Remove that text.")
	}
	return nil
}

// fail records an invalid field, as "FIELD must be VALID, but is FOUND".
func (f *hfConfig) fail(field, found, valid string) {
	f.refuse(field, "must be %s, but is %s", valid, found)
}

// refuse records an error whose sentence begins with the field and continues with the format.
func (f *hfConfig) refuse(field, format string, args ...any) {
	f.errs = append(f.errs, f.fieldError(field, format, args...))
}

func (f *hfConfig) fieldError(field, format string, args ...any) *usererr.Error {
	return usererr.New("%s %s", cmp.Or(f.written[field], field), fmt.Sprintf(format, args...)).At(f.file)
}

// get decodes a field into v. It returns false if the field is absent, null or invalid.
func (f *hfConfig) get(field string, v any, want string) bool {
	f.read[field] = true
	if !f.has(field) {
		return false
	}
	raw := f.values[field]
	if err := json.Unmarshal(raw, v); err != nil {
		f.fail(field, excerpt(raw), want)
		return false
	}
	return true
}

// nested returns the fields of a nested object, or nil. The caller must collect its errors.
func (f *hfConfig) nested(field string) *hfConfig {
	inner := &hfConfig{file: f.file + ": " + field, read: map[string]bool{}}
	if !f.get(field, &inner.values, "an object") {
		return nil
	}
	return inner
}

// excerpt returns the start of a value on one line.
func excerpt(raw json.RawMessage) string {
	var line bytes.Buffer
	if err := json.Compact(&line, raw); err != nil || line.Len() <= 40 {
		return line.String()
	}
	return strings.ToValidUTF8(string(line.Bytes()[:40]), "") + "…"
}

// looseInt is an integer written as 8, 8.0, "8", or a per-layer list of equal values.
type looseInt int

func (w *looseInt) UnmarshalJSON(text []byte) error {
	list := make([]json.Number, 1)
	var into any = &list[0]
	if text[0] == '[' {
		into = &list
	}
	if json.Unmarshal(text, into) != nil || len(slices.Compact(list)) != 1 {
		return strconv.ErrSyntax
	}
	v, err := list[0].Float64()
	if err != nil || v != math.Trunc(v) || math.Abs(v) > 1<<53 {
		return strconv.ErrRange
	}
	*w = looseInt(v)
	return nil
}

// optional returns the first of the named integer fields that is present, or fallback.
func (f *hfConfig) optional(fallback int, names ...string) int {
	n, found := fallback, false
	for _, name := range names {
		var v looseInt
		if f.get(name, &v, "a whole number") && !found {
			n, found = int(v), true
		}
	}
	return n
}

// number is like optional, but one of the fields is required.
func (f *hfConfig) number(names ...string) int {
	if !slices.ContainsFunc(names, f.has) {
		f.fail(names[0], "missing", "a whole number")
	}
	return f.optional(0, names...)
}

// expect records an error if an integer field is present and differs from want.
func (f *hfConfig) expect(name string, want int, why string) {
	if n := f.optional(want, name); n != want {
		f.fail(name, fmt.Sprint(n), fmt.Sprintf("%d (%s)", want, why))
	}
}

// flag returns a boolean field, or fallback.
func (f *hfConfig) flag(name string, fallback bool) bool {
	v := fallback
	f.get(name, &v, "true or false")
	return v
}

// text returns a string field, trimmed and in lower case.
func (f *hfConfig) text(name string) string {
	var v string
	f.get(name, &v, "text")
	return strings.ToLower(strings.TrimSpace(v))
}

// refuseUnknown records an error for each unread field that could change the shape.
func (f *hfConfig) refuseUnknown() {
	var names []string
	for name, raw := range f.values {
		if !f.read[name] && !harmless(name, raw) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		unsupported := f.fieldError(name, "is set to %s, but is not a supported field", excerpt(f.values[name]))
		f.errs = append(f.errs, unsupported.Remedy("Remove it if it does not affect the architecture."))
	}
}
