package routing

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/engine"
)

// VLLMDP is the mode of vLLM's own balancer among the data-parallel ranks of a server.
const VLLMDP = "vllm_dp"

func init() {
	Register(LocalPolicy{
		Mode: VLLMDP,
		Doc:  "any server, and in it the data-parallel rank that vLLM's own balancer picks",
		Keys: []string{"instances_per_server", "api_server_count"},
		New: func(s Settings, draws *arrival.Rand) Placement {
			b := &rankBalancer{
				perServer: int32(s.InstancesPerServer), clients: s.APIServerCount, draws: draws,
				servers: map[int32]*dpServer{}, open: map[int32]*int{},
			}
			b.Placement = Immediate(b, Gauges|Ends|Lazily)
			return b
		},
	})
}

// rankBalancer is DPLBAsyncMPClient.get_core_engine_for_request of vLLM 0.32 and 0.35
// (v1/engine/core_client.py). A request reaches a random server, and a random one of that server's API servers
// (clients). The API server takes the rank with the lowest
//
//	score = max(API servers × its own open requests there, waiting + running)
//	        + 6 × waiting × max(0, KV usage − 0.5)
//
// The coordinator reports waiting, running and KV usage every 100 ms; here they are read at the first request of the
// interval. Until the next report, an API server assumes that the others send as it does: each request that it sends to
// a rank adds the number of API servers to waiting. Ties go to the first rank from a start that rotates.
type rankBalancer struct {
	Placement       // adapts this type's RouteInstance
	perServer int32 // instances of one server
	clients   int   // API servers of one server; 0: one for each rank
	draws     *arrival.Rand

	servers map[int32]*dpServer
	ready   []*dpServer    // those with a rank, by id
	open    map[int32]*int // by row: the dpClient.open that counts the request
}

// statsIntervalMs is min_stats_update_interval_ms of vLLM's DPCoordinator.
const statsIntervalMs = 100

// dpServer is one vllm serve.
type dpServer struct {
	ranks    []*dpRank   // those that take requests, by target
	starts   map[int]int // by API server, where its next scan begins
	reported float64     // the interval of the last report
}

// dpRank is a rank, with its load at the last report.
type dpRank struct {
	target           int32
	waiting, running int
	usage            float64
	clients          []dpClient // by API server
}

// dpClient counts an API server's requests to a rank: those still open, and those sent since the last report.
type dpClient struct{ open, sinceReport int }

// Worker implements [Follower].
func (b *rankBalancer) Worker(c Change) {
	if b.perServer == 0 { // by default an instance with several ranks is a server, and otherwise all form one
		b.perServer = math.MaxInt32
		if len(c.Targets) > 1 {
			b.perServer = 1
		}
	}
	id := c.Worker / b.perServer
	s := cmp.Or(b.servers[id], &dpServer{starts: map[int]int{}})
	b.servers[id] = s
	s.reported = math.Inf(-1) // the next request reads the loads again
	for _, target := range c.Targets {
		at, found := slices.BinarySearchFunc(s.ranks, target, func(r *dpRank, t int32) int { return cmp.Compare(r.target, t) })
		switch {
		case c.State == Ready && !found:
			s.ranks = slices.Insert(s.ranks, at, &dpRank{target: target})
		case c.State != Ready && found:
			s.ranks = slices.Delete(s.ranks, at, at+1)
		}
	}
	if len(s.ranks) == 0 {
		delete(b.servers, id)
	}
	b.ready = nil // the next request lists them again
}

// RouteInstance implements [LocalRouter].
func (b *rankBalancer) RouteInstance(r *Request, v View, nowMs float64) (Choice, error) {
	if b.ready == nil {
		for _, id := range slices.Sorted(maps.Keys(b.servers)) {
			b.ready = append(b.ready, b.servers[id])
		}
	}
	if len(b.ready) == 0 {
		return Choice{}, noTargetError(r)
	}
	s := b.ready[b.draws.Below(uint64(len(b.ready)))]
	if int(r.Rank) >= len(s.ranks) {
		return Choice{}, noSuchRankError(r, len(s.ranks))
	}
	clients := cmp.Or(b.clients, len(s.ranks))
	client := int(b.draws.Below(uint64(clients)))
	s.report(v, nowMs, clients)
	var rank *dpRank
	if r.Rank >= 0 {
		rank = s.ranks[r.Rank]
	} else {
		rank = s.balance(client, clients, r.Decision)
	}
	b.release(r.Row) // a retry after a fault must not count twice
	rank.clients[client].open++
	b.open[r.Row] = &rank.clients[client].open
	return Choice{Row: r.Row, Target: rank.target, Reason: "lowest_rank_score"}, nil
}

// Tell implements [Placement].
func (b *rankBalancer) Tell(n Notice, _ float64, released []Choice) []Choice {
	if n.Kind == engine.Finished {
		b.release(n.Row)
	}
	return released
}

// release stops counting a request as open at the API server that sent it.
func (b *rankBalancer) release(row int32) {
	if count := b.open[row]; count != nil {
		*count--
		delete(b.open, row)
	}
}

// report reads the ranks' loads, unless it has done so in this interval.
func (s *dpServer) report(v View, nowMs float64, clients int) {
	interval := math.Floor(nowMs / statsIntervalMs)
	if interval == s.reported {
		return
	}
	s.reported = interval
	for _, r := range s.ranks {
		l := Reported(v, int(r.target))
		r.waiting = l.Waiting
		r.running = l.Running
		r.usage = Load(l, 0)
		if len(r.clients) < clients { // the server is new, or has grown
			r.clients = make([]dpClient, clients)
		}
		for i := range r.clients {
			r.clients[i].sinceReport = 0
		}
	}
}

// balance returns the rank that an API server picks.
func (s *dpServer) balance(client, clients int, d *Decision) (best *dpRank) {
	start, scanned := s.starts[client]
	if !scanned { // the API servers' first scans start at evenly spaced ranks
		start = len(s.ranks) * client / clients
	}
	s.starts[client] = (start + 1) % len(s.ranks)
	lowest := math.Inf(1)
	for i := range s.ranks {
		r := s.ranks[(start+i)%len(s.ranks)]
		own := r.clients[client]
		waiting := r.waiting + clients*own.sinceReport
		score := float64(max(clients*own.open, waiting+r.running)) + float64(float64(6*waiting)*max(0, r.usage-0.5))
		d.Score(int(r.target), score)
		if score < lowest {
			best = r
			lowest = score
		}
	}
	best.clients[client].sinceReport++
	return best
}
