package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/testkit/slow"
)

const (
	adapterBaseModel   = "meta-llama/Llama-3.1-8B-Instruct"
	vllmWithAdapters   = "vllm serve " + adapterBaseModel + " --enable-lora --max-loras 2 --lora-modules a=/a b=/b c=/c"
	sglangWithAdapters = "python -m sglang.launch_server --model-path " + adapterBaseModel + " --lora-paths a=/a b=/b c=/c"
)

// fleetOfCommand returns the flags for a server that runs a command.
func fleetOfCommand(t *testing.T, command string) string {
	path := filepath.Join(t.TempDir(), "server.sh")
	expect.NoError(t, os.WriteFile(path, []byte(command+"\n"), 0o666))
	return " --gpu h100-sxm --deployment " + path
}

// writeTenantLog writes COLUMN.csv, whose rows name three adapters and the base model in that column.
func writeTenantLog(t *testing.T, dir, column, baseName string) {
	text := "timestamp_ms,input_tokens,output_tokens," + column + "\n"
	for i, name := range []string{"a", "b", "a", baseName, "c", "b", baseName} {
		text += fmt.Sprintf("%d,300,5,%s\n", 251*i, name)
	}
	expect.NoError(t, os.WriteFile(filepath.Join(dir, column+".csv"), []byte(text), 0o666))
}

// Adapters share no prefix, so the cache hits agree only if each call has reached its adapter.
func TestSimulationsAndReplaysUseTheSameAdapters(t *testing.T) {
	slow.Skip(t)
	dir := writeMixInputs(t)
	writeTenantLog(t, dir, "adapter", "")
	writeTenantLog(t, dir, "model", adapterBaseModel)
	cases := []struct{ mix, command string }{
		{mix: "adapter.csv --shared-prefix 128", command: vllmWithAdapters},
		{mix: "adapter.csv --shared-prefix 128 --concurrency 1", command: sglangWithAdapters},
		{mix: "model.csv --shared-prefix 128 --scale 2", command: vllmWithAdapters},
		{mix: "sessions.csv --users 3 --duration 4s", command: vllmWithAdapters},
		{mix: mixRequests + " --shared-prefix 128 --concurrency 1 --limit 12 --adapters 2", command: vllmWithAdapters},
	}

	var running sync.WaitGroup
	for _, c := range cases {
		fleet := fleetOfCommand(t, c.command)
		running.Go(func() {
			t.Run(c.mix, func(t *testing.T) { checkMix(t, dir, c.mix, fleet) })
		})
	}
	running.Wait()
}

func TestAPredictionHasTheAdaptersThatWereSent(t *testing.T) {
	slow.Skip(t)
	dir := t.TempDir()
	fleet := fleetOfCommand(t, vllmWithAdapters)
	target := startServeWith(t, strings.Fields(fleet)...)
	inDir(t, dir, "simulate "+mixRequests+" --concurrency 1 --limit 12 --adapters 9 --out simulated"+fleet)

	inDir(t, dir, "replay simulated --out live --target "+target)
	inDir(t, dir, "simulate live --out again"+fleet)

	for run, want := range map[string]int64{"simulated": 9, "live": 3, "live/prediction": 3, "again": 3} {
		summary := textIn(t, filepath.Join(dir, run, "summary.json"))
		expect.Equal(t, run, gjson.Get(summary, "load.drawn_adapters").Int(), want)
	}
}

func TestAServedFileHasTheAdaptersThatItsWorkloadDraws(t *testing.T) {
	slow.Skip(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "config.yaml")
	const setup = "trace: {input: 100, output: 4, adapters: 3}\nengine: {max_loras: 2}\n"
	expect.NoError(t, os.WriteFile(path, []byte(setup), 0o666))
	target := startServeWith(t, path)
	inDir(t, dir, "simulate config.yaml --concurrency 1 --limit 6 --out simulated")

	inDir(t, dir, "replay simulated --out live --target "+target)

	summary := textIn(t, filepath.Join(dir, "live", "summary.json"))
	expect.Equal(t, "sent adapters", gjson.Get(summary, "load.drawn_adapters").Int(), 3)
	inDir(t, dir, "compare --strict simulated live")
}
