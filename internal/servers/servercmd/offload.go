package servercmd

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/latency/predict"
)

// The keys of the cache tiers that several flags decide.
const (
	StoreKey     = hostCache + ".storage"
	hostSizeKey  = hostCache + ".l1_gib"
	hostRatioKey = hostCache + ".l1_ratio"
	storeRateKey = hostCache + ".l1_store_gbps"
	writeKey     = hostCache + ".l1_write"
	perGPUKey    = hostCache + ".l1_per_gpu"
)

// hostMemory sets one of the keys that size the host's KV cache, and clears the others. The engines'
// own offloading stores in the background.
func (t *translation) hostMemory(name, key string, value float64) {
	for _, other := range []string{"l1_blocks", "l1_gib", "l1_ratio"} {
		if other != key {
			t.set(name, "cluster.cache."+other, 0)
		}
	}
	t.set(name, "cluster.cache."+key, Decimal(value))
	t.set(name, storeRateKey, ".inf")
}

// HostGiBPerGPU returns the size of a host cache that the command states for each GPU, as LMCache's variable and
// --hicache-size do. It is 0 for any other.
func (c *Command) HostGiBPerGPU() float64 {
	sizesEachGPU := func(k connector) bool {
		return strings.HasPrefix(k.name, lmCache) || k.name == simple && k.extra[rankBytesField] != ""
	}
	t, err := c.Translate(nil)
	if err != nil || c.server != sglang && !slices.ContainsFunc(connectorsOf(c.values), sizesEachGPU) {
		return 0
	}
	for _, s := range t.Settings {
		if s.Key == hostSizeKey && s.Flag != "--"+offloadFlag {
			return positive(s.Value) * float64(t.Replicas) / float64(c.GPUs())
		}
	}
	return 0
}

// sharedStore opens the section of a store. No command states its size, so the configuration asks for that.
func (t *translation) sharedStore(name string) { t.set(name, StoreKey, "{}") }

// offloadSGLang translates HiCache. --hicache-size counts 10⁹ bytes for each GPU.
func offloadSGLang(t *translation, gpus float64) {
	const policy, backend, prefetch = "hicache-write-policy", "hicache-storage-backend", "hicache-storage-prefetch-policy"
	gb, ratio := t.peek("hicache-size", 0), t.peek("hicache-ratio", 2)
	t.take("hicache-size")
	t.take("hicache-ratio")
	switch {
	case t.take("enable-hierarchical-cache") == "":
		t.take(policy)
		t.take(prefetch)
		return
	case gb != 0:
		t.hostMemory("hicache-size", "l1_gib", gb*gpus*1e9/(1<<30))
	default:
		t.hostMemory("hicache-ratio", "l1_ratio", ratio)
	}
	writesBack := t.left[policy] == "write_back"
	if writesBack {
		t.set(policy, writeKey, "back")
	}
	if t.left[backend] == "" {
		t.take(prefetch)
		return
	}
	t.StoreOnDisk = t.left[backend] == "file"
	t.sharedStore(backend)
	if writesBack { // the store then gets its blocks late
		t.Unmodelled = append(t.Unmodelled, "--"+policy)
	}
}

// takeStore reports whether the settings have a shared store. Its keys have no flags, so they stay.
func (c *commandBuilder) takeStore() bool {
	gib, perGPU := c.peek(StoreKey+".gib"), c.peek(StoreKey+".gib_per_gpu")
	unsized := c.take(StoreKey) != "" && gib+perGPU == ""
	c.store = unsized || positive(gib)+positive(perGPU) > 0
	return c.store
}

// takeHostModes takes the keys that say how a host memory is written, and how it is divided.
func (c *commandBuilder) takeHostModes() (writesBack, perGPU bool) {
	return c.take(writeKey) == "back", c.take(perGPUKey) == "true"
}

