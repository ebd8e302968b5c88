package traffic

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// lineWrapper writes the n-th line of a log.
type lineWrapper func(n int, pod, line string) string

// wrapLines rewrites a log, whose lines have kubectl's prefix if it is of several pods.
func wrapLines(log string, carry lineWrapper) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for n, line := range lines {
		pod := "chat"
		if rest, named := strings.CutPrefix(line, "[pod/"); named {
			pod, line, _ = strings.Cut(rest, "/vllm] ")
		}
		lines[n] = carry(n, pod, line)
	}
	return "a first line\n" + strings.Join(lines, "\n")
}

func withPrefix(form string) lineWrapper {
	return func(n int, pod, line string) string {
		stream := []string{"stdout", "stderr"}[n%2]
		placeholders := strings.NewReplacer("POD", pod, "NN", fmt.Sprint(10+n%50), "STREAM", stream)
		return placeholders.Replace(form) + line
	}
}

type jsonObject = map[string]any

func jsonRecord(f jsonObject) string {
	text, _ := json.Marshal(f)
	return string(text)
}

var timeAndMessage = regexp.MustCompile(`INFO (\S+ \S+) \S+ (.*)`)

// ownRecord follows vLLM's JSON formatter, which leaves the access lines as they are.
func ownRecord(line string) string {
	if m := timeAndMessage.FindStringSubmatch(line); m != nil {
		return jsonRecord(jsonObject{"asctime": "2026-" + m[1] + ",000", "levelname": "INFO", "message": m[2]})
	}
	return line
}

var logCarriers = map[string]lineWrapper{
	"CRLF":           func(_ int, pod, line string) string { return pod + " " + line + "\r" },
	"stern":          withPrefix("POD vllm "),
	"compose":        withPrefix("POD  | 2026-07-07T01:02:NN.123456789Z "),
	"Ray":            withPrefix("\x1b[36m(Replica:POD pid=7)\x1b[0m "),
	"syslog":         withPrefix("Jul 07 01:02:NN POD vllm[NN]: "),
	"grep on a node": withPrefix("POD/0.log:2026-07-07T01:02:NN.1+02:00 STREAM F "),
	"Loki":           withPrefix(`2026-07-07T01:02:NNZ {pod="POD", stream="STREAM"} `),
	"a progress bar": withPrefix("POD | \r NN%|#   | NN/900 [00:NN<02:37]"),
	"a client's bar": withPrefix("\r NN%|#   | NN/900 [00:NN<02:37]POD | "),
	"vLLM's records": func(_ int, pod, line string) string { return pod + " " + ownRecord(line) },
	"records in a list": func(_ int, pod, line string) string {
		return jsonRecord(jsonObject{"pod": pod, "log": line}) + ","
	},
	"stern's records": func(_ int, pod, line string) string { return jsonRecord(jsonObject{"podName": pod, "message": line}) },
	"records in records": func(_ int, pod, line string) string {
		return jsonRecord(jsonObject{"kubernetes": jsonObject{"pod_name": pod}, "log": ownRecord(line) + "\n"})
	},
}

func TestADecodeServersLogNeedsTheSizeOfItsCache(t *testing.T) {
	text := strings.ReplaceAll(burstLog("0.36.0", true), "50.0%", "0.0%, External prefix cache hit rate: 100.0%")

	_, err := readTexts(t, "", "", text)

	expect.Says(t, "error", err, "needs its start-up lines")
}
