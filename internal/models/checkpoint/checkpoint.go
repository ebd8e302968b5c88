// Package checkpoint connects the catalogue's models with real checkpoints.
//
// It reads a model from the files of a repository, and names the checkpoint that a server can load for a model.
package checkpoint

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/stored"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/modelname"
	"github.com/reprise-sim/reprise/internal/models/precision"
)

// Read returns the model of a Hugging Face repository. family is as for [arch.ReadConfig].
func Read(id, family string, files *hub.Files) (*arch.Model, error) {
	text, err := files.Read("config.json")
	if err != nil {
		return nil, err
	}
	m, err := arch.ReadConfig(hub.Scheme+id, id, strings.ToLower(family), bytes.NewReader(text))
	if err != nil {
		return nil, err
	}

	if err := Quantize(m, id, files); err != nil {
		return nil, err
	}
	Measure(m, text, files)
	return m, nil
}

// ID returns the repository from which a model was read, or "".
func ID(m *arch.Model) string {
	if id, ok := strings.CutPrefix(m.Source, hub.Scheme); ok {
		return id
	}
	return ""
}

// MatchedName returns the result of [arch.Match] for name, if the model m was found through that match and not by its
// literal name. Otherwise, or if m is nil, it returns "".
func MatchedName(name string, m *arch.Model) (spelling string, exact bool) {
	if m == nil || m.Name == name {
		return "", false
	}

	spelling, exact = arch.Match(name)
	if spelling == "" || strings.EqualFold(spelling, filepath.Base(name)) {
		return "", false
	}
	if matched, err := arch.Find(spelling); err != nil || matched.Name != m.Name || matched.Source != m.Source {
		return "", false
	}
	return spelling, exact
}

// Title returns the display name of the model m, which was loaded by the given name or path.
func Title(name string, m *arch.Model) string {
	if alias, err := arch.Find(name); err == nil && alias.Name == m.Name { // several checkpoints share a catalogue entry
		return filepath.Base(name)
	}
	spelling, _ := MatchedName(name, m)
	return cmp.Or(spelling, m.Name)
}

// IsInferred reports whether a server's model was found by a loose match of its name, or read from its repository. A
// --model flag given in addition may then describe the server's checkpoint instead of replacing it.
func IsInferred(name string, m *arch.Model) bool {
	spelling, _ := MatchedName(name, m)
	return spelling != "" || ID(m) != ""
}

// LacksFormat reports whether the id of a model states a number format that its files do not.
func LacksFormat(m *arch.Model) bool {
	return m.Weights == arch.Uniform(precision.BF16) && modelname.Quantized(filepath.Base(ID(m)))
}

// QuantizationFiles are the files in which ModelOpt, AutoGPTQ and AutoAWQ state the number formats.
var QuantizationFiles = []string{"hf_quant_config.json", "quantize_config.json", "quant_config.json"}

// Quantize applies a separate quantization config to a model whose config.json has none. dir is used in errors.
func Quantize(m *arch.Model, dir string, files *hub.Files) error {
	if m.Weights != arch.Uniform(precision.BF16) {
		return nil
	}

	for _, name := range QuantizationFiles {
		text, err := files.Read(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}

		// The first file, ModelOpt's, needs no conversion.
		if name != QuantizationFiles[0] {
			text = convertIntegerConfig(text)
		}
		if text != nil {
			return m.Quantize(filepath.Join(dir, name), text)
		}
	}
	return nil
}

// convertIntegerConfig rewrites a file of AutoGPTQ or AutoAWQ for [arch.Model.Quantize]. It returns nil for
// another tool's file of the same name.
func convertIntegerConfig(text []byte) []byte {
	renamed := strings.NewReplacer(`"w_bit"`, `"bits"`, `"q_group_size"`, `"group_size"`).Replace(string(text))
	if json.Valid(text) && !strings.Contains(renamed, `"bits"`) {
		return nil
	}
	return fmt.Appendf(nil, "{\"quantization\": %s\n}", strings.Replace(renamed, "{", `{"quant_method": "gptq",`, 1))
}

// IsResultFolder reports whether a path leads to a result of Reprise without a config.json. People name the folder of a
// run after its model, so such a folder does not hide that name. Any other folder does, because it may hold weights in
// a form that is not covered.
func IsResultFolder(path string) bool {
	_, configErr := input.Stat(filepath.Join(path, "config.json"))
	return configErr != nil && stored.In(path).Kind != stored.None
}

// NamedBy returns the checkpoint that a value of latency.model_name names, or "" if it only describes a model.
// m is that model, or nil.
func NamedBy(name string, m *arch.Model) string {
	info, err := input.Stat(name)
	exists := err == nil && !IsResultFolder(name)
	switch {
	case exists && info.IsDir():
		return name
	case filepath.Base(name) == "config.json" && holdsWeights(filepath.Dir(name)):
		return filepath.Dir(name)
	case !exists && strings.Contains(name, "/"):
		return name
	case m != nil:
		return ID(m)
	}
	return ""
}

func holdsWeights(dir string) bool {
	// A failure counts as no weights, and the launch script then asks for the checkpoint.
	entries, _ := filepath.Glob(filepath.Join(dir, "*.*"))
	return slices.ContainsFunc(entries, func(name string) bool {
		return slices.Contains([]string{".safetensors", ".bin", ".pt", ".pth"}, filepath.Ext(name))
	})
}

// PublishedID returns the Hugging Face id of a checkpoint of the catalogue's model m with the given weight formats, or
// "" if none is known. name is the user's name for the model.
func PublishedID(name string, m *arch.Model, weights arch.Weights) string {
	spelling, exact := arch.Match(name)
	if !exact { // such as a fine-tuned copy
		return ""
	}

	for _, format := range []string{"", "-bf16", "-fp8", "-nvfp4", "-mxfp4", "-awq", "-gptq-int4"} {
		id := hub.IDFor(spelling + format)
		if id == "" {
			continue
		}
		if published, err := arch.Find(id); err == nil && published.SameShape(m) && published.Weights == weights {
			return id
		}
	}
	return ""
}
