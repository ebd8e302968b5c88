package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/linelog"
	"github.com/reprise-sim/reprise/trace"
)

// Journal is a parsed journal file.
type Journal struct {
	Start   Start
	Entries []Entry // without the first line
	Server  *trace.Server
	Damage  linelog.Damage
	Running bool     // its recorder is still writing
	Notes   []string // warnings from its producer
	Digest  string   // "sha256:…" of the bytes
}

// Open reads the journal at path.
func Open(path string) (*Journal, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	j, err := Read(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	j.Running = linelog.InUse(path)
	return j, nil
}

// Read parses a journal. It skips and lists damaged lines, and rejects input that is not a journal.
func Read(r io.Reader) (*Journal, error) {
	sum := sha256.New()
	j := reader{calls: map[int64]*Call{}, ids: map[int64]bool{}}
	var err error
	switch j.Damage, err = linelog.Read(io.TeeReader(r, sum), j.take); {
	case err != nil:
		return nil, err
	case j.Start.Schema == Schema && j.Start.Version != Version:
		return nil, fmt.Errorf("line 1: version %d, expected %d", j.Start.Version, Version)
	case j.Start.Schema != Schema && !j.verified:
		return nil, fmt.Errorf("line 1: expected {\"start\":{\"schema\":%q, …", Schema)
	}
	for _, e := range j.Entries {
		j.join(e.Call)
	}
	j.Digest = "sha256:" + hex.EncodeToString(sum.Sum(nil))
	return &j.Journal, nil
}

// reader holds the state of Read.
type reader struct {
	Journal
	verified bool // some entry had a checksum
	calls    map[int64]*Call
	ids      map[int64]bool // calls that have a line of ids
}

func (j *reader) take(line []byte, verified bool) bool {
	e, ok := parse(line, verified)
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
	case e.Lost == nil || e.Lost.Entries > 0:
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

// restore uses a spare copy if its original is missing.
func (j *reader) restore(s *Spare) {
	if j.calls[s.Of] == nil {
		c := &Call{Seq: s.Of, Outcome: Failed, Reason: Damaged, Input: -1, Output: -1, Cached: -1, Talk: s.Talk, Experts: s.Experts}
		if !j.ids[s.Of] {
			c.IDs = s.IDs
		}
		j.add(Entry{Call: c})
	}
	if s.IDs != nil && s.IDs.Seq != 0 && !j.ids[s.Of] {
		j.add(Entry{IDs: s.IDs})
	}
}

// join completes the conversation of a call from the calls that it builds on.
func (j *reader) join(c *Call) *Talk {
	if c == nil || c.Talk == nil {
		return nil
	}
	if t := c.Talk; t.Cut {
		t.Cut = false // cleared first, to break cycles
		t.join(j.join(j.calls[t.Base]))
	}
	return c.Talk
}

// parse decodes a line. It replaces invalid UTF-8, which agents send and servers accept but traces
// forbid. Older journals have no checksums, so it accepts an unverified line with exactly one
// member; a line with a bad checksum has two.
func parse(line []byte, verified bool) (e Entry, ok bool) {
	if !utf8.Valid(line) {
		line = bytes.ToValidUTF8(line, []byte("\ufffd"))
	}
	if json.Unmarshal(line, &e) != nil || !verified && len(gjson.ParseBytes(line).Map()) != 1 {
		return e, false
	}
	n := 0
	for _, set := range []bool{e.Start != nil, e.Begin != nil, e.Call != nil, e.IDs != nil, e.Mark != nil, e.Lost != nil, e.End != nil, e.Server != nil, e.Spare != nil} {
		if set {
			n++
		}
	}
	return e, n == 1
}
