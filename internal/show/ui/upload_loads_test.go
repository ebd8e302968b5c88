package ui

import (
	"strings"
	"testing"
)

func TestAClientsLoadTestIsUploadedAsABenchmark(t *testing.T) {
	const untimed = `{"format":"csv","tasks":12,"calls":12,"untimed_tasks":12}`
	s := startServer(t, fakeRunner(untimed))
	rows := "concurrency,input_tokens,output_tokens,ttft_ms,latency_ms\n" +
		strings.Repeat("1,500,50,81,993\n", 6) + strings.Repeat("8,500,50,181,1293\n", 6)

	wantIn(t, s.postUpload("mine.csv", rows), `"kind":"`+string(benchmarkFile)+`"`)
}
