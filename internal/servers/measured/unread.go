package measured

import (
	"fmt"
	"regexp"
)

// unreadForms are the outputs of benchmarks that are recognized but not read, each with what to give instead.
var unreadForms = []struct {
	sign   *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`Serving Benchmark Result|Median TPOT \(ms\):`),
		`a part of the benchmark's result is missing: want its whole block, with the lines "Successful requests" and "Total input tokens"`},
	{regexp.MustCompile(`AIPerf \||Request Throughput \(requests/sec\)`),
		"AIPerf's table does not say how its requests were sent: want the profile_export_aiperf.json of that run, or its folder"},
	{regexp.MustCompile(`Succeed requests|Total / Success / Failed`),
		"evalscope's table is not read: want the benchmark_summary.json of that run, or its folder"},
	{regexp.MustCompile(`Request Throughput \(req/sec\):`),
		"trtllm-bench measures the engine without a server, and its report is not read: want a result of vllm bench serve or AIPerf against trtllm-serve"},
}

// unread returns an error for a text that comes from a benchmark but holds no result that is read.
func unread(name string, text []byte) error {
	for _, form := range unreadForms {
		if form.sign.Match(text) {
			return fmt.Errorf("%s: %s", name, form.advice)
		}
	}
	return nil
}
