package tokenize

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/ardanlabs/jinja"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/trace/tokenize/internal/template"
)

// ErrNoTemplate is returned if a model has no chat template.
var ErrNoTemplate = errors.New("the model has no chat template")

// openTemplate compiles source, or the chat template in dir if source is empty.
func (m *Model) openTemplate(dir, source string) error {
	var config struct {
		Template json.RawMessage `json:"chat_template"`
	}
	m.namedTokens = map[string]string{}
	path := filepath.Join(dir, "tokenizer_config.json")
	text, err := textfile.ReadFile(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return err
	default:
		if err := jsonfield.UnmarshalFile(path, text, &config); err != nil {
			return err
		}
		m.readNamedTokens(text)
	}

	// The caller's source takes precedence over chat_template.jinja, and that file over tokenizer_config.json.
	if source != "" {
		path = ""
	} else if file, err := textfile.ReadFile(filepath.Join(dir, "chat_template.jinja")); err == nil {
		path, source = filepath.Join(dir, "chat_template.jinja"), string(file)
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	} else if len(config.Template) > 0 && json.Unmarshal(config.Template, &source) != nil {
		return usererr.New("chat_template holds several templates, but only one can be used").At(path).
			Remedy("Put the one to use into chat_template.jinja in the same folder.")
	}
	if source == "" {
		return nil
	}

	if !utf8.ValidString(source) {
		return usererr.New("the chat template is not UTF-8 text").At(path).Remedy("Save the file as UTF-8.")
	}

	source = template.WithLineFeeds(source) // the digest must not depend on the line ends either
	m.template, err = template.Compile(source)
	if err != nil {
		return usererr.New("the chat template cannot be read as Jinja (%w)", err).At(path)
	}
	m.templateDigest = digest([]byte(source))
	m.features = templateFeatures{
		m.takesParts(),
		strings.Contains(source, `"developer"`) || strings.Contains(source, "'developer'"),
	}
	return nil
}

// takesParts reports whether the template iterates over content parts rather than printing the list.
func (m *Model) takesParts() bool {
	text, err := m.Render([]byte(`[{"role":"user","content":[{"type":"text","text":"part"}]}]`), nil, nil, true)
	return err == nil &&
		strings.Contains(text, "part") &&
		!strings.Contains(text, "'type'") &&
		!strings.Contains(text, `"type"`)
}

// readNamedTokens reads the special tokens that templates use by name. Each is a string or an
// object with a content field.
func (m *Model) readNamedTokens(config []byte) {
	var members map[string]json.RawMessage
	if json.Unmarshal(config, &members) != nil {
		return // unreachable: the caller has parsed config
	}

	for _, name := range []string{"bos_token", "eos_token", "pad_token", "unk_token"} {
		var token string
		var object struct {
			Content string `json:"content"`
		}
		if json.Unmarshal(members[name], &token) == nil {
			m.namedTokens[name] = token
		} else if json.Unmarshal(members[name], &object) == nil {
			m.namedTokens[name] = object.Content
		}
	}
}

// Chat renders and tokenizes a conversation as vLLM does (see [Normalize]). messages, tools and arguments
// (chat_template_kwargs) are the JSON of a chat request; tools and arguments may be nil. generate is the template's
// add_generation_prompt.
func (m *Model) Chat(messages, tools, arguments json.RawMessage, generate bool) ([]uint32, error) {
	messages, tools, err := m.features.normalize(messages, tools)
	if err != nil {
		return nil, err
	}
	text, err := m.Render(messages, tools, arguments, generate)
	if err != nil {
		return nil, err
	}
	return m.Encode(text, false)
}

// Render applies the chat template to messages without normalizing them.
func (m *Model) Render(messages, tools, arguments json.RawMessage, generate bool) (string, error) {
	return m.render(map[string]jinja.Value{}, messages, tools, arguments, generate)
}

// render adds a conversation to the values of the template and runs it.
func (m *Model) render(
	values map[string]jinja.Value, messages, tools, arguments json.RawMessage, generate bool,
) (string, error) {
	if m.template == nil {
		return "", ErrNoTemplate
	}

	values["add_generation_prompt"] = jinja.NewBool(generate)
	for name, token := range m.namedTokens {
		values[name] = jinja.NewString(token)
	}

	// Each member of chat_template_kwargs becomes a variable of the template.
	if len(arguments) > 0 {
		v, err := parseOrdered(arguments)
		if err != nil {
			return "", err
		}
		if v.IsDict() {
			d := v.AsDict()
			for _, key := range d.OrderedKeys() {
				values[key], _ = d.Get(key)
			}
		}
	}

	var err error
	values["messages"], err = parseOrdered(messages)
	if err != nil {
		return "", fmt.Errorf("messages: %w", err)
	}
	if len(tools) > 0 {
		values["tools"], err = parseOrdered(tools)
		if err != nil {
			return "", fmt.Errorf("tools: %w", err)
		}
	}
	return m.template.Render(values)
}

// parseOrdered parses JSON into a template value, preserving key order.
func parseOrdered(text json.RawMessage) (jinja.Value, error) {
	if !json.Valid(text) { // this also bounds the depth
		return jinja.None(), json.Unmarshal(text, new(any))
	}

	// A decoder reads a bytes.Buffer in place.
	return decodeOrdered(jsontext.NewDecoder(bytes.NewBuffer(text), json.DefaultOptionsV1()))
}

func decodeOrdered(d *jsontext.Decoder) (jinja.Value, error) {
	t, err := d.ReadToken()
	if err != nil {
		return jinja.None(), err
	}

	switch t.Kind() {
	case '[':
		return decodeList(d)
	case '{':
		return decodeDict(d)
	case '0':
		number := json.Number(t.String())
		if i, err := number.Int64(); err == nil {
			return jinja.NewInt(i), nil
		}
		f, err := number.Float64()
		return jinja.NewFloat(f), err
	case '"':
		return jinja.NewString(t.String()), nil
	case 't', 'f':
		return jinja.NewBool(t.Bool()), nil
	}
	return jinja.None(), nil
}

func decodeList(d *jsontext.Decoder) (jinja.Value, error) {
	var items []jinja.Value
	for d.PeekKind() != ']' {
		v, err := decodeOrdered(d)
		if err != nil {
			return v, err
		}
		items = append(items, v)
	}

	_, err := d.ReadToken()
	return jinja.NewList(items), err
}

func decodeDict(d *jsontext.Decoder) (jinja.Value, error) {
	dict := jinja.NewDict()
	inner := dict.AsDict()
	for d.PeekKind() != '}' {
		keyToken, err := d.ReadToken()
		if err != nil {
			return dict, err
		}
		key := keyToken.String() // the next read voids the token

		v, err := decodeOrdered(d)
		if err != nil {
			return dict, err
		}
		inner.Set(key, v)
	}

	_, err := d.ReadToken()
	return dict, err
}
