package serve

import (
	"bytes"
	"encoding/json"
	"slices"
)

// maxStops is vLLM's VLLM_MAX_STOP_STRINGS.
const maxStops = 4

// stops holds stop strings, given as one string or a list.
type stops []string

// UnmarshalJSON implements [json.Unmarshaler].
func (s *stops) UnmarshalJSON(raw []byte) error {
	var one *string
	if json.Unmarshal(raw, &one) == nil {
		if one != nil {
			*s = stops{*one}
		}
		return nil
	}
	if json.Unmarshal(raw, (*[]string)(s)) != nil || len(*s) > maxStops {
		return malformed("stop", "stop must be a string or a list of at most %d strings.", maxStops)
	}
	return nil
}

// stopped describes a matched stop condition.
type stopped struct {
	reason    any // stop string or token id
	textBytes int // length of the text to return
}

// applyStops truncates the output after the first stop token or the token that completes a stop
// string. It ignores the first MinTokens tokens.
func (s *Server) applyStops(c *call, q *sampling) {
	if len(q.Stop)+len(q.StopTokenIDs) == 0 {
		return
	}
	text, seen := s.decoder(c), []byte(nil)
	for i, id := range c.output {
		before := len(seen)
		seen = append(seen, text.next([]uint32{id})...)
		if i < int(q.MinTokens) {
			continue
		}
		end, found := q.stopIn(seen, before, id)
		if found {
			c.output = c.output[:i+1]
			c.finish = "stop"
			c.stopped = &end
			return
		}
	}
}

// stopIn checks whether the latest token, id, triggers a stop. Its text starts at bytesBefore. If
// several stop strings match, the first in the request wins, as in vLLM.
func (q *sampling) stopIn(text []byte, bytesBefore int, id uint32) (end stopped, found bool) {
	if slices.Contains(q.StopTokenIDs, int64(id)) {
		end = stopped{id, bytesBefore}
		if q.IncludeStop {
			end.textBytes = len(text)
		}
		return end, true
	}
	for _, stop := range q.Stop {
		from := max(0, bytesBefore-len(stop)+1)
		at := bytes.Index(text[from:], []byte(stop))
		if at < 0 {
			continue
		}
		end = stopped{stop, from + at}
		if q.IncludeStop {
			end.textBytes += len(stop)
		}
		return end, true
	}
	return end, false
}

// stopReason returns the matched stop string or id for the last piece, otherwise nil.
func (c *call) stopReason(p *piece) any {
	if p.finish == nil || c.stopped == nil {
		return nil
	}
	return c.stopped.reason
}
