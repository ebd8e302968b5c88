package eventloop

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/simulate/cluster"
	"github.com/reprise-sim/reprise/internal/simulate/engine"
	"github.com/reprise-sim/reprise/internal/simulate/routing"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// Offer is a request submitted to a [Stepper].
type Offer struct {
	Label     metrics.Label // Request must be unique
	Prompt    *token.Seq    // its content must be known, and salted with Label.Adapter
	Output    *token.Seq    // the tokens that the request will generate
	MaxTokens int32
	Priority  int32
	// StrictPriority and Class are for the queue of a router; see [routing.Request].
	StrictPriority int32
	Class          string
	Tokenized      bool // the client sent the prompt as token ids
	// Images is the number of images in the prompt, and ImageTokens is the number of prompt tokens that they occupy.
	Images, ImageTokens int32
	NoPriority          bool // the client sent no priority
}

// News reports the progress of an offer. TokenMs holds the times of its new output tokens. The
// receiver must keep neither TokenMs nor the row.
type News struct {
	Row     int32
	TokenMs []float64
	State   *metrics.Row // the current row; its Status says whether the offer has ended
}

// Stepper is the event loop with an external clock and external arrivals. To play an instant t,
// call Advance(t), then any number of Submit and Cancel, then Decide. Times must not decrease. The
// same offers give the same token times as in a [Loop].
//
// It is not safe for concurrent use.
type Stepper struct {
	loop         Loop
	onNews       func(News)
	openOffers   []openOffer           // in order of rows
	passCursors  []passCursor          // by instance
	openRuns     map[int32]cluster.Run // scratch: by row, the tokens that are not in the row yet
	tokenMs      []float64             // scratch: the times of an offer's new tokens
	fleetVersion int                   // the fleet's version for which the indexes of instances are valid
}

type openOffer struct {
	row            int32
	reportedTokens int
	instanceIndex  int // -1: none yet
}

// passCursor tracks which passes of an instance have been reported.
type passCursor struct {
	numPasses    int // completed at the last report
	hasNewPasses bool
}

// NewStepper returns a stepper at time 0 over idle instances. The ledger must keep token times.
// observer receives ended rows, and samples every sampleMs unless that is 0. onNews receives [News]
// during Advance and Decide.
func NewStepper(s cluster.Service, l *metrics.Ledger, observer Observer, sampleMs float64, onNews func(News)) *Stepper {
	if !l.KeepTokens {
		panic("simulate: a stepper tells token times, its ledger has to keep them")
	}

	s.Relax(false)
	loop := Loop{
		Service:  s,
		Ledger:   l,
		Observer: observer,
		SampleMs: sampleMs,
		CapMs:    math.Inf(1),
		fleet:    cluster.FleetOf(s),
	}
	loop.stopAfterEachPass()
	return &Stepper{
		loop:        loop,
		onNews:      onNews,
		openRuns:    map[int32]cluster.Run{},
		passCursors: make([]passCursor, len(s.Instances())),
	}
}

// NowMs returns the current simulated time.
func (s *Stepper) NowMs() float64 { return s.loop.nowMs }

// NextMs returns the time of the next event, or +Inf. Call it after Decide.
func (s *Stepper) NextMs() float64 {
	return min(s.loop.Service.NextMs(), s.loop.nextFleetMs())
}

// Advance runs all instants before toMs and completes the passes that end at toMs.
func (s *Stepper) Advance(toMs float64) error {
	loop := &s.loop
	rounds := 0
	for {
		eventMs, err := s.nextEventMs(math.Nextafter(toMs, -1)) // scaling ticks strictly before toMs
		if err != nil {
			return err
		}
		if eventMs >= toMs {
			break
		}

		rounds++
		if eventMs > loop.nowMs {
			rounds = 0
		}
		if err := s.settle(eventMs, rounds); err != nil {
			return err
		}
		if err := s.withTime(loop.Service.Start(eventMs)); err != nil {
			return err
		}
	}

	if err := s.settle(toMs, 0); err != nil {
		return err
	}
	return s.reportNews()
}

// Decide runs the schedulers at the current time.
func (s *Stepper) Decide() error {
	l := &s.loop
	for rounds := 0; ; rounds++ {
		if err := s.withTime(l.Service.Start(l.nowMs)); err != nil {
			return err
		}
		t, err := s.nextEventMs(l.nowMs)
		if err != nil {
			return err
		}
		if t > l.nowMs {
			return s.reportNews()
		}
		if err := s.settle(l.nowMs, rounds); err != nil {
			return err
		}
	}
}

// settle completes the work that ends at t. rounds counts the earlier calls for the same t.
func (s *Stepper) settle(t float64, rounds int) error {
	l := &s.loop
	if rounds > maxRounds {
		return fmt.Errorf("at %v ms: %w", t, noProgressError(rounds))
	}

	if t > l.nowMs {
		if err := l.takeSamples(math.Nextafter(t, math.Inf(-1))); err != nil {
			return err
		}
		l.nowMs = t
	}

	if err := l.Service.Settle(t, s.reportEnd); err != nil {
		return s.withTime(err)
	}
	return s.withTime(l.runFleetTimers(t))
}

// withTime adds the simulated time to an error.
func (s *Stepper) withTime(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("at %v ms: %w", s.loop.nowMs, err)
}

