package parquet

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	pq "github.com/parquet-go/parquet-go"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestColumnsKeepOrderAndTypeAndEmptyCellsAreNull(t *testing.T) {
	var file bytes.Buffer
	if err := FromCSV(&file, strings.NewReader("request_id,ttft_ms,input_tokens,faithful\n007,2,3,true\n'=x,,,\n")); err != nil {
		t.Fatal(err)
	}

	reader := pq.NewReader(bytes.NewReader(file.Bytes()))
	var columns []string
	for _, f := range reader.Schema().Fields() {
		columns = append(columns, fmt.Sprintf("%s:%v", f.Name(), f.Type().Kind()))
	}
	expect.Equal(t, "columns", columns, []string{"request_id:BYTE_ARRAY", "ttft_ms:DOUBLE", "input_tokens:INT64", "faithful:BOOLEAN"})

	rows := make([]pq.Row, 2)
	reader.ReadRows(rows)
	expect.Equal(t, "rows", fmt.Sprint(rows), "[[007 2 3 true] [=x <null> <null> <null>]]")
}

func FuzzFromCSV(f *testing.F) {
	f.Add("a,b_ms\nx,1\n")
	f.Add("a,a\n")
	f.Fuzz(func(_ *testing.T, text string) {
		FromCSV(io.Discard, strings.NewReader(text))
	})
}
