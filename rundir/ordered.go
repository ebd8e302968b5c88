package rundir

import "slices"

// chunkLen is the number of items formatted together, and inFlight the maximum number of chunks
// being formatted.
const (
	chunkLen = 128
	inFlight = 4
)

// orderedWriter formats items concurrently and writes them in their original order.
type orderedWriter[T any] struct {
	file    *File
	format  func(text []byte, item *T) []byte
	filling *chunk[T]
	pending []*chunk[T] // oldest first
	spare   []*chunk[T]
}

// chunk holds a batch of items and, once done is signalled, their text.
type chunk[T any] struct {
	items []T
	text  []byte
	done  chan struct{}
}

// next returns the slot for the next item.
func (o *orderedWriter[T]) next() *T {
	if o.filling != nil && len(o.filling.items) == chunkLen {
		o.launch()
		o.filling = nil
	}
	if o.filling == nil {
		o.filling = o.chunk()
	}
	c := o.filling
	c.items = c.items[:len(c.items)+1]
	return &c.items[len(c.items)-1]
}

// launch starts formatting the current chunk.
func (o *orderedWriter[T]) launch() {
	if len(o.pending) == inFlight {
		o.writeOldest()
	}
	c := o.filling
	go func() {
		c.text = c.text[:0]
		for i := range c.items {
			c.text = o.format(c.text, &c.items[i])
			if i == 0 { // the others are about as long
				c.text = slices.Grow(c.text, min(len(c.text), 1<<10)*len(c.items))
			}
		}
		c.done <- struct{}{}
	}()
	o.pending = append(o.pending, c)
}

// writeOldest waits for the oldest chunk and writes its text.
func (o *orderedWriter[T]) writeOldest() {
	c := o.pending[0]
	o.pending = append(o.pending[:0], o.pending[1:]...)
	<-c.done
	o.file.Write(c.text)
	clear(c.items)
	c.items = c.items[:0]
	o.spare = append(o.spare, c)
}

// flush writes all pending items.
func (o *orderedWriter[T]) flush() {
	if o.filling != nil {
		o.launch()
		o.filling = nil
	}
	for len(o.pending) > 0 {
		o.writeOldest()
	}
}

// chunk returns an empty chunk, reusing a spare if possible.
func (o *orderedWriter[T]) chunk() *chunk[T] {
	if n := len(o.spare); n > 0 {
		c := o.spare[n-1]
		o.spare = o.spare[:n-1]
		return c
	}
	return &chunk[T]{items: make([]T, 0, chunkLen), done: make(chan struct{}, 1)}
}
