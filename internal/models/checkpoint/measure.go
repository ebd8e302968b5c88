package checkpoint

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/precision"
)

// Measure sets m.CheckpointBytes to the size that the safetensors index states, or else to the size of the weight files
// on disk. It ignores implausible sizes and float32 checkpoints. config is the text of config.json. The model is usable
// without a size, so a bad index is only noted in m.Assumed. The same files say which drafter the checkpoint holds.
func Measure(m *arch.Model, config []byte, files *hub.Files) {
	if m.Weights == arch.Uniform(precision.BF16) && isFloat32(config) { // engines load it in 16 bits
		return
	}

	index, err := files.Read(hub.IndexFile)
	ReadDrafter(m, config, index)

	indexBytes := laxjson.Get(index, "metadata.total_size").Int()
	switch diskBytes := weightBytes(files.Dir); {
	case isPossibleSize(m, indexBytes) && !isUnquantizedSize(m, indexBytes):
		m.CheckpointBytes = indexBytes
	case isPossibleSize(m, diskBytes):
		m.CheckpointBytes = diskBytes
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		m.Assumed = cmp.Or(m.Assumed, "their size is unknown, as its "+hub.IndexFile+" could not be read")
	case !isPossibleSize(m, indexBytes):
		m.Assumed = cmp.Or(m.Assumed, "its "+hub.IndexFile+" has no possible metadata.total_size")
	}
}

func isFloat32(config []byte) bool {
	return cmp.Or(laxjson.Get(config, "dtype").Str, laxjson.Get(config, "torch_dtype").Str) == "float32"
}

func isPossibleSize(m *arch.Model, size int64) bool {
	minBytes, maxBytes := SizeRange(m)
	return minBytes <= size && size <= maxBytes
}

// isUnquantizedSize reports whether m is quantized although size is about what its 16-bit weights would take. That
// happens when the index was copied from the original checkpoint.
func isUnquantizedSize(m *arch.Model, size int64) bool {
	bf16 := arch.Uniform(precision.BF16)
	layers, rest := estimateBytes(m, bf16)
	return !SizeApplies(m, bf16) && math.Abs(float64(size)/(layers+rest)-1) <= sizeTolerance
}

// weightFile matches the names that Transformers gives to weight files, and captures the number of shards. A folder
// may also hold adapters, or a second copy such as Mistral's consolidated.safetensors.
var weightFile = lazyregexp.New(`^model(?:.*-of-(\d+))?\.safetensors$`)

// weightBytes returns the size of the weight files in a folder, or 0 unless it has exactly one complete set.
func weightBytes(dir string) (sum int64) {
	entries, _ := input.ReadDir(dir) // a download has no folder
	var numFiles, numShards int
	for _, e := range entries {
		match := weightFile.FindStringSubmatch(e.Name())
		if match == nil {
			continue
		}
		info, err := input.Stat(filepath.Join(dir, e.Name())) // the cache has links
		if err != nil {
			return 0
		}

		numShards, _ = strconv.Atoi(cmp.Or(match[1], "1"))
		numFiles++
		sum += info.Size()
	}

	if numFiles != numShards {
		return 0
	}
	return sum
}
