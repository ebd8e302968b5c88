package enginelog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func stamp(second int) string {
	return time.Date(2026, 3, 1, 9, 0, second, 0, time.UTC).Format("01-02 15:04:05")
}

func TestAServerIsNamedByTheTextBeforeTheEnginesOwn(t *testing.T) {
	for prefix, want := range map[string]string{
		"": "", "[pod/a-1/b] ": "pod/a-1/b", "a-1  | ": "a-1", "chat-7 vllm ": "chat-7 vllm", "3: ": "3",
		"(Replica pid=7, ip=192.0.2.100) ":                              "Replica pid=7, ip=192.0.2.100",
		"2026-07-07T01:02:03.123+02:00 stderr F ":                       "",
		"Jul  7 01:02:03 node1 vllm[12]: ":                              "node1 vllm",
		"1790000000123\ta-1\t":                                          "a-1",
		"[  12.345678] a-1 ":                                            "a-1",
		"2026-07-07 01:02:03,123 - vllm.v1.engine.core - ":              "",
		"a-1 | \rLoading 3 of 4":                                        "a-1",
		"a-1 | Capturing graphs (decode):  14%|#   | 3/9 [00:31<02:37]": "a-1",
	} {
		r := newReader("")
		for _, own := range []string{
			"(MainProcess pid=7) INFO 03-01 09:00:00 [a.py:1] Engine 000: ", "INFO:     192.0.2.1:5 - ", "[2026-03-01 09:00:00 DP1 TP0] ",
			"[2026-03-01 09:00:00] INFO:     ", "(EngineCore_DP0 pid=8) (RayWorkerWrapper pid=9) ", "[rank0]: ", "torch.OutOfMemoryError: CUDA ",
			"and any other text ", // of a server that is known by now
		} {
			expect.Equal(t, prefix+own, r.server(r.serverName(prefix+own)).Name, want)
		}
	}
	expect.Equal(t, "a collector's time and level", newReader("").serverName("[2026-07-07 01:02:03] INFO a-1 INFO: "), "a-1")
}

func TestLinesThatCannotBeAssignedToServersAreNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		starts int
		gaps   []int
		mixed  bool
	}{
		"one server":                {gaps: []int{10, 11, 9, 70}},
		"a short interval":          {starts: 1, gaps: []int{5, 5, 5, 5, 5, 6, 5, 5}},
		"a second attempt to start": {starts: 2, gaps: []int{10}},
		"four servers":              {gaps: []int{2, 3}, mixed: true},
		"two in step":               {gaps: []int{0, 10}, mixed: true},
		"two that take turns":       {starts: 2, gaps: []int{5}, mixed: true},
	} {
		text := strings.Repeat(start(8), c.starts)
		second := 0
		for i := range 24 {
			second += c.gaps[i%len(c.gaps)]
			text += periodic(stamp(second), 1, 1)
		}
		expect.Equal(t, name, read(t, text).Mixed != nil, c.mixed)
	}
	numbered := ""
	for i := range 3 {
		numbered += fmt.Sprint(i, ":", periodic(stamp(10*i), 1, 1))
	}
	_, err := Read("a.log", strings.NewReader(numbered), nil)
	expect.Says(t, "line numbers", err, "a.log: its lines cannot be assigned to servers")
}

func TestALogWithItsNewestLinesFirstIsNoticed(t *testing.T) {
	for _, c := range []struct {
		seconds []int
		want    error
	}{
		{seconds: []int{30, 20, 10}, want: errReversed},
		{seconds: []int{100, 110, 50, 60, 10, 20}},
	} {
		text := ""
		for _, second := range c.seconds {
			text += periodic(stamp(second), 1, 1)
		}
		expect.Same(t, c.seconds, read(t, text).Mixed, c.want)
	}
}
