package mooncake

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/reprise-sim/reprise/internal/text/advice"
	"github.com/reprise-sim/reprise/trace"
)

// sizeRange is the block sizes that fit all rows so far.
type sizeRange struct{ low, high int64 }

// narrow keeps the sizes for which tokens/size equals blocks.
func (r *sizeRange) narrow(tokens, blocks int64) {
	if tokens >= r.low*(blocks+1) {
		r.low = tokens/(blocks+1) + 1
	}
	if tokens < r.high*blocks {
		r.high = tokens / blocks
	}
}

// best returns a size of the range, a power of two if possible; 0 if it is empty.
func (r sizeRange) best() int64 {
	if r.low > r.high {
		return 0
	}
	if power := int64(1) << bits.Len64(uint64(r.low-1)); power <= r.high {
		return power
	}
	return r.low
}

// sizeFit holds the block sizes that explain the number of ids in the rows of one or all files.
type sizeFit struct {
	file          *trace.Input
	started, full sizeRange
}

func newSizeFit(file *trace.Input) sizeFit {
	all := sizeRange{1, math.MaxInt32}
	return sizeFit{file, all, all}
}

func (s *sizeFit) add(tokens, ids int64) {
	s.full.narrow(tokens, ids)
	switch {
	case tokens > 0 && ids > 0:
		s.started.narrow(tokens-1, ids-1)
	case tokens > 0 || ids > 0:
		s.started.high = 0
	}
}

// best returns the likeliest size and the blocks that ids then cover; 0 if no size fits.
func (s *sizeFit) best() (size int64, cover string) {
	started, full := s.started.best(), s.full.best()
	onlyFullIsPowerOfTwo := full&(full-1) == 0 && started&(started-1) != 0
	if full > 0 && (started == 0 || onlyFullIsPowerOfTwo) {
		return full, trace.CoverFull
	}
	return started, trace.CoverStarted
}

// sizeSearch finds the block size that explains the number of ids in every row.
type sizeSearch struct {
	all     sizeFit
	files   []sizeFit // in the order of validation
	misfits int       // rows that contradict the chosen size
}

func newSizeSearch() sizeSearch { return sizeSearch{all: newSizeFit(nil)} }

func (s *sizeSearch) add(file *trace.Input, tokens, ids int64) {
	i := len(s.files) - 1
	for i >= 0 && s.files[i].file != file {
		i--
	}
	if i < 0 {
		i, s.files = len(s.files), append(s.files, newSizeFit(file))
	}
	s.all.add(tokens, ids)
	s.files[i].add(tokens, ids)
}

// conflict names two files with different block sizes, if no size fits all rows, or returns "".
func (s *sizeSearch) conflict() string {
	if size, _ := s.all.best(); size > 0 {
		return ""
	}
	first, _ := s.files[0].best()
	for _, other := range s.files[1:] {
		if size, _ := other.best(); first > 0 && size > 0 && size != first {
			return fmt.Sprintf("\n  %s has blocks of %d tokens and %s of %d: a trace has one block size (reprise trace mix merges such files)",
				s.files[0].file.Name(), first, other.file.Name(), size)
		}
	}
	return ""
}

// advice suggests options that fit all rows, or returns "".
func (s *sizeSearch) advice() string {
	const form = "\n  block size %d fits all rows if ids cover %s blocks: %s"
	if size, cover := s.all.best(); size > 0 {
		return fmt.Sprintf(form, size, cover, fmt.Sprintf(useBlockSize, fmt.Sprintf("%d --ids-cover %s", size, cover)))
	}
	return ""
}

var useBlockSize = advice.Declare("trace.block_size", "use --block-size %v (trace.block_size, trace.ids_cover)")
