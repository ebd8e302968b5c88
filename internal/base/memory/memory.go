// Package memory finds how much memory the process may use, so that a workload that needs more can be rejected with a
// message that names the limit. It reads Linux's /proc and /sys, and finds no limit on other systems.
package memory

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
)

// Limit is the most memory that the heap can have.
type Limit struct {
	Bytes  float64 // 0 if it is not known
	Source string  // what sets the limit, such as "ulimit -v"
}

func (l Limit) String() string {
	return fmt.Sprintf("%s leaves %.1f GiB", l.Source, l.Bytes/(1<<30))
}

// Available returns the process's limit, which is read once, on the first call.
var Available = sync.OnceValue(func() Limit { return readLimit(os.DirFS("/")) })

// readLimit returns the lowest of the machine's memory and swap, the cgroup limits and the ulimits.
func readLimit(root fs.FS) (lowest Limit) {
	// numberAfter returns the number that follows the prefix of a line, or 0, as for "max" and "unlimited".
	numberAfter := func(file, prefix string) float64 {
		text, _ := fs.ReadFile(root, file) // a missing file sets no limit
		_, rest, _ := strings.Cut("\n"+string(text), "\n"+prefix)
		line, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
		word, _, _ := strings.Cut(line, " ")
		n, _ := strconv.ParseFloat(word, 64)
		return n
	}

	consider := func(bytes float64, source string) {
		if bytes > 0 && (lowest.Bytes == 0 || bytes < lowest.Bytes) {
			lowest = Limit{bytes, source}
		}
	}

	consider(1024*(numberAfter("proc/meminfo", "MemTotal:")+numberAfter("proc/meminfo", "SwapTotal:")), "this machine")
	consider(numberAfter("sys/fs/cgroup/memory/memory.limit_in_bytes", ""), "the memory limit of the cgroup")

	// With cgroup v2, the limits of the process's cgroup and of all its ancestors apply.
	cgroups, _ := fs.ReadFile(root, "proc/self/cgroup")
	_, cgroupPath, _ := strings.Cut(string(cgroups), "0::")
	for dir := path.Join("sys/fs/cgroup", strings.TrimSpace(cgroupPath)); strings.HasPrefix(dir, "sys/fs/cgroup"); dir = path.Dir(dir) {
		consider(numberAfter(dir+"/memory.max", ""), "the memory limit of the cgroup")
	}

	// Go reserves more than a GiB of addresses that hold no data.
	reserved := float64(1024 * (numberAfter("proc/self/status", "VmSize:") - numberAfter("proc/self/status", "VmRSS:")))
	consider(numberAfter("proc/self/limits", "Max address space")-reserved, "ulimit -v")
	consider(numberAfter("proc/self/limits", "Max data size"), "ulimit -d")
	return lowest
}
