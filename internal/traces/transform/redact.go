package transform

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// Redact removes messages, tool arguments, tool results and the text in sampling settings. With a salt
// it also replaces ids, one to one; token ids stay within the trace's vocabulary. It then drops expert
// ids too, since they depend on the tokens.
func Redact(t trace.Trace, salt string) (trace.Source, error) {
	if t.Header().TextOnly {
		return nil, usererr.New("the trace has text but no tokens, so nothing would be left to replay").Remedy(addTokenizer)
	}
	c := cipher{key: token.Identity(salt), to: map[uint32]uint32{}, taken: map[uint32]bool{}}
	if salt != "" {
		err := trace.Each(t, func(task *trace.Task) error {
			c.largest = slices.Max(append(vocabulary(task), c.largest))
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	src, err := t.Tasks()
	if err != nil {
		return nil, err
	}
	var cacheSalts tasks.SaltAliases
	return tasks.Map(trace.Redact(src), func(task *trace.Task) bool {
		for i := range task.Nodes {
			if d := task.Nodes[i].Details; d != nil {
				d.Sampling = numericSettings(d.Sampling, salt == "", &cacheSalts)
				if salt != "" {
					d.Experts = nil
				}
			}
		}
		if salt != "" {
			rewrite(task, sameName, nil, c.leaf)
		}
		return true
	}), nil
}

var onlyIDs = regexp.MustCompile(`^(\[[\d\s,]*\]|\{(\s*"\d+"\s*:[-\d.\s]+,?)*\})$`)

// numericSettings keeps the numbers and booleans of a sampling object, and with ids also its lists and
// maps of token ids. A cache salt is replaced by its alias.
func numericSettings(sampling json.RawMessage, ids bool, cacheSalts *tasks.SaltAliases) json.RawMessage {
	var kept []string
	for key, v := range gjson.ParseBytes(sampling).ForEach {
		if key.Str == tasks.SaltField && v.Str != "" {
			kept = append(kept, key.Raw+":"+cacheSalts.JSON(v.Str))
		} else if key.Type == gjson.String && (v.Type == gjson.Number || v.IsBool() || ids && onlyIDs.MatchString(v.Raw)) {
			kept = append(kept, key.Raw+":"+v.Raw)
		}
	}
	if kept == nil {
		return nil
	}
	return json.RawMessage("{" + strings.Join(kept, ",") + "}")
}

// cipher is a permutation of the token ids up to largest, drawn as ids appear.
type cipher struct {
	key     uint64
	largest uint32
	to      map[uint32]uint32
	taken   map[uint32]bool
}

func (c *cipher) leaf(_, _ int, l token.Leaf) token.Leaf {
	l.BlockIDs = mapIDs(l.BlockIDs, func(_ int, id uint64) uint64 { return tasks.BlockID(c.key, id) })
	l.Tokens = mapIDs(l.Tokens, func(_ int, id uint32) uint32 {
		to, ok := c.to[id]
		for h := uint64(id); !ok; {
			h = tasks.BlockID(c.key, h)
			to = uint32(h % (uint64(c.largest) + 1))
			if !c.taken[to] {
				c.to[id] = to
				c.taken[to] = true
				ok = true
			}
		}
		return to
	})
	return l
}
