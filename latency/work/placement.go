package work

import (
	"fmt"
	"slices"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
)

// LayerPlacement maps the experts of one layer to ranks.
type LayerPlacement struct {
	// Ranks lists the experts on each expert-parallel rank. Replicas split tokens equally.
	Ranks [][]int `json:"ranks"`
	// Host lists the experts whose weights stay in host memory.
	Host []int `json:"host"`
}

// Arrange places every layer's experts on ranks according to e, which must be valid. use comes from
// [Mixture.Probabilities] and gives expert popularity, with both phases weighted equally.
func (x Mixture) Arrange(e *latency.Experts, ranks int, use *latency.RoutingProfile) []LayerPlacement {
	layers := make([]LayerPlacement, x.Layers)
	for l := range layers {
		weights := slices.Clone(use.Prefill[l])
		for j, v := range use.Decode[l] {
			weights[j] += v
		}
		order, p := descending(weights), &layers[l]
		p.Host = order[x.Experts-e.InHost:]
		if e.Placement == "balanced" {
			p.Ranks = balance(weights, ranks, e.Redundant)
			continue
		}
		p.Ranks = make([][]int, ranks)
		for j := range x.Experts { // linear and round_robin are vLLM's expert_placement_strategy
			rank, expert := j*ranks/x.Experts, j
			switch e.Placement {
			case "round_robin":
				rank = j % ranks
			case "hot":
				expert = order[j]
			}
			p.Ranks[rank] = append(p.Ranks[rank], expert)
		}
	}
	return layers
}

// balance follows the global policy of DeepSeek's EPLB. It replicates the experts with the highest
// load per replica, then assigns replicas, heaviest first, to the least loaded rank with room.
func balance(weights []float64, ranks, redundant int) [][]int {
	copies, each := slices.Repeat([]int{1}, len(weights)), slices.Clone(weights)
	for range redundant {
		j := slices.Index(each, slices.Max(each))
		copies[j]++
		each[j] = weights[j] / float64(copies[j])
	}
	held := make([][]int, ranks)
	loads := make([]float64, ranks)
	room := (len(weights) + redundant + ranks - 1) / ranks
	for _, j := range descending(each) {
		for range copies[j] {
			best := -1
			for r := range held {
				if len(held[r]) < room && (best < 0 || loads[r] < loads[best]) {
					best = r
				}
			}
			held[best] = append(held[best], j)
			loads[best] += each[j]
		}
	}
	return held
}

// replica is one copy of an expert.
type replica struct {
	expert int32 // index across all layers
	rank   int32
	host   bool
	share  float64 // fraction of the expert's tokens
}

// replicas validates a layer's placement and returns its replicas.
func (x Mixture) replicas(p *LayerPlacement, layer, ranks int) (all []replica, err error) {
	if len(p.Ranks) != ranks {
		return nil, usererr.New("ranks must have as many lists as the expert_parallel_size, %d, but has %d", ranks, len(p.Ranks))
	}
	placed, copies := slices.Concat(p.Ranks...), make([]int, x.Experts)
	for _, j := range slices.Concat(placed, p.Host) {
		if j < 0 || j >= x.Experts {
			return nil, usererr.Invalid("the number of an expert", j, fmt.Sprint("from 0 to ", x.Experts-1))
		}
	}
	for _, j := range placed {
		copies[j]++
	}
	if j := slices.Index(copies, 0); j >= 0 {
		return nil, usererr.New("expert %d is on no rank", j).Remedy("Add it to one of the lists in ranks.")
	}
	for rank, held := range p.Ranks {
		for _, j := range held {
			all = append(all, replica{int32(layer*x.Experts + j), int32(rank), slices.Contains(p.Host, j), 1 / float64(copies[j])})
		}
	}
	return all, nil
}

// Resident returns the number of experts in GPU memory on the fullest rank, relative to an even
// split of all experts. It returns 1 for a nil placement.
func (p *Placement) Resident() float64 {
	if p == nil {
		return 1
	}
	held := make([]int, p.ranks)
	for _, r := range p.replicas {
		if !r.host {
			held[r.rank]++
		}
	}
	return float64(slices.Max(held)*p.ranks) / float64(p.Layers*p.Experts)
}
