package deploy

import (
	"fmt"
	"math"
	"path/filepath"
	"sort"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/models/capacity"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/models/regression"
)

// ObservedCache is the KV cache that a server has reported. Unlike a setting, it is valid for only one deployment. That
// includes the engine's version, because versions divide the memory differently.
type ObservedCache struct {
	Source string `json:"source"`

	// Of identifies the deployment that had the cache; see [Deployment.cacheOwner].
	Of string `json:"of"`
	regression.ServerCard
	// Inferred reports that no input gave the memory utilization, so MemoryShare is the one that explains the cache.
	Inferred bool `json:"inferred,omitempty"`
}

// UsualErrorBytes is how far the estimated memory of everything but the KV cache can be off.
const UsualErrorBytes = 3e9

// IsFarOff reports whether the cache differs from its estimate by more than [UsualErrorBytes] and by more than 15 %.
func (o *ObservedCache) IsFarOff() bool {
	return math.Abs(o.CacheBytes-o.EstimatedBytes) > max(UsualErrorBytes, 0.15*min(o.CacheBytes, o.EstimatedBytes))
}

// memoryRulesOf returns one name for the rule sets that estimate the cache alike, so that an observed cache holds for
// all of them. Corrections that were fitted to SGLang 1.0.1 may have either name.
func memoryRulesOf(rules string) string {
	if rules == "sglang-1.0.1" {
		return "sglang-1.0"
	}
	return rules
}

func (d *Deployment) cacheOwner() string {
	sharded := d.Sharded
	owner := fmt.Sprintf("%s on %s %s, %s weights, %s KV cache, %s, %d drafts",
		sharded.Model.Name, d.GPUName(), sharded.Layout, sharded.Weights, sharded.Cache.Name,
		memoryRulesOf(d.Server().Rules), d.Server().Draft.Tokens)
	if d.Engine.MaxLoRAs > 0 { // an estimate without slots differs from the reported cache by their size too
		owner += ", LoRA"
	}
	return owner
}

// ownsCache reports whether a cache was observed on this deployment. Up to version 0.15.0, a stored run named a model
// in a snapshot of the Hugging Face cache after that folder.
func (d *Deployment) ownsCache(observed *ObservedCache) bool {
	model := d.Sharded.Model
	folder := filepath.Dir(model.Source)
	if setup, namesFolder := strings.CutPrefix(observed.Of, filepath.Base(folder)); namesFolder && hub.SnapshotID(folder) != "" {
		return model.Name+setup == d.cacheOwner()
	}
	return observed.Of == d.cacheOwner()
}

// Observe describes the cache of a server whose reported size, in simulated blocks, is blocks. It returns nil if the
// memory utilization does not size the cache, or if the blocks do not fit beside the weights. Unless knowsUtilization
// is set, a cache far below the estimate is explained by a lower utilization, not by an error of the estimate.
func (d *Deployment) Observe(source string, blocks int, knowsUtilization bool) *ObservedCache {
	if !d.derivesCache() || d.Memory.Weights+d.Memory.Bytes(blocks) > d.Memory.Total {
		return nil
	}

	observed := &ObservedCache{Source: source, Of: d.cacheOwner()}
	observed.CacheBytes = MemoryOf(d.Memory, blocks).Cache
	observed.EstimatedBytes = d.MemoryUse().Cache

	if !knowsUtilization && observed.EstimatedBytes-observed.CacheBytes > UsualErrorBytes {
		observed.MemoryShare, observed.Inferred = d.ShareFor(blocks)
	}
	if observed.Inferred {
		observed.EstimatedBytes = observed.CacheBytes
	}
	return observed
}

// ShareFor returns the memory utilization with the fewest digits that yields exactly the given number of KV blocks.
func (d *Deployment) ShareFor(blocks int) (utilization float64, exists bool) {
	e := d.Stated()
	for digits := 2; digits <= 9; digits++ {
		steps := math.Pow10(digits)
		step, found := sort.Find(int(steps), func(i int) int {
			e.GPUMemoryUtilization = float64(i+1) / steps
			b, _ := d.MemoryUnder(e) // a shortage leaves too few blocks
			return blocks - b.Blocks
		})
		if found {
			return float64(step+1) / steps, true
		}
	}
	return 0, false
}

