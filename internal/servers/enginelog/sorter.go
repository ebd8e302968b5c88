package enginelog

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"io"
	"os"
	"slices"

	"github.com/klauspost/compress/s2"
)

// lineSorter orders more lines by time than memory would hold. It compresses them in sorted runs, and merges
// the runs. Lines of equal time keep the order in which they were added. The fields of Line must be exported.
type lineSorter[Line any] struct {
	isReversed bool // of lines with equal times, the last one added comes first

	runs         []*io.SectionReader
	spillFile    *os.File // holds the later runs; the garbage collector closes it
	spilledBytes int64
	pending      []timedLine[Line] // in no run yet
	pendingBytes int
	numLines     int
	err          error
}

type timedLine[Line any] struct {
	Time     int64
	Position int
	Line     Line
}

const (
	sortedRunBytes    = 8 << 20
	maxRunsInMemory   = 4
	lineOverheadBytes = 64 // what a line takes in memory beside its text
	// The reader of each run holds one block.
	sortedBlockBytes = 64 << 10
)

func (s *lineSorter[Line]) add(time int64, line Line, textBytes int) {
	s.pending = append(s.pending, timedLine[Line]{time, s.numLines, line})
	s.numLines++

	s.pendingBytes += textBytes + lineOverheadBytes
	if s.pendingBytes >= sortedRunBytes {
		s.compressPending()
	}
}

func (s *lineSorter[Line]) compare(a, b timedLine[Line]) int {
	byPosition := cmp.Compare(a.Position, b.Position)
	if s.isReversed {
		byPosition = -byPosition
	}
	return cmp.Or(cmp.Compare(a.Time, b.Time), byPosition)
}

// compressPending turns the pending lines into a run.
func (s *lineSorter[Line]) compressPending() {
	if len(s.pending) == 0 {
		return
	}
	slices.SortFunc(s.pending, s.compare)

	var run bytes.Buffer
	compressor := s2.NewWriter(&run, s2.WriterConcurrency(1), s2.WriterBlockSize(sortedBlockBytes))
	encoder := gob.NewEncoder(compressor)
	for i := range s.pending {
		s.err = cmp.Or(s.err, encoder.Encode(&s.pending[i]))
	}
	s.err = cmp.Or(s.err, compressor.Close())

	s.runs = append(s.runs, s.store(run.Bytes()))
	s.pending = nil
	s.pendingBytes = 0
}

// store keeps the first runs in memory, and the others in a temporary file if one can be written.
func (s *lineSorter[Line]) store(run []byte) *io.SectionReader {
	if len(s.runs) == maxRunsInMemory {
		if file, err := os.CreateTemp("", "reprise-*"); err == nil {
			_ = os.Remove(file.Name()) // best effort: some systems cannot unlink an open file
			s.spillFile = file
		}
	}

	size := int64(len(run))
	if s.spillFile != nil {
		offset := s.spilledBytes
		if _, err := s.spillFile.WriteAt(run, offset); err == nil {
			s.spilledBytes += size
			return io.NewSectionReader(s.spillFile, offset, size)
		}
	}
	return io.NewSectionReader(bytes.NewReader(run), 0, size)
}

// each calls read for all lines in order. It may be called again.
func (s *lineSorter[Line]) each(read func(Line) error) error {
	s.compressPending()

	var queue []runCursor[Line]
	for _, run := range s.runs {
		text := s2.NewReader(io.NewSectionReader(run, 0, run.Size()), s2.ReaderMaxBlockSize(sortedBlockBytes))
		queue = s.enqueueNext(queue, gob.NewDecoder(text))
	}

	for len(queue) > 0 && s.err == nil {
		earliest := queue[len(queue)-1]
		if err := read(earliest.next.Line); err != nil {
			return err
		}
		queue = s.enqueueNext(queue[:len(queue)-1], earliest.rest)
	}
	return s.err
}

// runCursor is the unread part of a run.
type runCursor[Line any] struct {
	next timedLine[Line]
	rest *gob.Decoder
}

// enqueueNext reads a run's next line, if any, and inserts the run into queue,
// which is sorted with the earliest line last.
func (s *lineSorter[Line]) enqueueNext(queue []runCursor[Line], run *gob.Decoder) []runCursor[Line] {
	cursor := runCursor[Line]{rest: run}
	err := run.Decode(&cursor.next)
	if err == io.EOF {
		return queue
	}
	s.err = cmp.Or(s.err, err)

	index, _ := slices.BinarySearchFunc(queue, cursor, func(a, b runCursor[Line]) int {
		return s.compare(b.next, a.next)
	})
	return slices.Insert(queue, index, cursor)
}
