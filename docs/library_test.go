package docs_test

import (
	"context"
	"fmt"
	"log"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/formats"
)

func simulate(ctx context.Context, sources config.Sources) (*config.Result, error) {
	c, err := config.Load(sources)
	if err != nil {
		return nil, err
	}
	run, err := config.Prepare(ctx, c, config.Options{})
	if err != nil {
		return nil, err
	}
	return run.Run(ctx)
}

func Example_sweep() {
	ctx, path := context.Background(), "../examples/mooncake.yaml"
	for _, n := range []int{4, 8} {
		result, err := simulate(ctx, config.Sources{File: path, Set: []string{fmt.Sprint("cluster.num_instances=", n)}})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d instances: p90 TTFT %.0f ms\n", n, result.Summary.Latencies.TTFT.P90)
	}
	// Output:
	// 4 instances: p90 TTFT 673 ms
	// 8 instances: p90 TTFT 503 ms
}

func Example_read() {
	path := "../examples/agents.jsonl"
	t, err := formats.Open([]string{path}, formats.Options{})
	if err != nil {
		log.Fatal(err)
	}
	err = trace.Each(t, func(task *trace.Task) error {
		fmt.Println(task.ID, task.Calls())
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// fix-parser 4
	// add-test 3
	// rename 3
}

func TestTheLibraryGuideShowsTestedCode(t *testing.T) {
	words := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(page(t, "library.md"), -1)
	if len(blocks) == 0 {
		t.Fatal("library.md shows no code")
	}
	for _, block := range blocks {
		if !strings.Contains(words(page(t, "library_test.go")), words(block[1])) {
			t.Errorf("library_test.go lacks:\n%s", block[1])
		}
	}
}
