package servercmd

import (
	"slices"
	"strconv"
)

var (
	// memoryShareFlags give the fraction of a GPU's memory that a server takes. All their defaults are above a half.
	memoryShareFlags = []string{"gpu-memory-utilization", "mem-fraction-static", "free-gpu-memory-fraction"}
	// cacheSizeFlags state the size of the KV cache, with which a server may take less than its share.
	cacheSizeFlags = []string{"kv-cache-memory-bytes", "num-gpu-blocks-override", "max-total-tokens"}
)

// FillsGPU reports whether the server is known to take over half of the memory of each of its GPUs.
func (c *Command) FillsGPU() bool {
	isStated := func(flag string) bool { return c.flagValues[flag] != "" && c.flagValues[flag] != "None" }
	if slices.ContainsFunc(cacheSizeFlags, isStated) {
		return false
	}

	if i := slices.IndexFunc(memoryShareFlags, isStated); i >= 0 {
		share, err := strconv.ParseFloat(c.flagValues[memoryShareFlags[i]], 64)
		return err == nil && share > 0.5
	}
	return len(c.Hidden()) == 0 && !c.UnreadOptions()
}
