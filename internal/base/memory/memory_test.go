package memory

import (
	"testing"
	"testing/fstest"
)

func TestTheLowestLimitHolds(t *testing.T) {
	root := fstest.MapFS{}
	if l := readLimit(root); l.Bytes != 0 {
		t.Errorf("without the files of Linux: %v", l)
	}

	// Each file joins the earlier ones. The machine has 15 GiB and 1 GiB of swap, and 1.5 of ulimit's 4 GiB are in use.
	for _, c := range []struct{ file, text, want string }{
		{"proc/meminfo", "MemTotal:       15728640 kB\nSwapTotal:       1048576 kB\n", "this machine leaves 16.0 GiB"},
		{"proc/self/cgroup", "0::/jobs/one\n", "this machine leaves 16.0 GiB"},
		{"sys/fs/cgroup/jobs/one/memory.max", "max\n", "this machine leaves 16.0 GiB"},
		{"sys/fs/cgroup/jobs/memory.max", "8589934592\n", "the memory limit of the cgroup leaves 8.0 GiB"},
		{"proc/self/status", "VmSize:\t 1572864 kB\nVmRSS:\t       0 kB\n", "the memory limit of the cgroup leaves 8.0 GiB"},
		{"proc/self/limits", "Max data size  unlimited  unlimited  bytes\nMax address space  4294967296  unlimited  bytes\n", "ulimit -v leaves 2.5 GiB"},
	} {
		root[c.file] = &fstest.MapFile{Data: []byte(c.text)}
		if got := readLimit(root).String(); got != c.want {
			t.Errorf("with %s: %s: want %s", c.file, got, c.want)
		}
	}
}
