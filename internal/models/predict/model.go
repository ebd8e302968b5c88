package predict

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/modelname"
)

// isFile reports whether a setting is a path: it has the extension, or such a file exists.
func isFile(name, extension string) bool {
	info, err := input.Stat(name)
	return (err == nil && !info.IsDir()) || strings.EqualFold(filepath.Ext(name), extension)
}

// Model loads a language model from a config.json, a folder that contains one, the built-in catalogue, the
// user's catalogue or the local Hugging Face cache. Failing these, it takes what [arch.Match] finds. It never
// uses the network.
func Model(name string) (*arch.Model, error) { return ModelAs(name, "") }

// ModelAs is like [Model], but reads a config.json as one of [arch.Families], unless family is empty.
func ModelAs(name, family string) (*arch.Model, error) {
	if info, err := input.Stat(name); err == nil && info.IsDir() && !checkpoint.IsResultFolder(name) {
		config := filepath.Join(name, "config.json")

		// For a kind of model that is not covered, such as GGUF,
		// the catalogue's error says more than a missing config.json.
		if _, err := input.Stat(config); err != nil && modelname.NotCovered(name) != "" {
			return arch.Find(name)
		}
		return readConfig(config, family)
	}

	isConfig := isFile(name, ".json") && !strings.EqualFold(filepath.Ext(name), ".gguf")
	if isConfig || family != "" {
		return readConfig(name, family)
	}
	return lookUpModel(name)
}

// lookUpModel finds a model by its name. The built-in catalogue's names and published ids mean the same on every
// machine, unless the user has added a repository with that id. For any other id, the Hugging Face cache takes
// precedence over the built-in catalogue.
func lookUpModel(name string) (*arch.Model, error) {
	if id, revision := hub.CutRevision(name); revision != "" {
		files := hub.Cached(name)
		if files == nil {
			return nil, usererr.New("the Hugging Face cache lacks the revision %s", name).
				Remedy("To download it, run: hf download %s config.json --revision %s", id, revision)
		}
		return checkpoint.Read(name, "", files)
	}

	builtIn, builtInErr := arch.Find(name)
	if builtInErr == nil && !hub.IsID(name) {
		return builtIn, nil
	}

	added, err := AddedModels(ModelsFile())
	if i := slices.IndexFunc(added, hasName(name)); i >= 0 {
		return added[i], nil
	}

	files := hub.Cached(name)
	if builtInErr == nil && (files == nil || hub.IsPublished(name)) {
		return builtIn, nil
	}
	if builtInErr != nil && (err != nil || modelname.NotCovered(name) != "") {
		return nil, cmp.Or(err, builtInErr)
	}

	if files != nil {
		m, err := checkpoint.Read(name, "", files)
		if err == nil && checkpoint.LacksFormat(m) && builtInErr == nil { // its name gives the format
			return builtIn, nil
		}
		if err == nil && checkpoint.LacksFormat(m) {
			return nil, usererr.New("the Hugging Face cache lacks the quantization config of %s", name).
				Remedy("To download it, run: reprise catalog add %s", name)
		}
		return m, err
	}

	// A name that is not a Hugging Face id may be a local copy of an added repository,
	// if exactly one has that base name.
	isCopy := func(m *arch.Model) bool {
		return !hub.IsID(name) &&
			checkpoint.ID(m) != "" &&
			strings.EqualFold(filepath.Base(m.Name), filepath.Base(name))
	}
	if i := slices.IndexFunc(added, isCopy); i >= 0 && !slices.ContainsFunc(added[i+1:], isCopy) {
		return added[i], nil
	}

	if spelling, _ := arch.Match(name); spelling != "" {
		return arch.Find(spelling)
	}
	return nil, builtInErr
}

func hasName(name string) func(*arch.Model) bool {
	return func(m *arch.Model) bool { return strings.EqualFold(m.Name, name) }
}

