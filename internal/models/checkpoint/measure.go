package checkpoint

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/latency/arch"
	"github.com/reprise-sim/reprise/latency/precision"
)

// Measure gives a model the size of its weight files: the one that their index states, or else that of the files in
// its folder. config is the text of its config.json. The model is usable without a size, so a bad index is only a doubt.
func Measure(m *arch.Model, config []byte, files *hub.Files) {
	if m.Weights == arch.Uniform(precision.BF16) && isFloat32(config) { // engines load it in 16 bits
		return
	}
	index, err := files.Read(hub.IndexFile)
	stated := gjson.GetBytes(index, "metadata.total_size").Int()
	switch found := weightBytes(files.Dir); {
	case isPossible(m, stated) && !isUnquantized(m, stated):
		m.CheckpointBytes = stated
	case isPossible(m, found):
		m.CheckpointBytes = found
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		m.Assumed = cmp.Or(m.Assumed, "their size is unknown, as its "+hub.IndexFile+" could not be read")
	case !isPossible(m, stated):
		m.Assumed = cmp.Or(m.Assumed, "its "+hub.IndexFile+" has no possible metadata.total_size")
	}
}

func isFloat32(config []byte) bool {
	return cmp.Or(gjson.GetBytes(config, "dtype").Str, gjson.GetBytes(config, "torch_dtype").Str) == "float32"
}

func isPossible(m *arch.Model, size int64) bool {
	least, most := Sizes(m)
	return least <= size && size <= most
}

// isUnquantized reports whether a quantized model is given the size that it has in 16 bits, as by an index that
// was copied from the original.
func isUnquantized(m *arch.Model, size int64) bool {
	plain := arch.Uniform(precision.BF16)
	layers, rest := estimate(m, plain)
	return !Describes(m, plain) && math.Abs(float64(size)/(layers+rest)-1) <= tolerance
}

// weightFile matches the names that Transformers gives to weight files, and captures the number of shards. A folder
// may also hold adapters, or a second copy such as Mistral's consolidated.safetensors.
var weightFile = regexp.MustCompile(`^model(?:.*-of-(\d+))?\.safetensors$`)

// weightBytes returns the size of the weight files in a folder, or 0 unless it has exactly one whole set.
func weightBytes(dir string) (sum int64) {
	entries, _ := input.ReadDir(dir) // a download has no folder
	var found, shards int
	for _, e := range entries {
		name := weightFile.FindStringSubmatch(e.Name())
		if name == nil {
			continue
		}
		info, err := input.Stat(filepath.Join(dir, e.Name())) // the cache has links
		if err != nil {
			return 0
		}
		shards, _ = strconv.Atoi(cmp.Or(name[1], "1"))
		found++
		sum += info.Size()
	}
	if found != shards {
		return 0
	}
	return sum
}
