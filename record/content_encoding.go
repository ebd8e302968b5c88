package record

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/zstd"
)

// contentEncoding returns the Content-Encoding, or "" for identity.
func contentEncoding(h http.Header) string {
	encoding := strings.ToLower(h.Get("Content-Encoding"))
	if encoding == "identity" {
		return ""
	}
	return encoding
}

var errTooLarge = errors.New("the decoded body is too large")

// decompress returns errTooLarge if the result exceeds limit bytes.
func decompress(body []byte, encoding string, limit int) ([]byte, error) {
	var reader io.Reader = bytes.NewReader(body)
	switch encoding {
	case "":
		return body, nil
	case "gzip", "x-gzip":
		z, err := gzip.NewReader(reader)
		if err != nil {
			return nil, err
		}
		reader = z
	case "deflate":
		z, err := zlib.NewReader(reader)
		if err != nil {
			return nil, err
		}
		reader = z
	case "br":
		reader = brotli.NewReader(reader)
	case "zstd":
		z, err := zstd.NewReader(
			reader,
			zstd.WithDecoderConcurrency(1),
			zstd.WithDecoderMaxMemory(uint64(max(limit, DefaultMaxCallBytes))),
		)
		if err != nil {
			return nil, err
		}
		defer z.Close()
		reader = z
	default:
		return nil, fmt.Errorf("its encoding must be gzip, deflate, br or zstd, but is %s", encoding)
	}

	// One byte more than the limit is read, to detect a body that exceeds it.
	text, err := io.ReadAll(io.LimitReader(reader, int64(limit)+1))
	if err == nil && len(text) > limit {
		err = errTooLarge
	}
	return text, err
}
