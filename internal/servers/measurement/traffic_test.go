package measurement

import (
	"fmt"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// A request has 500 tokens in and 101 out, and takes 2.1 s.
func TestSyntheticTrafficResemblesTheBenchmark(t *testing.T) {
	const equal = " trace.input:500 trace.output:101 trace.spread:0]"
	for _, c := range []struct {
		fields string
		cached float64
		random bool
		want   string
	}{
		{fields: `"request_rate":2,"burstiness":0.25`, want: "[arrival.cv:2 arrival.rate:2" + equal},
		{fields: `"request_rate":2,"max_concurrency":5`, want: "[arrival.rate:2" + equal},
		{fields: `"request_rate":2,"max_concurrency":4`, want: "[arrival.concurrency:4" + equal},
		{fields: `"request_rate":"inf"`, random: true, want: "[latency.routing:random limits.requests:10" + equal},
		{fields: `"request_rate":2`, cached: 0.4, want: "trace.shared_prefix:200 "},
		{fields: `"request_rate":2,"total_input_vision_tokens":3000,"image_count":2`, want: "trace.image_size:150 trace.images:2 trace.input:200 "},
	} {
		load := loadFromSummary(t, summaryFields+","+c.fields, Options{})

		got := fmt.Sprint(load.Traffic(c.cached, c.random))

		expect.Says(t, c.fields, got, c.want)
	}
}
