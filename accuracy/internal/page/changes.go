package main

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/testkit/externaldata"
)

// clearChange is the measured factor from which a change has a direction.
const clearChange = 1.1

// changeScore holds the errors of some pairs. Each publisher has the same weight.
type changeScore struct {
	pairs, publishers int
	clear             int     // pairs that have a direction
	direction         float64 // the share of those with the right one
	median, p90       float64 // the factor between the predicted and the measured ratio, less 1
	level             float64 // the median error of a side by itself
}

func scoreChanges(pairs []pair) changeScore {
	var errors, directions, levels []published
	for _, p := range pairs {
		measured := math.Log(p.measured[1] / p.measured[0])
		predicted := math.Log(p.predicted[1] / p.predicted[0])
		errors = append(errors, published{p.publisher, math.Expm1(math.Abs(predicted - measured))})
		if math.Abs(measured) > math.Log(clearChange) {
			directions = append(directions, published{p.publisher, oneIf(measured*predicted > 0)})
		}
		for side := range p.measured {
			levels = append(levels, published{p.publisher, math.Abs(p.predicted[side]/p.measured[side] - 1)})
		}
	}
	return changeScore{
		pairs: len(pairs), publishers: len(publisherWeights(errors)), clear: len(directions), direction: meanByPublisher(directions),
		median: quantileByPublisher(errors, 0.5), p90: quantileByPublisher(errors, 0.9), level: quantileByPublisher(levels, 0.5),
	}
}

func (s changeScore) row(name string) string {
	direction := "–"
	if s.clear > 0 {
		direction = percent(s.direction)
	}
	return fmt.Sprintf("| %s | %d | %d | %s | %s | %s | %s |", name, s.pairs, s.publishers, direction, percent(s.median), percent(s.p90), percent(s.level))
}

// splitFigures returns each pair's first throughput or TPOT, and all TTFTs.
func splitFigures(pairs []pair) (speeds, ttfts []pair) {
	seen := map[string]bool{}
	for _, p := range pairs {
		switch {
		case strings.Contains(p.figure, "ttft"):
			ttfts = append(ttfts, p)
		case !seen[p.name]:
			seen[p.name] = true
			speeds = append(speeds, p)
		}
	}
	return speeds, ttfts
}

// kindNames spells out the short values of the column kind.
var kindNames = map[string]string{
	"budget": "token budget", "gpu": "GPU", "graphs": "CUDA graphs", "kv": "KV cache format", "layout": "parallelism",
	"max_num_seqs": "`max_num_seqs`", "prefix": "prefix caching", "speculation": "speculative decoding", "weights": "weight format",
}

// addChanges adds the errors on the published pairs of runs.
func addChanges(p map[string]string) error {
	pairs, err := simulatePairs(filepath.Join(externaldata.Folder(externaldata.MeasurementsVariable), "changes", "pairs.csv"))
	if err != nil {
		return err
	}
	speeds, ttfts := splitFigures(pairs)
	byKind := map[string][]pair{}
	for _, one := range speeds {
		byKind[one.kind] = append(byKind[one.kind], one)
	}
	var lines []string
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		lines = append(lines, scoreChanges(byKind[kind]).row(cmp.Or(kindNames[kind], kind)))
	}
	lines = append(lines, scoreChanges(speeds).row("**all**"), scoreChanges(ttfts).row("all, by TTFT"))
	pairs, err = simulatePairs(filepath.Join(externaldata.Folder(externaldata.HeldOutVariable), "pairs.csv"))
	if err != nil {
		return err
	}
	speeds, _ = splitFigures(pairs)
	held := scoreChanges(speeds)
	lines = append(lines, held.row("**held-out pairs**"))
	p["Changes"] = rows("| what changed | pairs | sources | right direction | ratio: median error | ratio: P90 | one run: median error |", lines)
	p["ChangeDirection"] = percent(held.direction)
	p["ChangeError"] = percent(held.median)
	return nil
}
