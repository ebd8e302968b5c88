package column

import "slices"

// PageLen is how many samples a column keeps in memory.
const PageLen = 1 << 16

// Column is a multiset of samples. Samples must not be NaN. A column is unusable after an error. A
// column is not safe for concurrent use, nor are different columns of one Spill.
type Column struct {
	spill       *Spill
	values      []float64     // in-memory samples
	runs        []weightRun   // their weights
	pages       []spilledPage // spilled samples
	totalWeight int64
	min, max    float64
}

// weightRun is the weight of n consecutive samples.
type weightRun struct{ n, weight int64 }

// spilledPage locates PageLen samples in the file, followed by their weight runs.
type spilledPage struct {
	offset  int64
	numRuns int
}

// New returns an empty column.
func New(s *Spill) *Column { return &Column{spill: s} }

// Of returns a column of a few samples, which stays in memory.
func Of(values []float64) *Column {
	c := New(&Spill{pageLen: max(PageLen, len(values)+1)})
	_ = c.AddEqual(values, 1) // no page is written
	return c
}

// Len returns the total weight of the samples.
func (c *Column) Len() int64 { return c.totalWeight }

// Min returns the smallest sample of a column that is not empty.
func (c *Column) Min() float64 { return c.min }

// Max returns the largest sample of a column that is not empty.
func (c *Column) Max() float64 { return c.max }

// Add adds a sample.
func (c *Column) Add(v float64) error {
	if c.totalWeight == 0 {
		c.min, c.max = v, v
	}
	c.min, c.max = min(c.min, v), max(c.max, v)
	c.reserve(1)
	c.values = append(c.values, v)
	return c.recordWeight(1, 1)
}

// AddEqual adds samples that all have the same weight, which must be positive.
func (c *Column) AddEqual(values []float64, weight int64) error {
	if len(values) == 0 {
		return nil
	}

	lo, hi := c.min, c.max
	if c.totalWeight == 0 {
		lo, hi = values[0], values[0]
	}
	for _, v := range values {
		if v <= lo || v >= hi { // min and max order -0 before 0, as sortKey does
			lo, hi = min(lo, v), max(hi, v)
		}
	}
	c.min, c.max = lo, hi

	for len(values) > 0 {
		n := min(len(values), c.spill.pageLen-len(c.values))
		c.reserve(n)
		c.values = append(c.values, values[:n]...)
		if err := c.recordWeight(n, weight); err != nil {
			return err
		}
		values = values[n:]
	}
	return nil
}

// reserve makes room for n more values. A page reaches its full size in a few steps.
func (c *Column) reserve(n int) {
	if need := len(c.values) + n; need > cap(c.values) {
		c.values = append(make([]float64, 0, min(4*need, c.spill.pageLen)), c.values...)
	}
}

// recordWeight records the weight of the last n values and moves the page to the file if it is full.
func (c *Column) recordWeight(n int, weight int64) error {
	c.totalWeight += int64(n) * weight
	if last := len(c.runs) - 1; last >= 0 && c.runs[last].weight == weight {
		c.runs[last].n += int64(n)
	} else {
		c.runs = append(c.runs, weightRun{int64(n), weight})
	}
	if len(c.values) < c.spill.pageLen {
		return nil
	}

	offset, err := writeItems(c.spill, c.values)
	if err != nil {
		return err
	}
	if _, err := writeItems(c.spill, c.runs); err != nil {
		return err
	}

	c.pages = append(c.pages, spilledPage{offset, len(c.runs)})
	c.values, c.runs = c.values[:0], c.runs[:0]
	return nil
}

// Values calls visit for all samples, in the order in which they were added, in slices whose samples have the same
// weight. visit must not keep or change the slices.
func (c *Column) Values(visit func(values []float64, weight int64)) error {
	return c.visitValues(new(pageBuffer), visit)
}

// pageBuffer holds a page read from the file.
type pageBuffer struct {
	values []float64
	runs   []weightRun
}

// visitValues is like Values but reuses b, which grows on demand.
func (c *Column) visitValues(b *pageBuffer, visit func(values []float64, weight int64)) error {
	for _, p := range c.pages {
		n := c.spill.pageLen
		b.values = slices.Grow(b.values[:0], n)[:n]
		b.runs = slices.Grow(b.runs[:0], p.numRuns)[:p.numRuns]
		if err := readItems(c.spill, p.offset, b.values); err != nil {
			return err
		}
		if err := readItems(c.spill, p.offset+8*int64(n), b.runs); err != nil {
			return err
		}
		visitRuns(b.values, b.runs, visit)
	}

	visitRuns(c.values, c.runs, visit)
	return nil
}

func visitRuns(values []float64, runs []weightRun, visit func(values []float64, weight int64)) {
	for _, r := range runs {
		visit(values[:r.n], r.weight)
		values = values[r.n:]
	}
}
