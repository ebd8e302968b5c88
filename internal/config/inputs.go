package config

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics/rundir"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/predict"
	"github.com/reprise-sim/reprise/internal/models/regression"
	"github.com/reprise-sim/reprise/internal/trace/experts"
)

// inputDigests returns the digests of the files that a run reads, other than its trace.
func (c *Config) inputDigests() (inputs []rundir.Input) {
	for _, f := range c.filesToRead() {
		for _, path := range f.filesRead() {
			info, err := input.Stat(path)
			if err != nil || (!info.Mode().IsRegular() && !info.IsDir()) { // a pipe cannot be read again
				continue
			}
			digest, _ := input.Digest(path) // the reader of the file reports an error
			inputs = append(inputs, rundir.Input{Key: f.key, Name: filepath.Base(path), Digest: digest})
		}
	}

	for _, f := range c.latencyFiles() {
		if f.namesModel() && *f.path != "" && !f.isPathToRead() {
			inputs = append(inputs, c.userModelDigest(f)...)
		}
	}
	return inputs
}

func (s *pathSetting) namesModel() bool { return strings.HasSuffix(s.key, ".model_name") }

// filesRead returns the files that a setting leads to. They need not exist.
func (s *pathSetting) filesRead() []string {
	path := *s.path
	info, err := input.Stat(path)
	switch {
	case err != nil:
		return nil
	case keys.Within(s.key, "trace.path"): // the trace has its own digest
		return []string{experts.Find(path)}
	case s.namesModel():
		if info.IsDir() {
			path = filepath.Join(path, "config.json")
		}
		paths := []string{path}
		for _, name := range checkpoint.QuantizationFiles {
			paths = append(paths, filepath.Join(filepath.Dir(path), name))
		}
		return paths
	case strings.HasSuffix(s.key, "latency.path") && info.Mode().IsRegular():
		return append([]string{path}, namedByFit(path)...)
	}
	return []string{path}
}

// namedByFit returns the files to which the fitted latency model at path refers, or nil if path holds no such model.
func namedByFit(path string) (paths []string) {
	text, _ := textfile.ReadFile(path) // building the model reports a bad file
	card, err := regression.ReadCard(path, text)
	if err != nil || card.Settings == nil {
		return nil
	}

	fitted := Config{Latency: *card.Settings}
	fitted.Latency.Path = ""
	for _, f := range fitted.filesToRead() {
		paths = append(paths, f.filesRead()...)
	}
	return paths
}

// userModelDigest returns the digest of a model in the user's own catalogue or in the Hugging Face cache. It hashes
// only that model's rows, so the rest of the catalogue may change.
func (c *Config) userModelDigest(modelSetting pathSetting) []rundir.Input {
	model, err := c.loader.Model(*modelSetting.path)
	if err != nil {
		return nil
	}

	// A model of the built-in catalogue needs no digest.
	catalogueName, _ := arch.Match(*modelSetting.path)
	if builtIn, err := arch.Find(catalogueName); err == nil && builtIn.Name == model.Name && builtIn.Source == model.Source {
		return nil
	}

	name := model.Name + " in " + filepath.Base(predict.ModelsFile())
	if checkpoint.ID(model) != "" {
		name = model.Source
	}

	sum := sha256.New()
	header, rows := model.Rows()
	for _, row := range rows {
		for i, cell := range row {
			// Empty cells are skipped, because a later version may add columns. The checkpoint's size is skipped,
			// because it affects only the number of KV blocks, which a run stores.
			if cell != "" && header[i] != "checkpoint_bytes" {
				fmt.Fprintln(sum, header[i], cell)
			}
		}
	}
	return []rundir.Input{{
		Key:    modelSetting.key,
		Name:   name,
		Digest: hex.EncodeToString(sum.Sum(nil)[:16]),
	}}
}

// checkInputs refuses to repeat a run if a file that it read has changed, unless an argument names that file again.
func (c *Config) checkInputs() error {
	if c.storedRun.repeatedTrace(c.keyTracker) == nil {
		return nil
	}

	currentInputs := c.inputDigests()
	namedAnew := func(in rundir.Input) bool {
		return slices.ContainsFunc(c.keyTracker.Overrides(), func(key string) bool {
			return keys.Within(in.Key, key) || strings.HasSuffix(in.Key, "."+key)
		})
	}

	// A name that meant a built-in model in the stored run must not resolve to a downloaded model now.
	for _, current := range currentInputs {
		wasRead := slices.ContainsFunc(c.storedRun.inputs, func(stored rundir.Input) bool {
			return stored.Key == current.Key
		})
		if id, ok := strings.CutPrefix(current.Name, hub.Scheme); ok && !wasRead && !namedAnew(current) {
			return usererr.New(
				"the run used the built-in model for %s, but that name now stands for a downloaded config.json", id).
				Remedy("Add --model %s to repeat the run, or --model %s to use the config.json.", filepath.Base(id), id)
		}
	}

	for _, stored := range c.storedRun.inputs {
		named := namedAnew(stored)
		i := slices.IndexFunc(currentInputs, func(current rundir.Input) bool {
			return current.Key == stored.Key && current.Name == stored.Name
		})
		if id, ok := strings.CutPrefix(stored.Name, hub.Scheme); ok && i < 0 && !named {
			return usererr.Needs("the run", "the config.json of "+id).At(c.storedRun.file).
				Remedy("Download it: reprise catalog add %s", id)
		}

		if named || i < 0 || currentInputs[i].Digest == stored.Digest {
			continue
		}
		return usererr.New("the file is not what it was when %s was written", c.storedRun.file).At(stored.Name).
			Remedy("Give %s again to use it anyway.", flagOfInput(stored.Key)).
			Remedy("Or restore the file with the digest %s. This one has %s.", stored.Digest, currentInputs[i].Digest)
	}
	return nil
}

func flagOfInput(key string) string {
	if keys.Within(key, "trace.path") {
		return "--trace"
	}
	if flag := tunable.FlagFor(key); flag.Name != "" {
		return "--" + flag.Name
	}
	return "--set " + key
}
