package trace

import (
	"io"
	"sync"
)

// Limits on the batches that the parser goroutine sends to the consumer.
const (
	maxBatchTasks   = 256
	maxBatchBytes   = 1 << 18
	maxBatchesAhead = 2 // channel capacity
)

// taskBatch holds consecutive tasks and the error that followed them, if any.
type taskBatch struct {
	tasks []Task
	err   error
}

// Tasks starts a fresh pass over all tasks.
func (t *rowTrace[R]) Tasks() (Source, error) {
	s, err := t.newStream()
	if err != nil {
		return nil, err
	}
	source := &prefetcher{batches: make(chan *taskBatch, maxBatchesAhead), stop: make(chan struct{})}
	source.parsing.Go(func() { source.parse(s) })
	return source, nil
}

// prefetcher is a Source that parses ahead in a separate goroutine.
type prefetcher struct {
	batches   chan *taskBatch
	stop      chan struct{}
	closeOnce sync.Once
	parsing   sync.WaitGroup
	batch     *taskBatch
	next      int // index of the next task in the batch
}

// parse fills batches until the stream ends or the source is closed.
func (a *prefetcher) parse(s taskStream) {
	defer s.close()
	for {
		// Each task is parsed in place, into the next free slot of the batch.
		b := &taskBatch{tasks: make([]Task, 0, maxBatchTasks)}
		for startBytes := s.bytesRead(); len(b.tasks) < maxBatchTasks && s.bytesRead()-startBytes < maxBatchBytes; {
			n := len(b.tasks)
			b.tasks = b.tasks[:n+1]
			b.err = s.next(&b.tasks[n])
			if b.err != nil {
				b.tasks = b.tasks[:n]
				break
			}
		}

		select {
		case a.batches <- b:
		case <-a.stop:
			return
		}
		if b.err != nil {
			return
		}
	}
}

func (a *prefetcher) Next() (*Task, error) {
	for {
		if a.batch == nil {
			select {
			case a.batch = <-a.batches:
			case <-a.stop:
				return nil, io.ErrClosedPipe
			}
		}

		if a.next < len(a.batch.tasks) {
			a.next++
			return &a.batch.tasks[a.next-1], nil
		}
		if a.batch.err != nil {
			return nil, a.batch.err
		}
		a.batch, a.next = nil, 0
	}
}

// Close ends the pass and waits for the parser goroutine to exit.
func (a *prefetcher) Close() error {
	a.closeOnce.Do(func() { close(a.stop) })
	a.parsing.Wait()
	return nil
}
