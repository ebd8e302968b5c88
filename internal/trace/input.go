package trace

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"
	"weak"

	"github.com/reprise-sim/reprise/internal/base/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/base/files/checksum"
	"github.com/reprise-sim/reprise/internal/trace/internal/linefile"
	"github.com/reprise-sim/reprise/internal/trace/token"
)

// Input is an open file that has not been validated yet. Compression (gzip, zstd) is detected by
// content. The file stays open while the Input or its trace is in use.
type Input struct {
	file       *linefile.File
	fileIndex  int    // 0-based position among the trace's files
	digest     string // "sha256:…", set by validation
	scope      uint64 // hash of the digest
	dataOffset int64  // lines that start before it are the header
	rowCut     linefile.Cut
	checksum   *checksum.Verifier // nil if the format has none; filled by validation
	firstMs    float64            // earliest task release, set by validation

	// These describe a section of a file.
	linesBefore int32
	inheritsCut bool // rowCut follows from that of the whole file

	// Several readers look at the head in turn. A weak pointer keeps a corpus from holding
	// the heads of all its files.
	headMu     sync.Mutex
	cachedHead weak.Pointer[fileHead]
}

// fileHead is the result of [Input.HeadAt].
type fileHead struct {
	text         []byte
	skippedLines int32
}

// OpenInput opens a file. "-" is standard input.
func OpenInput(path string) (*Input, error) {
	f, err := linefile.Open(path)
	if err != nil {
		return nil, atomicfile.HintAtUnfinished(path, err)
	}
	return &Input{file: f}, nil
}

// OpenInputs opens several files.
func OpenInputs(paths ...string) ([]*Input, error) {
	var inputs []*Input
	for _, path := range paths {
		in, err := OpenInput(path)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

// Plain decompresses gzip or zstd data, detected by content, and returns other data unchanged. It
// serves files that are not traces, and fails only on corrupt compression.
func Plain(stored []byte) ([]byte, error) { return linefile.Decompress(stored) }

// Path returns the path passed to [OpenInput].
func (in *Input) Path() string { return in.file.Path() }

// Name returns the input's name for messages.
func (in *Input) Name() string { return linefile.Name(in.file.Path()) }

// Text returns a new reader of the whole input, decompressed and as UTF-8.
func (in *Input) Text() (io.Reader, error) { return in.file.Read(nil) }

// headSize is the number of bytes that format detection reads.
const headSize = 1 << 20

// Head returns the start of the input as UTF-8. It skips a leading byte order mark, blank lines, code
// fence and // comments, and is empty only if the file has nothing else. The caller must not modify
// the result.
func (in *Input) Head() ([]byte, error) {
	head, _, err := in.HeadAt()
	return head, err
}

// HeadAt is like [Input.Head] but also returns the number of skipped lines.
func (in *Input) HeadAt() (text []byte, skipped int32, err error) {
	in.headMu.Lock()
	defer in.headMu.Unlock()
	if h := in.cachedHead.Value(); h != nil {
		return h.text, h.skippedLines, nil
	}

	text, skipped, err = in.readHead()
	if err == nil {
		in.cachedHead = weak.Make(&fileHead{text, skipped})
	}
	return text, skipped, err
}

func (in *Input) readHead() (head []byte, skipped int32, err error) {
	r, err := in.file.Read(nil)
	if err != nil {
		return nil, 0, err
	}
	defer r.Close()

	skipped = in.linesBefore
	for {
		b := bytes.NewBuffer(make([]byte, 0, min(in.file.TextSize(), headSize)+bytes.MinRead))
		_, err := b.ReadFrom(io.LimitReader(r, headSize))
		chunk := b.Bytes()
		if len(chunk) == 0 {
			// An error that follows some text is left to validation, which reports it with its line.
			if err != nil {
				err = fmt.Errorf("%s: %w", in.Name(), err)
			}
			return nil, skipped, err
		}

		// Skip to the first line with content. If the chunk has none, go on with the next chunk.
		head = bytes.TrimPrefix(chunk, []byte("\ufeff"))
		for line := range bytes.Lines(head) {
			if !linefile.IsBlank(line) {
				if rest := bytes.TrimLeft(head, " \t\r"); rest[0] == '{' || rest[0] == '[' {
					head = rest // in a table, a leading tab ends an empty cell
				}
				return slices.Clip(head), skipped, nil
			}
			head = head[len(line):]
			skipped += int32(bytes.Count(line, []byte("\n")))
		}
	}
}

// Scope returns the scope of file-local ids. It depends on the file's content, not its name.
func (in *Input) Scope() uint64 { return in.scope }

// setDigest records the digest of the file's bytes, and derives the file's scope from it.
func (in *Input) setDigest(digest string) {
	in.digest = digest
	in.scope = token.Identity(digest)
}
