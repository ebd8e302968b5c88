package enginelog

import (
	"testing"
	"time"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func timestampAt(second int) string {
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
			expect.Equal(t, prefix+own, r.serverFor(r.serverName("", prefix+own)).Name, want)
		}
	}

	expect.Equal(t, "a collector's time and level", newReader("").serverName("", "[2026-07-07 01:02:03] INFO a-1 INFO: "), "a-1")
}

func TestLinesThatDifferInAnIDShareTheirLayout(t *testing.T) {
	r := newReader("")
	for _, id := range []string{"3f2a91bc-0d4e", "a00000c7-ffff"} {
		expect.Equal(t, "name", r.serverName("", id+" INFO "), id)
	}

	expect.Equal(t, "layouts", len(r.layoutsByShape), 1)
}
