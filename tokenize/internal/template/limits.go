package template

import (
	"fmt"
	"strings"
	"unicode/utf16"

	"github.com/ardanlabs/jinja"
)

// The limits of one render. The tool templates of Hermes and Command R+ recurse for ever on the
// type ["string", "null"].
const (
	maxDepth  = 200        // nested macro calls, and levels of a value
	maxSteps  = 50_000_000 // statements, operators, calls and visited items
	maxRange  = 100_000    // items of range(), as in Jinja2's sandbox
	maxSize   = 32 << 20   // bytes of one value, and of the result
	maxMemory = 256 << 20  // total bytes allocated
)

// Estimated costs in the engine.
const (
	stepBytes   = 64  // string bytes read per step
	itemBytes   = 24  // an item of a list
	objectBytes = 96  // a new string or list in a list, or a member of a dict
	scopeBytes  = 400 // an empty dict, or the variables of a call
	outputShare = 4   // copies of a printed byte while the output grows
)

// budget holds the remaining allowance of one render. Its methods panic when it runs out;
// [Template.Render] recovers.
type budget struct {
	depth, steps, memory int

	kept jinja.Value              // receiver of the pending method call
	sums map[int]*strings.Builder // results of [budget.join], by length
}

func newBudget() *budget {
	return &budget{depth: maxDepth, steps: maxSteps, memory: maxMemory, sums: map[int]*strings.Builder{}}
}

func (b *budget) step(n int) {
	b.steps -= n
	if b.steps < 0 {
		panic(fmt.Sprintf("rendering takes more than %d steps", maxSteps))
	}
}

func (b *budget) allocate(bytes int) {
	b.memory -= bytes
	if b.memory < 0 {
		panic(fmt.Sprintf("rendering takes more than %d MiB of memory", maxMemory>>20))
	}
}

func checkSize(bytes int) int {
	if bytes > maxSize {
		panic(fmt.Sprintf("a value has more than %d MiB", maxSize>>20))
	}
	return bytes
}

// times returns n × bytes and checks it against maxSize without overflowing.
func times(n, bytes int) int {
	return checkSize(int(min(float64(max(0, n))*float64(max(0, bytes)), maxSize+1)))
}

// extent is the deep size of a value. Shared parts count once per reference.
type extent struct {
	bytes, items, depth int
	quoted              bool // strings count with their escapes
}

// inspect charges for reading all of a value. It refuses values that contain themselves.
func (b *budget) inspect(v jinja.Value) extent { return b.measure(v, extent{}) }

// inspectQuoted is inspect for a value that is about to be written with escapes.
func (b *budget) inspectQuoted(v jinja.Value) extent { return b.measure(v, extent{quoted: true}) }

func (b *budget) measure(v jinja.Value, e extent) extent {
	e.add(v, 1)
	b.step(e.items + e.bytes/stepBytes)
	return e
}

func (e *extent) add(v jinja.Value, depth int) {
	e.depth = max(e.depth, depth)
	if depth > maxDepth {
		panic(fmt.Sprintf("a value is nested deeper than %d levels", maxDepth))
	}
	e.items++
	e.bytes = checkSize(e.bytes + itemBytes + e.length(stringOf(v)))
	switch {
	case v.IsList():
		for _, item := range v.AsList().Items {
			e.add(item, depth+1)
		}
	case v.IsDict():
		for _, key := range v.AsDict().Keys {
			e.bytes += e.length(key)
			e.add(v.AsDict().Data[key], depth+1)
		}
	}
}

// length allows six bytes, as in \u0001, for a character that may need an escape.
func (e *extent) length(text string) (n int) {
	if !e.quoted {
		return len(text)
	}
	for _, c := range text {
		n++
		if c < ' ' || c > '~' || strings.ContainsRune(`"'\<>&`, c) {
			n += 6*utf16.RuneLen(c) - 1
		}
	}
	return n
}

// sizeOf returns the shallow size of a value in bytes.
func sizeOf(v jinja.Value) int {
	switch {
	case v.IsList():
		return itemBytes * (1 + v.AsList().Len())
	case v.IsDict():
		return scopeBytes + objectBytes*v.AsDict().Len()
	}
	return len(stringOf(v))
}

// stringOf returns v if it is a string, otherwise "".
func stringOf(v jinja.Value) string {
	if !v.IsString() {
		return ""
	}
	return v.AsString()
}
