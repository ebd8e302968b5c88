package traffic

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// carrier writes the n-th line of a log.
type carrier func(n int, pod, line string) string

// carried returns the recorded log of two pods in another form.
func carried(t *testing.T, carry carrier) string {
	f, err := os.Open("../../../testdata/loggers/vllm/pods.log.gz")
	expect.NoError(t, err)
	defer f.Close()
	unpacked, err := textfile.NewReader(f)
	expect.NoError(t, err)
	text, err := io.ReadAll(unpacked)
	expect.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	for n := range lines {
		prefix, line, _ := strings.Cut(lines[n], " ")
		lines[n] = carry(n, strings.Split(prefix, "/")[1], line)
	}
	return "a first line\n" + strings.Join(lines, "\n")
}

func withPrefix(form string) carrier {
	return func(n int, pod, line string) string {
		return strings.NewReplacer("POD", pod, "NN", fmt.Sprint(10+n%50), "STREAM", []string{"stdout", "stderr"}[n%2]).Replace(form) + line
	}
}

func TestEveryDeliveryOfALogGivesTheSameTraffic(t *testing.T) {
	type fields = map[string]any
	record := func(f fields) string {
		text, _ := json.Marshal(f)
		return string(text)
	}
	parts := regexp.MustCompile(`INFO (\S+ \S+) \S+ (.*)`)
	ownRecord := func(line string) string {
		if m := parts.FindStringSubmatch(line); m != nil {
			return record(fields{"asctime": "2026-" + m[1] + ",000", "levelname": "INFO", "message": m[2]})
		}
		return line
	}
	want, err := readTexts(t, "", "", carried(t, withPrefix("[pod/POD/vllm] ")))
	expect.NoError(t, err)
	expect.Equal(t, "servers", want.Servers, 2)
	for name, carry := range map[string]carrier{
		"stern":           withPrefix("POD vllm "),
		"compose":         withPrefix("POD  | 2026-07-07T01:02:NN.123456789Z "),
		"Ray":             withPrefix("\x1b[36m(Replica:POD pid=7)\x1b[0m "),
		"syslog":          withPrefix("Jul 07 01:02:NN POD vllm[NN]: "),
		"grep on a node":  withPrefix("POD/0.log:2026-07-07T01:02:NN.1+02:00 STREAM F "),
		"Loki":            withPrefix(`2026-07-07T01:02:NNZ {pod="POD", stream="STREAM"} `),
		"a progress bar":  withPrefix("POD | \r NN%|#   | NN/900 [00:NN<02:37]"),
		"a client's bar":  withPrefix("\r NN%|#   | NN/900 [00:NN<02:37]POD | "),
		"vLLM's records":  func(_ int, pod, line string) string { return pod + " " + ownRecord(line) },
		"stern's records": func(_ int, pod, line string) string { return record(fields{"podName": pod, "message": line}) },
		"records in records": func(_ int, pod, line string) string {
			return record(fields{"kubernetes": fields{"pod_name": pod}, "log": ownRecord(line) + "\n"})
		},
	} {
		got, err := readTexts(t, "", "", carried(t, carry))
		expect.NoError(t, err)
		expect.Equal(t, name, got, want)
	}
	_, err = readTexts(t, "", "", carried(t, withPrefix("")))
	expect.Says(t, "no names", err, "cannot be assigned to servers")
}

func TestADecodeServersLogNeedsTheSizeOfItsCache(t *testing.T) {
	text := strings.ReplaceAll(burst("0.36.0", true), "50.0%", "0.0%, External prefix cache hit rate: 100.0%")
	_, err := readTexts(t, "", "", text)
	expect.Says(t, "error", err, "needs its start-up lines")
}