// Submit offers a call that arrives now. It returns the row number that identifies the call in
// [News].
func (s *Stepper) Submit(o *Offer) (row int32, err error) {
	l := &s.loop
	inputTokens := int32(o.Prompt.Len())
	row = l.Ledger.Open(o.Label, l.nowMs, inputTokens, o.MaxTokens)
	s.openOffers = append(s.openOffers, openOffer{row: row, instanceIndex: -1})

	l.routingRequest = routing.Request{
		Row: row, ID: o.Label.Request, InputTokens: inputTokens, Prompt: o.Prompt, Rank: -1,
		Priority: o.Priority, StrictPriority: o.StrictPriority, Class: o.Class, Adapter: o.Label.Adapter,
		Session: cmp.Or(o.Label.Session, o.Label.Request),
		Task:    cmp.Or(o.Label.Session, o.Label.Request), LastOfTask: o.Label.Session == "", // a session is a task
		LastOfSession: o.Label.Session == "",
		HasImages:     o.Images > 0,
	}
	l.engineRequest = engine.Request{
		Row: row, ID: o.Label.Request, Prompt: o.Prompt, Output: o.Output, Tokenized: o.Tokenized,
		InputTokens: inputTokens, MaxTokens: o.MaxTokens, Images: o.Images, ImageTokens: o.ImageTokens,
		Priority: o.Priority, NoPriority: o.NoPriority, Arrival: float64(row), Adapter: o.Label.Adapter,
	}
	return row, s.withTime(l.Service.Place(&l.routingRequest, &l.engineRequest, l.nowMs))
}

// Cancel ends an offer as if its client had disconnected; no more [News] follows for it. It does
// nothing if the offer has already ended.
func (s *Stepper) Cancel(row int32) error {
	i, ok := s.findOffer(row)
	if !ok {
		return nil
	}

	s.openOffers = slices.Delete(s.openOffers, i, i+1)
	if !s.loop.Ledger.IsOpen(row) { // the request has failed in this instant
		return nil
	}
	return s.withTime(s.loop.Service.Cancel(row, metrics.Cancelled, metrics.ClientCancelled, s.loop.nowMs))
}

// Open returns the number of open offers.
func (s *Stepper) Open() int { return len(s.openOffers) }

// Instances returns all instances, for inspection at NowMs.
func (s *Stepper) Instances() []*cluster.Instance { return s.loop.Service.Instances() }

// Close ends the run. Open offers end as unfinished with the given reason.
func (s *Stepper) Close(reason metrics.Reason) (End, error) {
	end := End{ClockMs: s.loop.nowMs}
	if len(s.openOffers) == 0 {
		return end, s.loop.close("")
	}
	end.Reason = reason
	s.openOffers = nil
	return end, s.loop.abandon(reason, s.loop.nowMs)
}

func (s *Stepper) findOffer(row int32) (i int, ok bool) {
	return slices.BinarySearchFunc(s.openOffers, row, func(o openOffer, row int32) int {
		return cmp.Compare(o.row, row)
	})
}

// reportEnd reports the end of an offer with its remaining tokens.
func (s *Stepper) reportEnd(e cluster.Ended) {
	i, ok := s.findOffer(e.Row)
	if !ok { // cancelled
		return
	}

	numReported := s.openOffers[i].reportedTokens
	s.openOffers = slices.Delete(s.openOffers, i, i+1)
	row := s.loop.Ledger.Row(e.Row)
	s.onNews(News{Row: e.Row, TokenMs: row.TokenMs[numReported:], State: row})
}

// reportNews reports new tokens to onNews, and ended rows to the observer.
func (s *Stepper) reportNews() error {
	s.syncFleet()
	clear(s.openRuns)
	instances := s.Instances()

	// Collect the unfinished token runs of the instances that have completed a pass since the last report.
	for i, in := range instances {
		cursor := &s.passCursors[i]
		cursor.hasNewPasses = in.Complete() > cursor.numPasses
		if cursor.hasNewPasses {
			cursor.numPasses = in.Complete()
			in.OpenRuns(s.openRuns)
		}
	}

	for i := range s.openOffers {
		o := &s.openOffers[i]
		if o.instanceIndex < 0 {
			o.instanceIndex = s.loop.instanceIndex(s.loop.Ledger.Row(o.row))
		}
		if o.instanceIndex < 0 || !s.passCursors[o.instanceIndex].hasNewPasses {
			continue
		}

		s.tokenMs = instances[o.instanceIndex].TokenMs(s.tokenMs[:0], o.row, s.openRuns[o.row], o.reportedTokens)
		if len(s.tokenMs) > 0 {
			o.reportedTokens += len(s.tokenMs)
			s.onNews(News{Row: o.row, TokenMs: s.tokenMs, State: s.loop.Ledger.Row(o.row)})
		}
	}

	return s.loop.flush(false)
}

// instanceIndex returns the index of a request's instance, or -1 if it has none.
func (l *Loop) instanceIndex(row *metrics.Row) int {
	instances := l.Service.Instances() // by (bucket, pool, instance)
	i, ok := slices.BinarySearchFunc(instances, row, func(in *cluster.Instance, r *metrics.Row) int {
		return cmp.Or(
			cmp.Compare(in.Bucket(), r.Bucket),
			cmp.Compare(in.Pool(), r.Pool()),
			cmp.Compare(in.ID(), r.Instance),
		)
	})
	if !ok {
		return -1
	}
	return i
}
