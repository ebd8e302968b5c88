package config

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/reprise-sim/reprise/cluster"
	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/setting"
)

// maxServed limits the instances of a server. The Prometheus metrics of each take about 60 kB.
const maxServed = 50_000

// largest returns the most instances that the pool may have, and the key that says so. The targets
// of a schedule are checked when its file is read, and the Planner's budget for all pools by [pool.checkOwnedBudget].
func (p *pool) largest() (instances int, key string) {
	s := &p.Cluster.Scaling
	growsToMax := s.Policy != fleet.None && s.Policy != "schedule" && !p.isPlanned()
	if most := s.MostUnder(s.Policy, p.size); growsToMax && most > p.size {
		if s.Max == nil && most == s.Min {
			return most, p.keyOf("cluster.scaling.min")
		}
		return most, p.keyOf("cluster.scaling.max")
	}
	key = p.section() + ".num_instances"
	if startsAtMinimum := s.Policy != fleet.None && p.size > 1 && p.size == s.Min && !p.wrote(key); startsAtMinimum {
		key = p.keyOf("cluster.scaling.min")
	}
	return p.size, key
}

// section returns the section that holds the pool's own keys.
func (p *pool) section() string {
	if len(p.layers) == 0 {
		return "cluster"
	}
	return p.layers[len(p.layers)-1].key
}

// total sums a size over the pools at their largest, each instance counting as much as per says. It
// also returns the pool with the largest share.
func total(pools []*pool, per func(*pool) int) (sum int64, largest *pool) {
	most := int64(-1)
	for _, p := range pools {
		instances, _ := p.largest()
		n := int64(instances) * int64(per(p))
		if n > most {
			most, largest = n, p
		}
		sum += n
	}
	return sum, largest
}

func (p *pool) ranks() int { return p.Engine.DPSize }

// checkSizes refuses valid pools that together cannot fit in memory.
func (c *Config) checkSizes() error {
	tooMany := func(p *pool, want string) error {
		instances, key := p.largest()
		return &setting.Error{Field: key, Value: instances, Want: want}
	}
	pools := c.pools()
	if ranks, p := total(pools, (*pool).ranks); ranks > cluster.MaxRanks {
		return tooMany(p, cluster.FewerRanks(p.keyOf("engine.dp_size"), p.ranks(), ranks))
	}
	if instances, p := total(pools, func(*pool) int { return 1 }); c.served && instances > maxServed {
		return tooMany(p, fmt.Sprintf("small enough for the %s instances whose metrics fit in a server's memory (it would have %s in all)",
			human.Count(maxServed), human.Count(float64(instances))))
	}
	return nil
}

// checkSize refuses a size of one pool with which the service cannot fit in memory.
func checkSize(pools []*pool, sized, instances int) error {
	p := pools[sized]
	p.size, p.Cluster.Scaling.Policy = instances, fleet.None
	if ranks, _ := total(pools, (*pool).ranks); ranks > cluster.MaxRanks {
		return usererr.Invalid("--instances", instances, cluster.FewerRanks(p.keyOf("engine.dp_size"), p.ranks(), ranks))
	}
	return nil
}

// startAtMinimum starts each pool that scales with at least cluster.scaling.min instances, unless the user
// has given it a size. A deployment's replicas are no such size, because its autoscaler owns them. Under the
// Planner, every pool starts with at least its min_endpoint.
func (c *Config) startAtMinimum() {
	for _, p := range c.pools() {
		fewest := p.fewest()
		isBelow := p.Cluster.Scaling.Policy != fleet.None && p.size < fewest && fewest <= fleet.MaxTarget
		key := p.section() + ".num_instances"
		size, _ := keys.Lookup(c, key)
		if !isBelow || size.Kind() != reflect.Pointer { // a bucket must state its size
			continue
		}
		read := c.servers().record()
		deployed := c.serverText.deployment != nil && read != nil && slices.Contains(read.Keys, key)
		if size.IsNil() || deployed || p.isPlanned() {
			size.Set(reflect.ValueOf(&fewest))
		}
	}
}