// composeOffloadVLLM is the inverse of [offloadVLLM].
func composeOffloadVLLM(c *commandBuilder, ranks int) {
	var writesBack, perGPU bool
	gib, store := positive(c.peek(hostSizeKey))/float64(ranks), c.takeStore()
	if gib > 0 {
		c.take(hostSizeKey)
		writesBack, perGPU = c.takeHostModes()
	}
	var list []string
	switch {
	case gib == 0:
	case writesBack || perGPU:
		list = append(list, connectorJSON(simple, "kv_both", fmt.Sprintf(`%s,"lazy_offload":%t`, sizeJSON(gib), writesBack)))
		if !perGPU {
			c.note("Only %s writes back, and it holds an MLA cache once per GPU: simulate that with %s.", simple, perGPUKey)
		}
	case store && c.rankSpansNodes(): // vLLM's _reject_workers_across_nodes rules out a folder
		list = append(list, offloadingJSON(gib, ""))
	case store:
		c.note("Replace KV_STORE_DIR by a folder that the servers of a store share.")
		tiers := `,"spec_name":"TieringOffloadingSpec","secondary_tiers":[{"type":"fs","root_dir":"KV_STORE_DIR"}]`
		list = append(list, offloadingJSON(gib, tiers))
		store = false
	default:
		c.add(offloadFlag, Decimal(gib))
	}
	if store {
		c.note("Name your Mooncake Store in the file of MOONCAKE_CONFIG_PATH.")
		list = append(list, connectorJSON(mooncakeStore, "kv_both", ""))
	}
	if list != nil {
		c.add(transferFlag, joinConnectors("kv_both", list...))
	}
}

const gpuKey = "latency.gpu"

// rankSpansNodes reports whether one node is too small for the GPUs of a data-parallel rank.
func (c *commandBuilder) rankSpansNodes() bool {
	node := deploy.NodeGPUs(nil)
	if gpu, err := predict.GPU(c.peek(gpuKey)); err == nil {
		node = deploy.NodeGPUs(&gpu)
	}
	return c.count("engine.tensor_parallel_size")*c.count("latency.pipeline_parallel_size") > node
}

func sizeJSON(gib float64) string { return `"cpu_bytes_to_use":` + Decimal(math.Round(gib*(1<<30))) }

// offloadingJSON returns the connector that --kv-offloading-size stands for, with more members if given.
func offloadingJSON(gib float64, more string) string {
	return connectorJSON(offloading, "kv_both", sizeJSON(gib)+more)
}

// connectorJSON returns the value of --kv-transfer-config. extra holds the members of a JSON object.
func connectorJSON(name, role, extra string) string {
	if extra != "" {
		extra = fmt.Sprintf(",%q:{%s}", extraField, extra)
	}
	return fmt.Sprintf(`{"kv_connector":%q,"kv_role":%q%s}`, name, role, extra)
}

// joinConnectors returns the value for one or several connectors.
func joinConnectors(role string, list ...string) string {
	if len(list) == 1 {
		return list[0]
	}
	return connectorJSON(multi, role, `"connectors":[`+strings.Join(list, ",")+"]")
}

// composeOffloadSGLang is the inverse of [offloadSGLang]. Each GPU has a host memory of its own anyway.
func composeOffloadSGLang(c *commandBuilder, gpus int) {
	gb := math.Round(positive(c.peek(hostSizeKey)) * (1 << 30) / 1e9 / float64(gpus))
	store := c.takeStore()
	switch {
	case gb > 0:
		c.take(hostSizeKey)
		c.add("enable-hierarchical-cache")
		c.add("hicache-size", Decimal(gb))
	case positive(c.peek(hostRatioKey)) > 0:
		c.add("enable-hierarchical-cache")
		c.add("hicache-ratio", c.take(hostRatioKey))
	case store:
		c.note("SGLang reaches a store only through a CPU offload cache, so the command adds one that was not simulated.")
		c.add("enable-hierarchical-cache")
		c.add("hicache-ratio", 2)
	default:
		return
	}
	if writesBack, _ := c.takeHostModes(); writesBack {
		c.add("hicache-write-policy", "write_back")
	}
	if store {
		c.note("Name your Mooncake Store in --hicache-storage-backend-extra-config, or choose another backend.")
		c.add("hicache-storage-backend", "mooncake")
	}
}
