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

// codingOf returns the Content-Encoding, or "" for identity.
func codingOf(h http.Header) string {
	coding := strings.ToLower(h.Get("Content-Encoding"))
	if coding == "identity" {
		return ""
	}
	return coding
}

var errTooLarge = errors.New("the decoded body is too large")

// decoded decompresses body. It returns errTooLarge if the result exceeds limit bytes.
func decoded(body []byte, coding string, limit int) ([]byte, error) {
	var r io.Reader = bytes.NewReader(body)
	switch coding {
	case "":
		return body, nil
	case "gzip", "x-gzip":
		z, err := gzip.NewReader(r)
		if err != nil {
			return nil, err
		}
		r = z
	case "deflate":
		z, err := zlib.NewReader(r)
		if err != nil {
			return nil, err
		}
		r = z
	case "br":
		r = brotli.NewReader(r)
	case "zstd":
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(uint64(max(limit, DefaultMaxCallBytes))))
		if err != nil {
			return nil, err
		}
		defer z.Close()
		r = z
	default:
		return nil, fmt.Errorf("its encoding must be gzip, deflate, br or zstd, but is %s", coding)
	}
	text, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(text) > limit {
		err = errTooLarge
	}
	return text, err
}