// readConfig reads a config.json and any quantization config beside it.
func readConfig(path, family string) (*arch.Model, error) {
	text, err := input.ReadFile(path)
	if err != nil {
		return nil, err
	}

	// The model is named after its file, or after the folder of a config.json. In the Hugging Face cache that folder
	// has the name of a commit, so the repository's name is taken.
	title := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	if absPath, err := filepath.Abs(path); err == nil && strings.EqualFold(title, "config") {
		folder := filepath.Dir(absPath)
		title = filepath.Base(cmp.Or(hub.SnapshotID(folder), folder))
	}

	m, err := arch.ReadConfig(path, title, strings.ToLower(family), bytes.NewReader(text))
	if info, _ := input.Stat(path); err == nil && info != nil && !info.Mode().IsRegular() { // a pipe has no useful name
		m.Name = m.Type
	}
	if err != nil {
		return nil, err
	}

	dir := filepath.Dir(path)
	files := hub.Folder(dir)
	err = checkpoint.Quantize(m, dir, files)

	// Measure the folder's weight files only for config.json, since they need not belong to a config of another name.
	if err == nil && filepath.Base(path) == "config.json" {
		checkpoint.Measure(m, text, files)
	} else {
		checkpoint.ReadDrafter(m, text, nil)
	}
	return m, err
}

// ModelsFile returns the path of the user's own catalogue: $REPRISE_MODELS, or else
// reprise/models.csv in the user's configuration folder. It is "" if there is neither.
func ModelsFile() string {
	dir, err := os.UserConfigDir()
	if path := os.Getenv("REPRISE_MODELS"); path != "" || err != nil {
		return path
	}
	return filepath.Join(dir, "reprise", "models.csv")
}

// AddedModels lists the models of a catalogue file, which need not exist.
func AddedModels(path string) ([]*arch.Model, error) {
	text, err := textfile.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(text) == 0) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return arch.ReadCatalogue(path, text)
}

// AddModel appends a model to a catalogue file. It rejects a name that is taken. The whole file is rewritten, and the
// old one kept as path.bak, in two cases: if it has another header, from an older version or a spreadsheet, and if a
// repeated download changes the size of a checkpoint.
func AddModel(path string, m *arch.Model) error {
	added, err := AddedModels(path)
	if err != nil {
		return err
	}

	// A script may repeat a download. That replaces the entry, but only if the checkpoint's size has changed.
	isSame := func(other *arch.Model) bool {
		return other.Name == m.Name && other.SameShape(m) && other.Weights == m.Weights
	}
	sameIndex := slices.IndexFunc(added, isSame)
	isRepeat := m.Name == checkpoint.ID(m) && sameIndex >= 0
	if isRepeat {
		if m.CheckpointBytes == 0 || m.CheckpointBytes == added[sameIndex].CheckpointBytes {
			return nil
		}
		added[sameIndex].CheckpointBytes = m.CheckpointBytes
		m = added[sameIndex]
		added = slices.Delete(added, sameIndex, sameIndex+1)
	}

	_, findErr := arch.Find(m.Name)
	isBuiltIn := findErr == nil && m.Name != checkpoint.ID(m)
	if isBuiltIn || slices.ContainsFunc(added, hasName(m.Name)) {
		return usererr.New("the catalogue already has a model named %s", m.Name).
			Remedy("Choose another name with --name.")
	}

	oldText, _ := textfile.ReadFile(path) // AddedModels has reported any error except a missing file
	text := bytes.NewBuffer(bytes.TrimSpace(oldText))
	header, rows := m.Rows()
	if columns := strings.Join(header, ","); isRepeat || !bytes.Contains(oldText, []byte(columns)) {
		if text.Len() > 0 {
			if err := atomicfile.WriteFile(path+".bak", oldText); err != nil {
				return err
			}
		}
		text = bytes.NewBufferString(columns)
		for _, earlier := range slices.Backward(added) {
			_, earlierRows := earlier.Rows()
			rows = append(earlierRows, rows...)
		}
	}

	text.WriteByte('\n')
	if err := errors.Join(csv.NewWriter(text).WriteAll(rows), os.MkdirAll(filepath.Dir(path), 0o777)); err != nil {
		return err
	}
	return atomicfile.WriteFile(path, text.Bytes())
}
