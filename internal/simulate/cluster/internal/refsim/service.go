package refsim

import (
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

var inf = math.Inf(1)

// Settings are the configuration keys that the reference implementation supports.
// A capacity or bandwidth of 0 disables a tier.
type Settings struct {
	Engine engine.Settings // only vLLM's scheduling rules are supported
	Model  latency.Model
	HostMs float64

	HostBlocks      int
	BlockBytes      float64
	HostGBps        float64
	RemoteGBps      float64
	RemoteLatencyUs float64
	Cheaper         bool
	TTLMs           float64 // +Inf: never
	WithdrawMs      float64 // +Inf: never

	Local   routing.Settings
	Global  routing.GlobalSettings
	Seed    uint64
	Buckets []routing.Bucket // in order of their ids
	Sizes   []int            // the number of instances in each bucket
}

func (s *Settings) hostOn() bool   { return s.HostBlocks > 0 && s.HostGBps > 0 }
func (s *Settings) remoteOn() bool { return s.RemoteGBps > 0 }

func (s *Settings) byPriority() bool { return s.Engine.VLLM.Policy == "priority" }

// tokenBudget and maxSeqs return the limits on tokens per pass and on running requests (vLLM's
// SchedulerConfig).
func (s *Settings) tokenBudget() int {
	if n := s.Engine.VLLM.MaxNumScheduledTokens; n != nil {
		return *n
	}
	return s.Engine.MaxNumBatchedTokens
}

func (s *Settings) maxSeqs() int {
	if n := s.Engine.VLLM.MaxNumActiveSeqs; n != nil {
		return *n
	}
	return s.Engine.MaxNumSeqs
}

// predictPrefillMs returns the time to prefill tokens (docs/design/buckets.md 3).
func (s *Settings) predictPrefillMs(tokens int64) float64 {
	ms := 0.0
	budget := int64(s.Engine.MaxNumBatchedTokens)
	for offset := int64(0); offset < tokens; offset += budget {
		var p latency.Pass
		p.AddPrefill(min(budget, tokens-offset), offset)
		d, err := s.Model.Cost(&p)
		if err != nil {
			panic(err)
		}
		ms += d.PrefillMs
	}
	return ms
}

// Call is an input request.
type Call struct {
	Row         int
	ID, Session string
	AtMs        float64
	Priority    int     // smaller is more urgent
	Arrival     float64 // orders calls of equal priority
	Prompt      int     // tokens
	Output      int
	Tokens      []uint64   // the prompt, then the output if it is reusable; nil: unknown
	Content     *token.Seq // tokens of the prompt, for routers; nil: unknown
}

// Row is the outcome of a call. Unknown times are NaN, and unknown block counts −1.
type Row struct {
	Status      string
	Reason      string
	Bucket      int
	Instance    int
	SubmitMs    float64
	AdmitMs     float64
	EndMs       float64
	TokenMs     []float64
	Cached      int
	CachedMax   int
	Preemptions int
	admissions  int

	Predicted            int
	L0, L1, Remote, Miss int
	RemoteStale          int
	LoadWaitMs           float64
}

// Transfer describes a started block transfer.
type Transfer struct {
	Row, Instance           int
	Host                    bool
	Owner                   int
	From, Blocks, Moved     int
	AskedMs, StartMs, EndMs float64
}

// Service is a set of independent buckets.
type Service struct {
	Rows      []Row
	Decisions []string // as in routing_log.jsonl

	settings     *Settings
	buckets      []*bucket
	router       routing.GlobalRouter
	nowMs        float64
	pendingCalls []Call // not yet offered
}

// bucket holds a pool's instances and shared state.
type bucket struct {
	routing.Bucket
	settings   *Settings
	nowMs      float64
	instances  []*instance
	metaStore  *metaStore
	placement  routing.Placement
	inTransit  []delayedRequest
	runs       []*blockRun // queued or running, in submission order
	nextRunSeq int
	snapshots  []snapshot
	Account
}

// delayedRequest is a routed request in transit to its instance.
type delayedRequest struct {
	request  *request
	instance int
	dueMs    float64
}

// New returns an idle service.
func New(settings *Settings) *Service {
	service := &Service{settings: settings, router: routing.NewGlobal(settings.Global)}
	for i, n := range settings.Sizes {
		b := &bucket{
			Bucket:    settings.Buckets[i],
			settings:  settings,
			placement: routing.New(settings.Local, settings.Seed),
			Account:   Account{Passes: make([][]float64, n)},
			metaStore: &metaStore{settings.TTLMs, settings.WithdrawMs, map[string]map[int]metaEntry{}},
		}
		for k := range n {
			b.instances = append(b.instances, newInstance(settings, b, k))
			b.placement.Topology(
				routing.Change{State: routing.Ready, Worker: int32(k), Targets: []int32{int32(k)}}, 0, nil)
		}
		b.placement.Settled(0, nil)
		service.buckets = append(service.buckets, b)
	}
	return service
}

// Run simulates the calls, which must be sorted by time.
func (s *Service) Run(calls []Call) error {
	s.pendingCalls = calls
	s.Rows = make([]Row, len(calls))
	for {
		s.nowMs = s.nextEventMs()
		if s.nowMs == inf {
			return nil
		}

		// Repeat the steps of the instant until nothing changes.
		for changed := true; changed; {
			var err error
			changed, err = s.runRound()
			if err != nil {
				return err
			}
		}

		for _, b := range s.buckets {
			b.saveSnapshot()
		}
	}
}

func (s *Service) nextEventMs() float64 {
	next := inf
	if len(s.pendingCalls) > 0 {
		next = s.pendingCalls[0].AtMs
	}

	for _, b := range s.buckets {
		for _, in := range b.instances {
			next = min(next, in.nextEventMs(s.nowMs))
		}
		for _, r := range b.runs {
			if r.state == runMoving {
				next = min(next, r.endMs)
			}
		}
		for _, delayed := range b.inTransit {
			next = min(next, delayed.dueMs)
		}
	}
	return next
}

// runRound goes once through the steps of an instant (docs/design/buckets.md 7).
func (s *Service) runRound() (changed bool, err error) {
	for _, b := range s.buckets {
		b.nowMs = s.nowMs
		for _, in := range b.instances {
			if in.canFinishPass() {
				in.finishPass()
				changed = true
			}
		}
	}
	for _, b := range s.buckets {
		changed = b.endTransfers() || changed
	}

	for _, b := range s.buckets {
		changed = b.submitProbed() || changed
	}
	for len(s.pendingCalls) > 0 && s.pendingCalls[0].AtMs <= s.nowMs {
		if err := s.place(&s.pendingCalls[0]); err != nil {
			return false, err
		}
		s.pendingCalls = s.pendingCalls[1:]
		changed = true
	}

	for _, b := range s.buckets {
		for _, in := range b.instances {
			changed = in.runScheduler() || changed
		}
	}
	for _, b := range s.buckets {
		changed = b.startTransfers() || changed
	}
	return changed, nil
}

// submitProbed submits the requests whose probes have finished, in arrival order.
func (b *bucket) submitProbed() bool {
	before := len(b.inTransit)
	b.inTransit = slices.DeleteFunc(b.inTransit, func(delayed delayedRequest) bool {
		if delayed.dueMs > b.nowMs {
			return false
		}
		b.instances[delayed.instance].submit(delayed.request, delayed.dueMs)
		return true
	})
	return len(b.inTransit) < before
}

// Account lists a bucket's transfers and passes.
type Account struct {
	Transfers []Transfer
	Passes    [][]float64 // ends of the passes of each instance
}

// Accounts returns one account per bucket.
func (s *Service) Accounts() []Account {
	var accounts []Account
	for _, b := range s.buckets {
		accounts = append(accounts, b.Account)
	}
	return accounts
}
