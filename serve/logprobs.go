package serve

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"
)

// distribution holds the log probabilities of synthetic output. Tokens are drawn independently from
// a word list, so a token's probability is its frequency in that list.
type distribution struct {
	logprob map[uint32]float64 // natural logarithm
	likely  []uint32           // ids by descending probability, then by id
}

// minLogprob is vLLM's substitute for minus infinity, which JSON lacks.
const minLogprob = -9999

func newDistribution(words []uint32) *distribution {
	times := map[uint32]int{}
	for _, id := range words {
		times[id]++
	}
	o := &distribution{logprob: make(map[uint32]float64, len(times))}
	for id, n := range times {
		o.logprob[id] = math.Round(math.Log(float64(n)/float64(len(words)))*1e6) / 1e6 // rounded to be identical on all machines
		o.likely = append(o.likely, id)
	}
	slices.SortFunc(o.likely, func(a, b uint32) int { return cmp.Or(cmp.Compare(times[b], times[a]), cmp.Compare(a, b)) })
	return o
}

// of returns the log probability of a token.
func (o *distribution) of(id uint32) float64 {
	if p, ok := o.logprob[id]; ok {
		return p
	}
	return minLogprob
}

// rank returns the number of tokens that are at least as likely as id, which is vLLM's definition.
func (o *distribution) rank(id uint32, vocabulary int) int {
	p, drawn := o.logprob[id]
	if !drawn {
		return vocabulary
	}
	n, _ := slices.BinarySearchFunc(o.likely, p, func(other uint32, p float64) int {
		if o.logprob[other] >= p {
			return -1
		}
		return 1
	})
	return n
}

// logprobWriter holds a request's log probability options and the progress of its response.
type logprobWriter struct {
	server       *Server
	distribution *distribution
	top          int  // number of top alternatives
	asIDs        bool // return_tokens_as_token_ids
	offset       int  // text offset of the next token, in characters
}

// maxLogprobs is vLLM's --max-logprobs.
const maxLogprobs = 20

// parseLogprobs returns nil if the request wants no log probabilities. Chats use logprobs as a
// switch and top_logprobs as the count. Other APIs put the count in logprobs.
func (s *Server) parseLogprobs(q *sampling, chat bool) (*logprobWriter, *apiError) {
	if isSet(q.PromptLogprob) {
		return nil, refuse("prompt_logprobs", "prompt_logprobs is not supported by a simulated server.")
	}
	field, asked := "logprobs", q.Logprobs
	if chat {
		switch {
		case isSet(q.Logprobs) && string(q.Logprobs) != "true":
			return nil, refuse("logprobs", "logprobs must be true or false, but is %s. Put a count into top_logprobs.", q.Logprobs)
		case !isSet(q.Logprobs) && isSet(q.TopLogprobs) && string(q.TopLogprobs) != "0":
			return nil, refuse("top_logprobs", "when using `top_logprobs`, `logprobs` must be set to true.")
		case !isSet(q.Logprobs):
			return nil, nil
		}
		field, asked = "top_logprobs", q.TopLogprobs
		if !isSet(asked) {
			asked = json.RawMessage("0")
		}
	}
	if !isSet(asked) {
		return nil, nil
	}
	t := &logprobWriter{server: s, distribution: s.distribution(), asIDs: bool(q.AsIDs)}
	if json.Unmarshal(asked, &t.top) != nil || t.top < 0 {
		return nil, refuse(field, "%s must be a whole number from 0 to %d, but is %s.", field, maxLogprobs, asked)
	}
	if t.top > maxLogprobs {
		return nil, refuse(field, "Requested sample logprobs of %d, which is greater than max allowed: %d", t.top, maxLogprobs)
	}
	return t, nil
}

// topIDs returns the most likely tokens.
func (t *logprobWriter) topIDs() []uint32 {
	return t.distribution.likely[:min(t.top, len(t.distribution.likely))]
}

// name returns the display name and the bytes of a token.
func (t *logprobWriter) name(id uint32) (string, []byte) {
	piece := t.server.options.Tokenizer.AppendPiece(nil, id)
	if t.asIDs {
		return fmt.Sprintf("token_id:%d", id), piece
	}
	return validUTF8(piece), piece
}

// chatLogprobs is the logprobs field of a chat choice.
type chatLogprobs struct {
	Content []chatLogprob `json:"content"`
}

type chatLogprob struct {
	namedLogprob
	Top []namedLogprob `json:"top_logprobs"`
}

type namedLogprob struct {
	Token   string  `json:"token"`
	Logprob float64 `json:"logprob"`
	Bytes   []int   `json:"bytes"`
}

func (t *logprobWriter) chat(ids []uint32) *chatLogprobs {
	if t == nil {
		return nil
	}
	l := &chatLogprobs{Content: []chatLogprob{}}
	for _, id := range ids {
		one := chatLogprob{t.named(id), []namedLogprob{}}
		for _, other := range t.topIDs() {
			one.Top = append(one.Top, t.named(other))
		}
		l.Content = append(l.Content, one)
	}
	return l
}

func (t *logprobWriter) named(id uint32) namedLogprob {
	name, piece := t.name(id)
	n := namedLogprob{name, t.distribution.of(id), make([]int, len(piece))}
	for i, b := range piece {
		n.Bytes[i] = int(b)
	}
	return n
}

// completionLogprobs is the logprobs field of a completion choice.
type completionLogprobs struct {
	Offsets []int                `json:"text_offset"` // in characters
	Chosen  []float64            `json:"token_logprobs"`
	Tokens  []string             `json:"tokens"`
	Top     []map[string]float64 `json:"top_logprobs"` // includes the chosen token
}

// completion returns the log probabilities of the next piece and advances the text offset.
func (t *logprobWriter) completion(ids []uint32) *completionLogprobs {
	if t == nil {
		return nil
	}
	l := &completionLogprobs{[]int{}, []float64{}, []string{}, []map[string]float64{}}
	for _, id := range ids {
		name, piece := t.name(id)
		top := map[string]float64{name: t.distribution.of(id)}
		for _, other := range t.topIDs() {
			name, _ := t.name(other)
			top[name] = t.distribution.of(other)
		}
		l.Offsets, l.Tokens = append(l.Offsets, t.offset), append(l.Tokens, name)
		l.Chosen, l.Top = append(l.Chosen, t.distribution.of(id)), append(l.Top, top)
		t.offset += utf8.RuneCount(piece)
	}
	return l
}

// generatedLogprobs is the logprobs field of /inference/v1/generate.
type generatedLogprobs struct {
	Content []generatedLogprob `json:"content"`
}

type generatedLogprob struct {
	rankedLogprob
	Top []rankedLogprob `json:"top_logprobs"`
}

type rankedLogprob struct {
	TokenID uint32  `json:"token_id"`
	Logprob float64 `json:"logprob"`
	Rank    int     `json:"rank"`
}

func (t *logprobWriter) generated(ids []uint32) *generatedLogprobs {
	if t == nil {
		return nil
	}
	ranked := func(id uint32) rankedLogprob {
		return rankedLogprob{id, t.distribution.of(id), t.distribution.rank(id, t.server.options.Vocabulary)}
	}
	l := &generatedLogprobs{Content: []generatedLogprob{}}
	for _, id := range ids {
		one := generatedLogprob{ranked(id), []rankedLogprob{}}
		for _, other := range t.topIDs() {
			one.Top = append(one.Top, ranked(other))
		}
		l.Content = append(l.Content, one)
	}
	return l
}
