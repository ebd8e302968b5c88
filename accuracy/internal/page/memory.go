package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/files/table"
	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	memory "github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/fit"
)

const (
	gib           = 1 << 30
	smallCacheGiB = 10
)

// radeon describes a card that the catalogue lacks. Only its memory matters, which is from its logs.
const (
	radeonFile = "r9700.csv"
	radeon     = `name,generation,bf16_tflops,fp8_tflops,hbm_gbps,memory_gib,memory_bytes,link_gbps,pcie_gbps,domain
r9700,cdna3,191,383,640,32,34.21e9,64,64,8
`
)

// memoryScore compares the memory plan with what real servers logged at their start.
type memoryScore struct {
	// The sizes of the errors, in per cent except for cacheGiB.
	weights, cacheGiB, cache, smallCache, tokens []float64

	publishers                 map[string]bool
	servers, failed, unknown   int
	falseStarts, falseRefusals int
}

// plannedStart is the prediction for a server. Sizes are GiB on one GPU.
type plannedStart struct {
	starts                 bool
	weights, cache, tokens float64
}

// scoreMemory plans the servers of a folder's startups.csv. With sizes, it is told those of their checkpoints.
func scoreMemory(folder string, sizes bool) (*memoryScore, error) {
	path := filepath.Join(folder, "startups.csv")
	t, err := readTable(path)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "reprise")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, radeonFile), []byte(radeon), 0o666); err != nil {
		return nil, err
	}
	s := &memoryScore{publishers: map[string]bool{}}
	for r := range t.Rows() {
		planned, err := planStart(r, dir, sizes)
		if errors.As(err, new(*invalid.Name)) { // the catalogue lacks its model
			s.unknown++
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, r.Line(), err)
		}
		s.add(r, planned)
	}
	return s, t.Err()
}

// planStart predicts a row from what a user would give. dir holds the radeonFile.
func planStart(r *table.Row, dir string, sizes bool) (plannedStart, error) {
	sources, err := sourcesOf(strings.Replace(r.Text("args"), radeonFile, strconv.Quote(filepath.Join(dir, radeonFile)), 1))
	if err != nil {
		return plannedStart{}, fmt.Errorf("args: %w", err)
	}
	sources.Traceless = true
	if sizes {
		sources.Set = append(sources.Set, fmt.Sprintf("latency.checkpoint_bytes=%.0f", r.Optional("checkpoint_gib")*gib))
	}
	c, err := config.Load(sources)
	if short, ok := errors.AsType[*memory.Shortage](err); ok {
		return plannedStart{weights: (short.Memory.Weights + short.Memory.Positions) / gib}, nil
	}
	if err != nil {
		return plannedStart{}, err
	}
	pool := &c.Plan().Pools[0]
	m := pool.MemoryUse()
	return plannedStart{
		starts:  len(pool.Refusals()) == 0,
		weights: (m.Weights + m.Positions) / gib,
		cache:   (m.Cache + m.States) / gib,
		tokens:  float64(pool.Engine.NumGPUBlocks * pool.Engine.BlockSize),
	}, nil
}

// add enters a server. A cache below 1 GiB has no error in per cent.
func (s *memoryScore) add(r *table.Row, p plannedStart) {
	percent := func(planned, logged float64) float64 { return 100 * math.Abs(planned/logged-1) }
	s.servers++
	s.publishers[r.Text("publisher")] = true
	if r.Text("outcome") != "started" {
		s.failed++
		if p.starts {
			s.falseStarts++
		}
	} else if !p.starts {
		s.falseRefusals++
	}
	if weights := r.Optional("weights_gib"); weights > 0 {
		s.weights = append(s.weights, percent(p.weights, weights))
	}
	if r.Word("tokens_mean") == "slots" { // for hybrid models, vLLM prints other counts
		s.tokens = append(s.tokens, percent(p.tokens, r.Number("cache_tokens")))
	}
	if r.Word("cache_gib") == "" {
		return
	}
	cache := max(0, r.Number("cache_gib")) + r.Optional("states_gib")
	s.cacheGiB = append(s.cacheGiB, math.Abs(p.cache-cache))
	if cache >= 1 {
		s.cache = append(s.cache, percent(p.cache, cache))
	}
	if cache >= 1 && cache < smallCacheGiB {
		s.smallCache = append(s.smallCache, percent(p.cache, cache))
	}
}

// line formats the score as a row of a table.
func (s *memoryScore) line(given string) string {
	text := "| " + given
	for _, sizes := range [][]float64{s.weights, s.cacheGiB, s.cache, s.smallCache, s.tokens} {
		text += fmt.Sprintf(" | %v / %v", twoDigits(fit.Quantile(sizes, 0.5)), twoDigits(fit.Quantile(sizes, 0.9)))
	}
	return text + fmt.Sprintf(" | %d of %d | %d of %d |", s.falseStarts, s.failed, s.falseRefusals, s.servers-s.failed)
}

func twoDigits(v float64) float64 {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.2g", v), 64) // a number
	return rounded
}

// addMemory adds the parts on the memory plan.
func addMemory(p map[string]string) error {
	folder := filepath.Join(externaldata.Folder(externaldata.MeasurementsVariable), "memory")
	named, errNamed := scoreMemory(folder, false)
	sized, errSized := scoreMemory(folder, true)
	held, errHeld := scoreMemory(externaldata.Folder(externaldata.HeldOutVariable), false)
	if err := cmp.Or(errNamed, errSized, errHeld); err != nil {
		return err
	}
	p["Memory"] = rows("| given | weights, % | cache, GiB | cache, % | caches below 10 GiB, % | tokens, % | false starts | false refusals |",
		[]string{named.line("the model's name"), sized.line("also its size, where logged"), held.line("**held-out starts**, the model's name")})
	p["Starts"] = fmt.Sprintf("%d starts from %d publishers", named.servers, len(named.publishers))
	p["HeldStarts"] = fmt.Sprintf("%d starts from %d publishers", held.servers, len(held.publishers))
	p["UnknownStarts"] = fmt.Sprint(named.unknown + held.unknown)
	p["Cache"] = fmt.Sprintf("%.0f %%", fit.Quantile(held.cache, 0.5))
	p["SmallCache"] = fmt.Sprintf("%.0f %%", fit.Quantile(held.smallCache, 0.5))
	p["FalseStarts"] = fmt.Sprintf("%d of the %d", held.falseStarts, held.failed)
	return nil
}
