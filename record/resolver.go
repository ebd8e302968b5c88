package record

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/reprise-sim/reprise/record/internal/graph"
	"github.com/reprise-sim/reprise/record/internal/journal"
)

const (
	residentLookups = 64 // calls that wait for ids in memory; further ones wait in the journal
	// Concurrent requests to the server, during the recording and after it.
	resolverWorkers, closingWorkers = 2, 8
)

// resolver finds token ids in the background for calls whose responses had none. It owns the queue of lookups and their
// workers. To bound memory, further lookups are "parked" in the journal's blob file, where [LookUp] also finds them
// after the recorder has ended. A lookup is vital if the trace cannot have the call without it.
type resolver struct {
	r       *Recorder
	tokens  *tokenizers
	backlog backlog
	workers sync.WaitGroup

	mu       sync.Mutex
	wake     sync.Cond
	queue    []turn
	failed   []turn // vital lookups to try once more at the end
	open     int    // lookups in the queue or under way
	resident int    // lookups in memory
	memory   int    // the bytes of those lookups
	closed   bool   // no more calls are accepted
}

// turn is a lookup in the queue: in memory or in the journal.
type turn struct {
	lookup *lookup
	parked *journal.Waiting
	header http.Header // never written to disk
}

func newResolver(r *Recorder) *resolver {
	s := &resolver{r: r, tokens: &tokenizers{r: r}, backlog: newBacklog(r)}
	s.wake.L = &s.mu
	for range resolverWorkers {
		s.workers.Go(s.work)
	}
	return s
}

func (s *resolver) pending() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.open
}

// resolve queues a lookup. If no tokenizer is available, it drops the lookup, or parks a vital one for a later attempt.
func (s *resolver) resolve(l *lookup) {
	t, possible := turn{lookup: l, header: l.header}, s.tokens.any()
	if !possible && !l.Vital {
		return
	}
	if !possible {
		s.r.lose(uncounted)
	}
	if !possible || !s.reserve(l) {
		t.lookup, t.parked = nil, s.backlog.put(l)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case t.lookup == nil && t.parked == nil: // parking failed, and the journal counts the loss
	case possible:
		s.queue, s.open = append(s.queue, t), s.open+1
		s.wake.Signal()
	default:
		s.failed = append(s.failed, t)
	}
}

// reserve reports whether a lookup may wait in memory, and counts it if so.
func (s *resolver) reserve(l *lookup) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isFull := s.resident == residentLookups || s.memory+l.size() > queuedShare*s.r.opts.MaxCallBytes
	if s.closed || isFull {
		return false
	}
	s.resident, s.memory = s.resident+1, s.memory+l.size()
	return true
}

// next waits for a turn. ok is false once the resolver is closed and its queue is empty.
func (s *resolver) next() (t turn, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.queue) == 0 && !s.closed {
		s.wake.Wait()
	}
	if len(s.queue) == 0 {
		return t, false
	}
	t, s.queue[0] = s.queue[0], turn{}
	s.queue = s.queue[1:]
	return t, true
}

// work runs lookups until the resolver is closed. A lookup that fails to settle its call is parked for another attempt.
func (s *resolver) work() {
	for t, ok := s.next(); ok; t, ok = s.next() {
		settled := false
		if s.r.ctx.Err() == nil {
			s.r.guard(func() { settled = s.take(t) })
		}
		if !settled && t.parked == nil {
			t.parked = s.backlog.put(t.lookup)
		}
		s.mu.Lock()
		if t.lookup != nil {
			s.resident, s.memory = s.resident-1, s.memory-t.lookup.size()
		}
		if !settled && t.parked != nil {
			s.failed = append(s.failed, turn{parked: t.parked, header: t.header})
		}
		s.open--
		s.mu.Unlock()
	}
}

