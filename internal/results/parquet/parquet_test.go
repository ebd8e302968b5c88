package parquet

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	pq "github.com/parquet-go/parquet-go"
)

func TestColumnsKeepOrderAndTypeAndEmptyCellsAreNull(t *testing.T) {
	var file bytes.Buffer
	if err := FromCSV(&file, strings.NewReader("request_id,ttft_ms,input_tokens,faithful\n007,2,3,true\n'=x,,,\n")); err != nil {
		t.Fatal(err)
	}

	in, rows, got := pq.NewReader(bytes.NewReader(file.Bytes())), make([]pq.Row, 2), ""
	for _, f := range in.Schema().Fields() {
		got += fmt.Sprintf("%s:%v ", f.Name(), f.Type().Kind())
	}
	in.ReadRows(rows)
	const want = "request_id:BYTE_ARRAY ttft_ms:DOUBLE input_tokens:INT64 faithful:BOOLEAN [[007 2 3 true] [=x <null> <null> <null>]]"
	if got += fmt.Sprint(rows); got != want {
		t.Error(got)
	}
}

func FuzzFromCSV(f *testing.F) {
	f.Add("a,b_ms\nx,1\n")
	f.Add("a,a\n")
	f.Fuzz(func(_ *testing.T, text string) {
		FromCSV(io.Discard, strings.NewReader(text))
	})
}
