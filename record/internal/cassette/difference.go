package cassette

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/record/internal/wire"
)

// difference is a part of a request that does not match the recording.
type difference struct {
	what, got, recorded string
	parts               [2]*part // the request's and the recorded one; nil for a field, and for a part that one side lacks
}

// differences compares a request with a recorded one: first its fields, by name, and then its messages.
func (r *request) differences(recorded *request) (all []difference) {
	names := maps.Clone(r.fields)
	maps.Copy(names, recorded.fields)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if got, want := r.fields[name], recorded.fields[name]; got.digest != want.digest && !wire.Omitted(name, recorded.samplingVersion) {
			all = append(all, difference{what: name, got: got.text, recorded: want.text})
		}
	}
	return slices.Concat(all, listDifferences("system message", sequence(r.system), sequence(recorded.system)),
		listDifferences("message", sequence(r.messages), sequence(recorded.messages)))
}

// listDifferences compares two conversations turn by turn, so that an extra message does not shift the later ones. A
// turn begins with each assistant message. Tool results must also answer the same tool call (answers).
func listDifferences(name string, got, recorded []positionedPart) (all []difference) {
	for len(got)+len(recorded) > 0 {
		var g, r positionedPart
		extra := len(recorded) == 0 || len(got) > 0 && got[0].before(recorded[0])
		lacking := len(got) == 0 || len(recorded) > 0 && recorded[0].before(got[0])
		if !lacking {
			g, got = got[0], got[1:]
		}
		if !extra {
			r, recorded = recorded[0], recorded[1:]
		}
		if extra || lacking || !g.equals(r) {
			all = append(all, difference{fmt.Sprint(name, " ", cmp.Or(g.number, r.number)), g.json(), r.json(), [2]*part{g.part, r.part}})
		}
	}
	return all
}

func (p positionedPart) equals(other positionedPart) bool {
	return p.Digest == other.Digest && p.Rest == other.Rest && p.answers == other.answers
}

// before reports whether p comes earlier than other, the next part of the other conversation, and so has no
// counterpart.
func (p positionedPart) before(other positionedPart) bool {
	if p.turn != other.turn {
		return p.turn < other.turn
	}
	return p.answers == 0 && other.answers != 0 // p is no tool result, and other is one
}

func (p positionedPart) json() string {
	if p.part == nil {
		return ""
	}
	return p.Raw
}

// common returns the length of the common prefix in bytes.
func (d difference) common() (n int) {
	for n < min(len(d.got), len(d.recorded)) && d.got[n] == d.recorded[n] {
		n++
	}
	return n
}

// size returns how many bytes differ, between the common start and the common end. It is at least 1.
func (d difference) size() int {
	if got, recorded := d.texts(); got != recorded {
		d.got = got
		d.recorded = recorded
	}
	got, recorded := d.got[d.common():], d.recorded[d.common():]
	for got != "" && recorded != "" && got[len(got)-1] == recorded[len(recorded)-1] {
		got = got[:len(got)-1]
		recorded = recorded[:len(recorded)-1]
	}
	return max(1, len(got), len(recorded))
}

// texts returns the texts of two differing messages, or "" if either is missing.
func (d difference) texts() (got, recorded string) {
	if d.parts[0] == nil || d.parts[1] == nil {
		return "", ""
	}
	return strings.Join(d.parts[0].texts(), "\n"), strings.Join(d.parts[1].texts(), "\n")
}

// framed reports whether either message is more than a role and a string.
func (d difference) framed() bool {
	return slices.ContainsFunc(d.parts[:], func(p *part) bool {
		return p.Role == wire.Tool || gjson.Get(p.Raw, "id").Exists() || gjson.Get(p.Raw, "content").Type != gjson.String
	})
}

// key identifies a difference, however later requests spell its messages.
func (d difference) key() [2]uint64 {
	if d.parts[0] != nil && d.parts[1] != nil {
		return [2]uint64{d.parts[0].Digest, d.parts[1].Digest}
	}
	return [2]uint64{xxh3.HashString(d.got), xxh3.HashString(d.recorded)}
}

// String shows both sides around their first difference. For messages whose texts differ, it shows only the texts,
// because the JSON around them may differ earlier, in an id.
func (d difference) String() string {
	if got, recorded := d.texts(); got != recorded && d.framed() {
		d.got = strconv.Quote(got)
		d.recorded = strconv.Quote(recorded)
	}
	const before, width = 40, 100
	from := max(0, d.common()-before)
	excerpt := func(text string) string {
		shown := strings.ToValidUTF8(text[from:min(len(text), from+width)], "")
		if from > 0 {
			shown = "…" + shown
		}
		if len(text) > from+width {
			shown += "…"
		}
		return cmp.Or(shown, "nothing")
	}
	return fmt.Sprintf("%s: got %s, recorded %s", d.what, excerpt(d.got), excerpt(d.recorded))
}