// ObservedCache returns this deployment's KV cache from a server's report, or else from a correction, or nil.
func (d *Deployment) ObservedCache() *ObservedCache {
	if observed := d.Facts.Cache; observed != nil && d.Sharded != nil && d.ownsCache(observed) {
		return observed
	}

	fitted := d.Fit()
	if fitted == nil || fitted.Server == nil || fitted.Server.CacheBytes <= 0 {
		return nil
	}
	if !d.Correction().Measured() || memoryRulesOf(fitted.Card.Deployment.Rules) != memoryRulesOf(d.Server().Rules) {
		return nil
	}

	observed := &ObservedCache{Source: fitted.File, ServerCard: *fitted.Server}
	if d.Engine.MaxLoRAs > 0 {
		observed.EstimatedBytes -= d.slotBytes(d.Facts.UnestimatedAdapterRanks)
	}

	// If the card describes the utilization, that value already applies as a configuration key.
	if describesUtilization(fitted.Card) {
		observed.MemoryShare = 0
	}
	observed.Inferred = observed.MemoryShare > 0
	return observed
}

func describesUtilization(card *regression.Card) bool {
	return gjson.GetBytes(card.Description, `keys.engine\.gpu_memory_utilization`).Exists()
}

// EstimateAgain returns the Server of a correction with today's estimate of its KV cache. d is the server that the
// correction describes. The reported size stays, and a memory utilization that was inferred from it is inferred again.
func (d *Deployment) EstimateAgain(card *regression.Card) *regression.ServerCard {
	stored := card.Server
	if stored == nil || stored.CacheBytes <= 0 || stored.HadOtherSettings || d.Memory == nil {
		return stored
	}

	wasInferred := stored.MemoryShare > 0 && !describesUtilization(card)
	blocks := min(math.Round(stored.CacheBytes/d.Memory.BlockBytes), math.MaxInt32)
	observed := d.Observe("", int(blocks), !wasInferred)
	if observed == nil {
		return stored
	}

	server := *stored
	server.EstimatedBytes = observed.EstimatedBytes
	if wasInferred {
		server.MemoryShare = observed.MemoryShare
	}
	return &server
}

// correctCache shifts an estimated cache size by the error that the estimate had on the measured server. The measured
// settings thus get the reported size, and a larger memory utilization never gets a smaller cache.
func (d *Deployment) correctCache(memory capacity.Breakdown) (capacity.Breakdown, error) {
	observed := d.ObservedCache()
	if observed == nil {
		return memory, nil
	}

	extraBytes := observed.CacheBytes - observed.EstimatedBytes
	blocks := memory.Blocks + int(math.Round(extraBytes/memory.BlockBytes))

	// The other parts of the memory absorb the difference, the least certain first.
	for _, part := range []*float64{&memory.Runtime, &memory.Activations, &memory.Weights} {
		deducted := min(extraBytes, *part)
		*part -= deducted
		extraBytes -= deducted
	}

	memory.Blocks = max(0, blocks)
	memory.Cache = float64(float64(memory.Blocks) * memory.BlockBytes)
	if missingBytes := float64(float64(2-blocks) * memory.BlockBytes); missingBytes > 0 { // engines reserve one block
		return memory, &capacity.Shortage{
			Model: d.ModelName(), GPU: d.GPUName(), Memory: memory, Needs: memory.Usable + missingBytes,
			Text: fmt.Sprintf("the server of %s would lack %.1f GB for a KV cache with these settings",
				observed.Source, max(0.1, missingBytes/1e9)),
		}
	}
	return memory, nil
}

// hasMeasuredCache reports whether the KV cache has the size that a server reported.
func (d *Deployment) hasMeasuredCache() bool {
	observed := d.ObservedCache()
	return observed != nil && d.derivesCache() && math.Abs(d.Memory.Cache-observed.CacheBytes) < d.Memory.BlockBytes
}

// CacheOrigin returns "measured" if the KV cache has the size that a server reported, "extrapolated" if its size is
// derived from a report under other settings, and otherwise "".
func (d *Deployment) CacheOrigin() string {
	switch {
	case d.hasMeasuredCache():
		return "measured"
	case d.derivesCache() && d.ObservedCache() != nil:
		return "extrapolated"
	}
	return ""
}
