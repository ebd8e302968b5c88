package journal

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/trace"
)

// Journal is the index of a journal file. Its entries are outlines: they lack ids, text, sampling,
// the tape and all chunk times but the last, which a [Loader] reads when they are needed.
type Journal struct {
	Start   Start
	Entries []Entry // without the first line
	Server  *trace.Server
	Damage  linelog.Damage
	Running bool     // its recorder is still writing
	Notes   []string // warnings from its producer
	// FromSpans is set if the journal was made of OpenTelemetry spans. BareTraces then holds the ids of the traces
	// that are just one call. Such an id names no job, because a job without a root span has one for each call.
	FromSpans  bool
	BareTraces map[string]bool
	Digest     string // identifies the bytes
	file       io.ReaderAt
}

// Open indexes the journal at path. progress, if set, receives the share that has been read. The
// journal must be closed.
func Open(path string, progress func(share float64)) (*Journal, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	j, err := Read(f, func(at int64) {
		if progress != nil {
			progress(min(1, float64(at)/float64(info.Size())))
		}
	})
	if err != nil {
		return nil, errors.Join(invalid.InFile(path, err), f.Close())
	}
	j.Running = linelog.InUse(path)
	return j, nil
}

// Close releases the file.
func (j *Journal) Close() error {
	if c, ok := j.file.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// Read indexes a journal. It skips and lists damaged lines, and rejects input that is not a journal.
// reached receives the offset of each line.
func Read(r io.ReaderAt, reached func(at int64)) (*Journal, error) {
	sum := xxh3.New() // SHA-256 would take longer than all the rest
	j := reader{Journal: &Journal{file: r}, calls: map[int64]*Call{}, ids: map[int64]bool{}}
	var err error
	all := io.TeeReader(io.NewSectionReader(r, 0, math.MaxInt64), sum)
	j.Damage, err = linelog.Scan(all, func(line []byte, at int64, verified bool) bool {
		reached(at)
		return j.take(line, at, verified)
	})
	switch {
	case err != nil:
		return nil, err
	case j.Start.Schema == Schema && j.Start.Version != Version:
		return nil, usererr.New("line 1: the journal has version %d, but this release reads version %d", j.Start.Version, Version).
			Remedy("Finish it with the release of Reprise that recorded it.")
	case j.Start.Schema != Schema && !j.verified:
		return nil, usererr.New("the file is not a recorder's journal, whose line 1 begins with {\"start\":{\"schema\":%q", Schema).
			Remedy("Name the FILE.journal that reprise record left beside its --out FILE.")
	}
	j.link()
	j.Digest = fmt.Sprintf("xxh128:%x", sum.Sum128().Bytes())
	return j.Journal, nil
}

// reader holds the state of Read.
type reader struct {
	*Journal
	decoder
	verified bool // some entry had a checksum
	calls    map[int64]*Call
	ids      map[int64]bool // calls that have a line of ids
}

// take indexes the line at an offset, and reports whether it is intact. verified is set if its checksum matches.
func (j *reader) take(line []byte, at int64, verified bool) bool {
	if !wellFormed(line, verified) {
		return false
	}
	e, ok := j.outline(line, at)
	if !ok {
		return false
	}
	j.verified = j.verified || verified
	switch {
	case e.Start != nil:
		j.Start = *e.Start
	case e.Server != nil:
		j.Server = e.Server
	case e.Spare != nil:
		j.restore(e.Spare)
	case e.Lost == nil || e.Lost.Entries > 0: // every journal has a line for losses, even without any
		j.add(e)
	}
	return true
}

func (j *reader) add(e Entry) {
	if e.Call != nil {
		j.calls[e.Call.Seq] = e.Call
	} else if e.IDs != nil {
		j.ids[e.IDs.Seq] = true
	}
	j.Entries = append(j.Entries, e)
}

// restore puts a spare, the backup of a call's ids and messages, in the place of the original line if that is missing.
func (j *reader) restore(s *Spare) {
	if j.calls[s.Of] == nil {
		c := s.call()
		if !j.ids[s.Of] {
			c.IDs = s.IDs
		}
		j.add(Entry{Call: c})
	}
	if s.IDs != nil && s.IDs.Seq != 0 && !j.ids[s.Of] {
		j.add(Entry{IDs: s.IDs})
	}
}

// link connects each conversation that was stored without its first messages (Cut) to the call that has them.
func (j *reader) link() {
	open := map[*Talk]bool{} // those being linked, to break cycles in a damaged journal
	var link func(c *Call) *Talk
	link = func(c *Call) *Talk {
		if c == nil || c.Talk == nil || open[c.Talk] {
			return nil
		}
		if t := c.Talk; t.Cut {
			t.Cut, open[t] = false, true
			t.link(link(j.calls[t.Base]))
			delete(open, t)
		}
		return c.Talk
	}
	for _, e := range j.Entries {
		link(e.Call)
	}
}
