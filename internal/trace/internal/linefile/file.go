package linefile

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"hash"
	"io"
	"os"
	"time"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/parquetcsv"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// File is open for reading until it is garbage collected.
type File struct {
	path         string
	rawFile      *os.File // the bytes as stored
	size         int64
	modTime      time.Time
	compression  textfile.Compression
	encoding     textfile.Encoding
	isParquet    bool     // the text is the table as CSV
	unpackedFile *os.File // the text of a file that is not stored as plain UTF-8, nil before Unpack
	unpackedSize int64

	whole  *File // the file of which this is a section, or nil
	offset int64 // of a section in rawFile, which then holds plain text
}

// Open opens a file; "-" is standard input. Input that cannot be reread, such as a pipe, is copied to
// an unlinked temporary file.
func Open(path string) (*File, error) {
	stream, err := input.Stream(path)
	if err != nil {
		return nil, err
	}

	// Standard input is no file, and neither is a pipe whose start has been peeked at.
	f, isFile := stream.(*os.File)
	if !isFile {
		defer stream.Close()
		return spoolToTemp(path, stream)
	}

	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = usererr.New("%s is a folder, but must be a file", path)
	}
	if err != nil {
		f.Close()
		return nil, err
	}

	if !info.Mode().IsRegular() {
		defer f.Close()
		return spoolToTemp(path, f)
	}
	return newFile(path, f)
}

// spoolToTemp copies the rest of r to a temporary file and opens that.
func spoolToTemp(path string, r io.Reader) (*File, error) {
	f, err := createUnlinkedTemp()
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(f, r); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: %w", Name(path), err)
	}
	return newFile(path, f)
}

func newFile(path string, f *os.File) (*File, error) {
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}

	file := &File{path: path, rawFile: f, size: info.Size(), modTime: info.ModTime()}
	var magic [4]byte
	n, err := f.ReadAt(magic[:], 0)
	if err != nil && err != io.EOF {
		f.Close()
		return nil, err
	}
	file.compression, file.isParquet = textfile.CompressionOf(magic[:n]), parquetcsv.Is(magic[:n])
	if file.isParquet {
		return file, nil
	}

	head := file.readHead()
	if err := textfile.CheckNotBinary(head); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: %w", Name(path), err)
	}
	file.encoding = textfile.EncodingOf(head)
	return file, nil
}

// readHead returns the decompressed start of the file. It ignores corrupt data, which Lines reports later
// with a line number.
func (f *File) readHead() []byte {
	r, err := f.Read(nil)
	if err != nil {
		return nil
	}
	head, _ := io.ReadAll(io.LimitReader(r, textfile.HeadSize))
	return head
}

// isPlain reports whether offsets in the text are offsets in the stored file.
func (f *File) isPlain() bool {
	return f.compression == textfile.Uncompressed && f.encoding == textfile.Encoding{} && !f.isParquet
}

// Decompress unpacks gzip or zstd data, and returns other data unchanged.
func Decompress(stored []byte) ([]byte, error) {
	c := textfile.CompressionOf(stored)
	if c == textfile.Uncompressed {
		return stored, nil
	}
	r, err := c.Reader(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// createUnlinkedTemp creates a file that disappears when it is closed.
func createUnlinkedTemp() (*os.File, error) {
	f, err := os.CreateTemp("", "reprise-*")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(f.Name()) // best effort: some systems cannot unlink an open file
	return f, nil
}

// Name returns the name of a path for messages.
func Name(path string) string {
	if path == "-" {
		return "standard input"
	}
	return path
}

// Path returns the path passed to [Open].
func (f *File) Path() string { return f.path }

// Size returns the size on disk in bytes.
func (f *File) Size() int64 { return f.size }

// TextSize estimates the decompressed size.
func (f *File) TextSize() int64 {
	if f.compression == textfile.Uncompressed && !f.isParquet {
		return f.size
	}
	return 8 * f.size
}

// Unchanged checks that the size and modification time have not changed since Open.
func (f *File) Unchanged() error {
	if f.whole != nil {
		return f.whole.Unchanged()
	}

	info, err := f.rawFile.Stat()
	if err != nil {
		return err
	}
	if info.Size() != f.size || !info.ModTime().Equal(f.modTime) {
		return &input.ChangedError{Path: Name(f.path)}
	}
	return nil
}

// Read returns a new reader of the decoded text. If sum is not nil, it has received all stored bytes
// by the time the reader reaches EOF. Readers may be used concurrently.
func (f *File) Read(sum hash.Hash) (io.ReadCloser, error) {
	if f.unpackedFile != nil && sum == nil {
		return io.NopCloser(io.NewSectionReader(f.unpackedFile, 0, f.unpackedSize)), nil
	}

	var stored io.Reader = io.NewSectionReader(f.rawFile, f.offset, f.size)
	if sum != nil {
		stored = io.TeeReader(stored, sum)
	}
	if f.isPlain() {
		return io.NopCloser(stored), nil
	}

	r, err := f.decompress(stored)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", Name(f.path), err)
	}
	if f.encoding != (textfile.Encoding{}) {
		r = f.encoding.Reader(r)
	}
	return io.NopCloser(io.MultiReader(r, drainReader{stored})), nil
}

// decompress undoes the compression of the stored bytes. A Parquet file needs random access, so it is converted to CSV
// straight from rawFile.
func (f *File) decompress(stored io.Reader) (io.Reader, error) {
	if f.isParquet {
		return parquetcsv.NewReader(f.rawFile, f.size)
	}
	return f.compression.Reader(bufio.NewReaderSize(stored, 1<<16))
}

// drainReader consumes what the decompressor left, so that the digest covers the whole file.
type drainReader struct{ src io.Reader }

func (d drainReader) Read([]byte) (int, error) {
	_, err := io.Copy(io.Discard, d.src)
	return 0, cmp.Or(err, io.EOF)
}

// Unpack makes lines readable at offsets, by decoding into a temporary file if needed.
func (f *File) Unpack() error {
	if f.isPlain() || f.unpackedFile != nil {
		return nil
	}

	r, err := f.Read(nil)
	if err != nil {
		return err
	}
	defer r.Close()

	temp, err := createUnlinkedTemp()
	if err != nil {
		return err
	}
	n, err := io.Copy(temp, r)
	if err != nil {
		temp.Close()
		return fmt.Errorf("%s: %w", Name(f.path), err)
	}

	f.unpackedFile, f.unpackedSize = temp, n
	return nil
}

// Section returns the text from one offset to before another, as a file with the same path.
func (f *File) Section(from, to int64) (*File, error) {
	if err := f.Unpack(); err != nil {
		return nil, err
	}
	text := cmp.Or(f.unpackedFile, f.rawFile)
	return &File{path: f.path, rawFile: text, whole: f, offset: f.offset + from, size: to - from}, nil
}
