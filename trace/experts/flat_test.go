package experts_test

import (
	"encoding/base64"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/reprise-sim/reprise/trace/experts"
)

func encodeFlatIDs(ids []int32) string {
	data, _ := binary.Append(nil, binary.LittleEndian, ids)
	return base64.StdEncoding.EncodeToString(data)
}

func TestTheShapeOfFlatExpertsIsInferred(t *testing.T) {
	for name, m := range map[string]struct{ layers, dense, topK, experts int }{
		"Mixtral":          {32, 0, 2, 8},
		"Qwen3 30B":        {48, 0, 8, 128},
		"gpt-oss":          {36, 0, 4, 128},
		"DeepSeek V3":      {61, 3, 8, 256},
		"DeepSeek V2 Lite": {27, 1, 6, 64},
		"Llama 4 Scout":    {48, 0, 1, 16},
		"Qwen3 Next":       {48, 0, 10, 512},
		"tiny":             {4, 0, 4, 16},
	} {
		const rows = 12
		random := rand.New(rand.NewPCG(1, 2))
		var ids []int32
		for i := range rows * m.layers {
			for _, id := range random.Perm(m.experts)[:m.topK] {
				if i%m.layers < m.dense {
					id = 0
				}
				ids = append(ids, int32(id))
			}
		}
		ids[len(ids)-2], ids[len(ids)-1] = 3, 3 // one impossible choice does not mislead

		if got, err := experts.DecodeFlat(encodeFlatIDs(ids), rows, 0); err != nil || got.Layers != m.layers || got.TopK != m.topK {
			t.Errorf("%s: %d layers of %d, %v", name, got.Layers, got.TopK, err)
		}
	}
}

func FuzzDecodeFlat(f *testing.F) {
	f.Add(encodeFlatIDs([]int32{1, 2, -1, 4}), 2, 0)
	f.Add(encodeFlatIDs([]int32{1, 2, 3, 70000}), 1, 3)

	f.Fuzz(func(t *testing.T, text string, rows, topK int) {
		if got, err := experts.DecodeFlat(text, rows, topK); err == nil && got.Rows*got.Layers*got.TopK != len(got.IDs) {
			t.Errorf("%d ids for %d × %d × %d", len(got.IDs), got.Rows, got.Layers, got.TopK)
		}
	})
}
