package linefile

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Output writes a file atomically: the file gets its name on Close. A name ending in .gz or .zst
// selects compression.
type Output struct {
	path       string
	f          *os.File
	compressor io.WriteCloser // nil if plain
	w          *bufio.Writer
	done       bool
}

// Create starts a file. Close replaces any existing file of that name.
func Create(path string) (*Output, error) {
	return create(path, gzip.DefaultCompression, zstd.WithEncoderConcurrency(1))
}

// CreateFast is like [Create], but compresses for speed. With zstd, token ids then take a third of the
// time and no more space.
func CreateFast(path string) (*Output, error) {
	return create(path, gzip.BestSpeed, zstd.WithEncoderConcurrency(2), zstd.WithEncoderLevel(zstd.SpeedFastest))
}

func create(path string, gzipLevel int, zstdOptions ...zstd.EOption) (*Output, error) {
	tempPath := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+"."+strconv.Itoa(os.Getpid()))
	o := &Output{path: path}
	f, err := os.OpenFile(tempPath, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o666)
	if err != nil {
		return nil, o.withFinalPath(err)
	}
	o.f = f

	switch {
	case strings.HasSuffix(path, ".gz"):
		o.compressor, err = gzip.NewWriterLevel(f, gzipLevel)
	case strings.HasSuffix(path, ".zst"):
		o.compressor, err = zstd.NewWriter(f, zstdOptions...)
	}
	if err != nil {
		f.Close()
		return nil, errors.Join(err, os.Remove(tempPath))
	}

	if o.compressor != nil {
		o.w = bufio.NewWriterSize(o.compressor, 1<<16)
	} else {
		o.w = bufio.NewWriterSize(f, 1<<16)
	}
	return o, nil
}

// Write appends to the file.
func (o *Output) Write(p []byte) (int, error) {
	n, err := o.w.Write(p)
	return n, o.withFinalPath(err)
}

// withFinalPath replaces the temporary path in a file system error with the final path.
func (o *Output) withFinalPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: pathErr.Op, Path: o.path, Err: pathErr.Err}
	}
	return err
}

// Close flushes and renames the file. On failure it removes the file.
func (o *Output) Close() error {
	if o.done {
		return nil
	}

	err := o.w.Flush()
	if err == nil && o.compressor != nil {
		err = o.compressor.Close()
	}
	if err != nil {
		return errors.Join(o.withFinalPath(err), o.Abort())
	}

	o.done = true
	err = o.f.Close()
	if err == nil {
		err = os.Rename(o.f.Name(), o.path)
	}
	if err != nil {
		return errors.Join(o.withFinalPath(err), os.Remove(o.f.Name()))
	}
	return nil
}

// Abort discards the file. After Close it does nothing.
func (o *Output) Abort() error {
	if o.done {
		return nil
	}
	o.done = true
	return errors.Join(o.f.Close(), os.Remove(o.f.Name()))
}