// close works off the queue until ctx ends. What is left then stays in the journal, for [LookUp].
func (s *resolver) close(ctx context.Context) {
	s.mu.Lock()
	if s.tokens.any() {
		s.queue, s.open = append(s.queue, s.failed...), s.open+len(s.failed)
	}
	s.closed, s.failed = true, nil
	s.wake.Broadcast()
	s.mu.Unlock()
	for range closingWorkers - resolverWorkers {
		s.workers.Go(s.work)
	}
	await(ctx, &s.workers)
	s.r.stop()
	s.workers.Wait()
}

// take looks up a call's missing ids and writes them to the journal. It reports whether the call is settled, which
// means that it needs no further attempt. A call stays unsettled if a length is still unknown or the lookup was
// cancelled.
func (s *resolver) take(t turn) (settled bool) {
	l := t.lookup
	if l == nil {
		var err error
		l, err = s.backlog.get(t.parked)
		if err != nil {
			s.r.opts.Log("the token ids of a call cannot be looked up: " + err.Error())
			return false
		}
		l.header = t.header
	}
	found, fresh := s.find(l)
	if !found.whole() && s.r.ctx.Err() != nil {
		return false
	}
	if l.Vital && found.lacksLength(l.PromptTokens, l.OutputTokens) {
		s.tellLoss()
		return false
	}
	if !fresh && t.parked == nil { // a parked lookup needs a line even without new ids, to mark it as settled
		return true
	}
	k, coded := s.r.deltas, l.Known
	// A prompt that the journal has already keeps its encoding, because later calls may be stored relative to it.
	if l.Known.InputFrom == "" && found.inputFrom != "" {
		coded = *k.ids(&found)
	}
	coded.Seq = l.Seq
	coded.OutputFrom = found.outputFrom
	coded.Output = journal.Pack(found.output)
	if s.r.append(&journal.Entry{IDs: &coded}) && fresh && found.inputFrom != "" {
		k.learnIDs(l.Seq, &found)
	}
	return true
}

// tellLoss logs that a lookup left a call without its lengths, but only while traffic passes. Later the [Result] says
// so.
func (s *resolver) tellLoss() {
	if s.r.traffic.Err() == nil && s.r.proxy != nil {
		s.r.lose(uncounted)
	}
}

// find returns a call's ids, and whether any of them are new.
func (s *resolver) find(l *lookup) (found ids, fresh bool) {
	found = ids{
		input: l.Prompt, output: journal.Unpack(l.Known.Output),
		inputFrom: l.Known.InputFrom, outputFrom: l.Known.OutputFrom, images: l.Images,
	}
	if found.inputFrom == "" {
		if prompt, from := s.tokens.prompt(l); agrees(prompt, l.PromptTokens) {
			found.input = prompt
			found.inputFrom = from
			fresh = true
		}
	}
	if found.outputFrom == "" {
		if output, from := s.tokens.output(l, found.input); output != nil {
			found.output = output
			found.outputFrom = from
			fresh = true
		}
	}
	return found, fresh
}

// LookUp finds the ids of the calls that wait in the journal of an ended recording, and adds them to
// it. It asks o.Upstream with the credentials in header, unless o.IDs is [IDsLocal], and then
// o.Tokenizer. It stops when ctx ends.
func LookUp(ctx context.Context, o Options, header http.Header) error {
	j, err := journal.Open(o.Journal, nil)
	if err != nil {
		return err
	}
	defer j.Close()
	waiting := graph.Build(j).Waiting
	if len(waiting) == 0 {
		return nil
	}
	w, err := journal.Reopen(o.Journal, j)
	if err != nil {
		return err
	}
	r := newRecorder(o, w)
	defer r.deltas.close()
	r.ids.mu.Lock()
	for _, one := range waiting {
		r.ids.failed = append(r.ids.failed, turn{parked: one, header: header})
	}
	r.ids.mu.Unlock()
	r.ids.close(ctx)
	if err := w.Close(); err != nil {
		return notWritten{fmt.Errorf("%s: %w", o.Journal, err)}
	}
	return nil
}
