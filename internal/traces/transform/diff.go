package transform

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/traces/tasks"
	"github.com/reprise-sim/reprise/token"
	"github.com/reprise-sim/reprise/trace"
)

// Difference lists the differences between two traces.
type Difference struct {
	Header  []Change `json:"header"`
	OnlyA   []string `json:"only_in_a"` // ids of tasks
	OnlyB   []string `json:"only_in_b"`
	Changed []Change `json:"changed"` // the first change in each task
	Same    int      `json:"same_tasks"`
}

// Change is a native-format field that differs between the traces.
type Change struct {
	Task  string `json:"task,omitempty"`
	Node  string `json:"node,omitempty"`
	Field string `json:"field"`
	A     string `json:"a"`
	B     string `json:"b"`
}

// Diff compares tasks with equal ids by their native encoding, so the traces may be in different
// formats. It holds the first trace in memory.
func Diff(a, b trace.Trace) (*Difference, error) {
	tasksOfA, err := tasks.All(a)
	if err != nil {
		return nil, err
	}

	diff := &Difference{
		Header:  headerChanges(a.Header(), b.Header()),
		OnlyA:   []string{},
		OnlyB:   []string{},
		Changed: []Change{},
	}
	unmatched := make(map[string]*trace.Task, len(tasksOfA))
	for _, t := range tasksOfA {
		unmatched[t.ID] = t
	}

	hasLocalIDs := func(t trace.Trace) bool {
		return cmp.Or(t.Header().IDs, trace.IDsGlobal) != trace.IDsGlobal
	}
	printerA := newPrinter(a.Header(), hasLocalIDs(a) || hasLocalIDs(b))
	printerB := newPrinter(b.Header(), hasLocalIDs(a) || hasLocalIDs(b))
	err = trace.Each(b, func(t *trace.Task) error {
		other := unmatched[t.ID]
		if other == nil {
			diff.OnlyB = append(diff.OnlyB, t.ID)
			return nil
		}
		delete(unmatched, t.ID)
		diff.compareTask(t.ID, printerA.lines(other), printerB.lines(t))
		return errors.Join(printerA.err, printerB.err)
	})

	for _, t := range tasksOfA {
		if unmatched[t.ID] != nil {
			diff.OnlyA = append(diff.OnlyA, t.ID)
		}
	}
	return diff, err
}

// headerChanges compares two headers, ignoring Source.
func headerChanges(a, b trace.Header) []Change {
	a.Source, b.Source = trace.Origin{}, trace.Origin{}
	before := gjson.Parse(newPrinter(a, false).text.String())
	after := gjson.Parse(newPrinter(b, false).text.String())
	return append([]Change{}, diffJSON("", before, after)...)
}

func (d *Difference) compareTask(task string, a, b []string) {
	for i := range min(len(a), len(b)) { // the last line of each is empty
		x, y := gjson.Parse(a[i]), gjson.Parse(b[i])
		node := cmp.Or(x.Get("id").Str, y.Get("id").Str)
		changes := diffJSON("", x, y)
		if x.Exists() != y.Exists() {
			changes = []Change{{Field: "nodes", A: strconv.Itoa(len(a) - 1), B: strconv.Itoa(len(b) - 1)}}
		}
		if len(changes) > 0 {
			changes[0].Task, changes[0].Node = task, node
			d.Changed = append(d.Changed, changes[0])
			return
		}
	}
	d.Same++
}

// diffJSON lists the fields in which two JSON values differ.
// In a list it stops at the first differing element.
func diffJSON(path string, a, b gjson.Result) (changes []Change) {
	switch {
	case a.Raw == b.Raw:
		return nil
	case a.IsObject() && b.IsObject():
		x, y := a.Map(), b.Map()

		// A key of both objects comes up twice. Deleting it makes the second comparison find nothing.
		for _, key := range append(a.Get("@keys").Array(), b.Get("@keys").Array()...) {
			changes = append(changes, diffJSON(strings.TrimPrefix(path+"."+key.Str, "."), x[key.Str], y[key.Str])...)
			delete(x, key.Str)
			delete(y, key.Str)
		}
		return changes
	case a.IsArray() && b.IsArray():
		// The added empty elements make a difference in length show as a change.
		x, y := append(a.Array(), gjson.Result{}), append(b.Array(), gjson.Result{})
		for i := 0; i < min(len(x), len(y)) && changes == nil; i++ {
			changes = diffJSON(fmt.Sprintf("%s[%d]", path, i), x[i], y[i])
		}
		return changes
	}

	x, y := []rune(a.Raw), []rune(b.Raw)
	from := max(0, lists.CommonPrefixLen(x, y)-excerptLength/2)
	return []Change{{Field: path, A: excerpt(x, from), B: excerpt(y, from)}}
}

const excerptLength = 48

func excerpt(text []rune, from int) string {
	shown := cmp.Or(string(text[from:min(len(text), from+excerptLength)]), "nothing")
	if from > 0 {
		shown = "…" + shown
	}
	if from+excerptLength < len(text) {
		shown += "…"
	}
	return shown
}

// taskPrinter writes tasks in the native format. Local block ids mean nothing outside their
// file, so with renumber they count from 0 in each task.
type taskPrinter struct {
	text     strings.Builder
	writer   *trace.Writer
	renumber bool
	err      error
}

func newPrinter(h trace.Header, renumber bool) *taskPrinter {
	p := &taskPrinter{renumber: renumber}
	if renumber {
		h.IDs = trace.IDsGlobal
	}
	p.writer, p.err = trace.NewWriter(&p.text, h)
	if p.err == nil {
		p.err = p.writer.Close() // only flushes
	}
	return p
}

func (p *taskPrinter) lines(t *trace.Task) []string {
	if p.err != nil {
		return nil
	}

	if numbers := map[uint64]uint64{}; p.renumber {
		rewriteTask(t, sameName, nil, func(_, _ int, l token.Leaf) token.Leaf {
			l.Scope, l.BlockIDs = 0, mapIDs(l.BlockIDs, func(_ int, id uint64) uint64 {
				if _, ok := numbers[id]; !ok {
					numbers[id] = uint64(len(numbers))
				}
				return numbers[id]
			})
			return l
		})
	}

	p.text.Reset()
	p.err = errors.Join(p.writer.Write(t), p.writer.Close())
	return strings.Split(p.text.String(), "\n")
}
