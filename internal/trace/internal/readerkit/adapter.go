package readerkit

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/trace"
)

// AdapterName returns the LoRA adapter that a cell names, or "" if the cell stands for the base model.
func AdapterName(cell string) string {
	cell = strings.TrimSpace(cell)
	if !LikeAdapter.Fits(cell) {
		return ""
	}
	return cell
}

// AdapterRank orders the fields that look like an adapter, from 0 for the best. A name comes before a path or a number,
// because servers list their adapters by name. Any other field has the rank -1.
func AdapterRank(name string) int {
	if guessWorkKind(name) != LikeAdapter {
		return -1
	}
	words := SplitWords(name)
	return 1 + slices.Index([]string{"path", "id", "request"}, words[len(words)-1])
}

// AdapterFinder finds the adapter in JSON rows. The zero value is ready.
type AdapterFinder struct {
	ignored    *lazyregexp.Regexp // see [UnreadFields].Known
	rankByPath map[string]int
}

// adapterMarks holds a part of each spelling of an adapter's field, so that most rows need no parsing.
var adapterMarks = [][]byte{
	[]byte("lora"), []byte("Lora"), []byte("RA"), []byte("dapter"), []byte("DAPTER"),
}

// Find returns the adapter that a JSON object names, or "". It searches nested objects, but no lists.
func (f *AdapterFinder) Find(object []byte) string {
	isInObject := func(mark []byte) bool { return bytes.Contains(object, mark) }
	if !slices.ContainsFunc(adapterMarks, isInObject) {
		return ""
	}

	adapter, _ := f.search(laxjson.Parse(object), "")
	return strings.Clone(adapter)
}

// search returns the adapter in the best field of an object, whose fields' paths start with prefix.
func (f *AdapterFinder) search(object gjson.Result, prefix string) (bestAdapter string, bestRank int) {
	for key, value := range object.ForEach {
		path := prefix + key.Str
		adapter := ""
		rank := f.rankOf(path)
		if value.IsObject() && strings.Count(path, ".") < maxUnreadDepth {
			adapter, rank = f.search(value, path+".")
		} else if rank >= 0 {
			adapter = AdapterName(laxjson.Original(value.String()))
		}

		if adapter != "" && (bestAdapter == "" || rank < bestRank) {
			bestAdapter, bestRank = adapter, rank
		}
	}
	return bestAdapter, bestRank
}

func (f *AdapterFinder) rankOf(path string) int {
	if rank, isKnown := f.rankByPath[path]; isKnown {
		return rank
	}

	rank := AdapterRank(path)
	if f.ignored != nil && f.ignored.MatchString(strings.ToLower(path)) {
		rank = -1
	}

	if f.rankByPath == nil {
		f.rankByPath = map[string]int{}
	}
	if len(f.rankByPath) < maxUnreadFields {
		f.rankByPath[strings.Clone(path)] = rank
	}
	return rank
}

// AdapterOf returns the adapter of an entry in a row's list of calls. An entry that names none has that of its row.
func (p *Pass) AdapterOf(entry []byte) string {
	if adapter := p.adapterFinder.Find(entry); adapter != "" {
		return adapter
	}
	return p.rowAdapter
}

// SetAdapter gives a call an adapter, unless the name is empty.
func (p *Pass) SetAdapter(n *trace.Node, name string) {
	if name != "" {
		p.Details(n).Adapter = name
	}
}

// adapterColumnsOf returns the columns of a table that look like an adapter, best first.
func adapterColumnsOf(names []string) []string {
	columns := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return AdapterRank(name) < 0 })
	slices.SortStableFunc(columns, func(a, b string) int { return AdapterRank(a) - AdapterRank(b) })
	return columns
}

// adapter returns the adapter that a row of a table names, or "".
func (c *Cells) adapter() string {
	for _, column := range c.adapterColumns {
		if name := AdapterName(c.Name(column)); name != "" {
			return strings.Clone(name)
		}
	}
	return ""
}
