//go:build lint

package latency

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// forMac runs a go command for macOS on arm64. Its output names each product that the compiler fuses in the module,
// except in its developers' tools.
func forMac(t *testing.T, verb string, rest ...string) string {
	t.Helper()
	// The last matching pattern wins. Unoptimized packages compile faster, but what can be inlined
	// into a sum must remain so.
	args := []string{verb, "-gcflags=all=-dwarf=false -N"}
	for _, pattern := range []string{"crypto/...", "net/...", "encoding/...", "vendor/...", "golang.org/...", "google.golang.org/...",
		"go.opentelemetry.io/...", "github.com/parquet-go/...", "github.com/klauspost/...", "github.com/andybalholm/..."} {
		args = append(args, "-gcflags="+pattern+"=-dwarf=false -N -l")
	}
	// The pattern "vy" logs every fusion and prevents none: https://pkg.go.dev/golang.org/x/tools/internal/bisect.
	args = append(args, "-gcflags=../../../...=-dwarf=false -d=fmahash=vy")
	for _, tools := range []string{"../../../test/bench/...", "../../accuracy/internal/...", "../kernel/internal/..."} {
		args = append(args, "-gcflags="+tools+"=-dwarf=false -N")
	}

	build := exec.Command("go", append(args, rest...)...)
	build.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
	output, err := build.CombinedOutput()
	if err != nil {
		errorLines := regexp.MustCompile(`(?m)^\S+\.go:\d+:.*|^go: .*`).FindAll(output, 20)
		t.Fatalf("%v\n%s", err, bytes.Join(errorLines, []byte("\n")))
	}
	return string(output)
}

// On arm64 the compiler may fuse a multiplication and an addition. That rounds once instead of
// twice and would change results. A call of math.FMA rounds once on every CPU, and is not logged.
// The same build shows that the whole module compiles for macOS, and that the program links.
func TestNoProductIsFusedWithASum(t *testing.T) {
	// Unlike go build, go list does not link every tool.
	compilerLog := forMac(t, "list", "-export", "../../../...", "./testdata/fused")
	forMac(t, "build", "-ldflags=-s -w", "-o", os.DevNull, "../../../cmd/reprise")

	hasFoundExample := false
	for _, match := range regexp.MustCompile(`fmahash triggered (\S+)`).FindAllStringSubmatch(compilerLog, -1) {
		place := match[1]
		if strings.Contains(place, "testdata/fused/") {
			hasFoundExample = true
			continue
		}
		t.Errorf("%s: a product is fused with a sum: want float64() around the product", place)
	}

	if !hasFoundExample {
		t.Error("the compiler does not log the fused product of testdata/fused")
	}
}
