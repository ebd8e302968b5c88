package mooncake

import (
	"math"
	"math/bits"

	"github.com/reprise-sim/reprise/internal/text/usererr"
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

// withRemedy adds to err the options that fit all rows, or else two files with different block sizes.
func (s *sizeSearch) withRemedy(err error) error {
	if size, cover := s.all.best(); size > 0 {
		return usererr.Of(err).Advise("trace.block_size", "Use --block-size %d --ids-cover %s, which fits all rows.", size, cover)
	}

	first, _ := s.files[0].best()
	for _, other := range s.files[1:] {
		if size, _ := other.best(); first > 0 && size > 0 && size != first {
			return usererr.Of(err).Remedy("Merge the files with reprise trace mix, because %s has blocks of %d tokens and %s of %d.",
				s.files[0].file.Name(), first, other.file.Name(), size)
		}
	}
	return err
}
