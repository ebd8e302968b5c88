package launch

import (
	"fmt"
	"strings"

	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/run/deploy"
)

// instance is a server with its place in the fleet.
type instance struct {
	pool  int
	index int // in the whole fleet
	// It takes gpus GPUs, from the one numbered first, on each of so many nodes from node on.
	node, nodes int
	first, gpus int
}

// devices lists its GPUs on each of its nodes.
func (in instance) devices() string {
	var list []string
	for i := range in.gpus {
		list = append(list, fmt.Sprint(in.first+i))
	}
	return strings.Join(list, ",")
}

// nodeGPUs returns the GPUs of a usual node for a pool. A user's command for several nodes may show fewer.
func nodeGPUs(p *run.Pool, own Own) int {
	gpus := deploy.NodeGPUs(p.GPU)
	if c := own.Command; c != nil && c.Nodes() > 1 {
		gpus = max(1, min(gpus, c.GPUs()/c.Nodes()))
	}
	return gpus
}

// span returns the fewest nodes that hold an instance in equal parts. No part cuts through a
// data-parallel rank or a pipeline stage, unless it lies within one.
func span(p *run.Pool, perNode int) int {
	l, gpus := p.Layout(), int(p.GPUs())
	for nodes := 1; ; nodes++ {
		part := gpus / nodes
		aligned := func(unit int) bool { return part%unit == 0 || unit%part == 0 }
		if gpus%nodes == 0 && part <= perNode && aligned(l.TP*l.PP) && aligned(l.TP*l.DP) {
			return nodes
		}
	}
}

// Node is a machine of a fleet.
type Node struct {
	Pool int // the pool of its first instance
	GPUs int
}

// Nodes lists the machines on which [Write] places a fleet.
func Nodes(f *Fleet) (list []Node) {
	instances, _ := place(f)
	for _, in := range instances {
		for len(list) < in.node+in.nodes {
			list = append(list, Node{in.pool, nodeGPUs(&f.Plan.Pools[in.pool], f.Pools[in.pool].Own)})
		}
	}
	return list
}

// place fills nodes with the instances of the pools, in their order. A node has one type of GPU, and
// an instance on several nodes has them to itself.
func place(f *Fleet) (all []instance, nodes int) {
	// These describe the last node.
	free := 0
	size := 0
	gpu := ""
	for i := range f.Plan.Pools {
		p := &f.Plan.Pools[i]
		perNode := nodeGPUs(p, f.Pools[i].Own)
		in := instance{pool: i, nodes: span(p, perNode)}
		in.gpus = int(p.GPUs()) / in.nodes
		for range p.Instances {
			if in.nodes > 1 || in.gpus > free || gpu != p.GPUName() {
				nodes += in.nodes
				size = perNode
				free = perNode
				gpu = p.GPUName()
			}
			in.index = len(all)
			in.node = nodes - in.nodes
			in.first = size - free
			free -= in.gpus
			if in.nodes > 1 {
				free = 0
			}
			all = append(all, in)
		}
	}
	return all, nodes
}
