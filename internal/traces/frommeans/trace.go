package frommeans

import (
	"crypto/sha256"
	"fmt"
	"io"
	"iter"
	"math"
	"strconv"

	"github.com/reprise-sim/reprise/arrival"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// timing says when the calls of a sample are sent.
type timing struct {
	startsMs []float64 // start times of the conversations; nil: they have no times
	pauses   bool      // between the calls of a conversation
	rests    bool      // a pause follows the last call too, as for a user who starts anew
	// untilMs drops the calls that could not start before it, even on a fleet that takes no time.
	untilMs float64
}

// conversations yields the number and the calls of each conversation.
func (s *sample) conversations(when *timing) iter.Seq2[int, []call] {
	return func(yield func(int, []call) bool) {
		rest := s.calls
		for n := 0; len(rest) > 0; n++ {
			turns := 1
			for turns < len(rest) && rest[turns].prevPromptTokens >= 0 {
				turns++
			}
			if !yield(n, when.sent(n, rest[:turns])) {
				return
			}
			rest = rest[turns:]
		}
	}
}

// sent returns the calls of conversation n that are not dropped.
func (w *timing) sent(n int, calls []call) []call {
	if w.startsMs == nil || !w.pauses {
		return calls
	}
	atMs := w.startsMs[n]
	for i := range calls {
		atMs += float64(calls[i].pauseMs)
		if atMs > w.untilMs {
			return calls[:i+1]
		}
	}
	return calls
}

// trace returns the sample as a trace. It builds each task when a pass reaches it.
func (s *sample) trace(when timing) trace.Trace {
	digest := sha256.Sum256(fmt.Append(nil, s.Input, s.Output, s.Cached, s.Spread, s.PauseS, s.SystemPrompt))
	if s.Images > 0 {
		digest = sha256.Sum256(fmt.Append(digest[:], s.Images, s.ImageTokens))
	}
	t := &tasks.Derived{Head: trace.Header{
		Format: Format, Depth: trace.Blocks, BlockSize: s.blockSize(), IDs: trace.IDsGlobal,
		Source: trace.Origin{Format: Format, Digest: fmt.Sprintf("sha256:%x", digest)},
	}}
	r := &t.Counts
	s.prompts = [2]int{math.MaxInt, 0}
	s.answers = s.prompts
	for _, calls := range s.conversations(&when) {
		r.Tasks++
		r.Calls += len(calls)
		for i := range calls {
			r.InputTokens += int64(calls[i].input)
			r.OutputTokens += int64(calls[i].output)
			widen(&s.prompts, calls[i].input)
			widen(&s.answers, calls[i].output)
		}
	}
	r.Rows = r.Calls
	r.ImageCalls = r.Calls * min(1, s.Images)
	r.Independent = r.Calls == r.Tasks && !when.rests
	t.Head.Extended = r.Calls > r.Tasks
	if when.startsMs == nil {
		r.Untimed = r.Tasks
	} else {
		r.LastMs = when.startsMs[r.Tasks-1]
	}
	t.Open = func() (trace.Source, error) {
		src := &source{sample: s, when: &when, unused: uint64(s.SystemPrompt/s.blockSize()) + 1}
		src.next, src.stop = iter.Pull2(s.conversations(&when))
		return src, nil
	}
	return t
}

func widen(ends *[2]int, tokens int32) {
	*ends = [2]int{min(ends[0], int(tokens)), max(ends[1], int(tokens))}
}

// source builds the tasks of a sample. The blocks of the system prompt have the ids from 1.
type source struct {
	*sample
	when   *timing
	next   func() (int, []call, bool)
	stop   func()
	unused uint64 // the next block id
}

func (s *source) Close() error {
	s.stop()
	return nil
}

func (s *source) Next() (*trace.Task, error) {
	n, calls, ok := s.next()
	if !ok {
		return nil, io.EOF
	}
	t := &trace.Task{ID: "t" + strconv.Itoa(n), ReleaseMs: math.NaN(), Nodes: make([]trace.Node, 0, len(calls)+1)}
	if s.when.startsMs != nil {
		t.ReleaseMs = s.when.startsMs[n]
	}
	for turn, c := range calls {
		node := trace.Node{
			ID: t.ID + "/" + strconv.Itoa(turn), Session: t.ID, Kind: trace.LLM, Turn: int32(turn),
			InputTokens: c.input, OutputTokens: c.output, Extends: int32(turn - 1),
		}
		if s.Images > 0 {
			node.Details = &trace.Details{Images: int32(s.Images), ImageTokens: int32(s.ImageTokens)}
		}
		if turn == 0 {
			node.Input = s.firstPrompt(int(c.input))
		} else {
			node.Keep = c.prevPromptTokens
			node.Input = t.Nodes[turn-1].Input.Extend(int(c.prevPromptTokens), s.blocks(int(c.input-c.prevPromptTokens), 0))
			node.After = []trace.Edge{{From: int32(turn - 1), Trigger: trace.Completion, DelayMs: s.pauseMs(calls[turn-1])}}
		}
		t.Nodes = append(t.Nodes, node)
	}
	if last := len(calls) - 1; s.when.rests {
		t.Nodes = append(t.Nodes, trace.Node{
			ID: t.ID + "/pause", Session: t.ID, Kind: trace.Think, DurationMs: s.pauseMs(calls[last]), Extends: -1,
			After: []trace.Edge{{From: int32(last), Trigger: trace.Completion}},
		})
	}
	return t, nil
}

func (s *source) pauseMs(c call) float64 {
	if !s.when.pauses {
		return 0
	}
	return arrival.Micros(float64(c.pauseMs))
}

// firstPrompt returns the tokens with which a conversation begins.
func (s *source) firstPrompt(tokens int) *token.Seq {
	if shared := s.system.Len(); 0 < shared && shared < tokens {
		return s.system.Extend(shared, s.blocks(tokens-shared, 0))
	}
	return s.blocks(tokens, s.SystemPrompt/s.blockSize())
}

// blocks returns so many tokens. They start with some blocks of the system prompt, and the rest is new.
func (s *source) blocks(tokens, ofSystem int) *token.Seq {
	size := s.blockSize()
	ids := make([]uint64, (tokens+size-1)/size)
	for i := range ids {
		ids[i] = uint64(i + 1)
		if i >= ofSystem {
			ids[i] = s.unused
			s.unused++
		}
	}
	return token.Blocks(ids, size, tokens, 0)
}
