package servercmd

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

const (
	transferFlag = "kv-transfer-config"
	offloadFlag  = "kv-offloading-size"
	prefixFlag   = "enable-prefix-caching"
	extraField   = "kv_connector_extra_config"

	rankBytesField = "cpu_bytes_to_use_per_rank"
)

// The KV connectors of vLLM 0.35 that keep KV outside the GPU, and the one that joins others.
const (
	offloading    = "OffloadingConnector"
	simple        = "SimpleCPUOffloadConnector"
	lmCache       = "LMCacheConnectorV1"
	lmCacheServer = "LMCacheMPConnector"
	mooncakeStore = "MooncakeStoreConnector"
	multi         = "MultiConnector"
)

// handOffConnectors only move KV between pools.
var handOffConnectors = strings.Fields("NixlConnector NixlPullConnector NixlPushConnector P2pNcclConnector MooncakeConnector MooncakePullConnector MoRIIOConnector")

// connector is a KV connector with the fields of its kv_connector_extra_config.
type connector struct {
	name, role string
	extra      map[string]string
}

func (k *connector) handsOff() bool { return slices.Contains(handOffConnectors, k.name) }

// connectorsOf returns the connectors among the values of a command. A MultiConnector stands for those in it.
func connectorsOf(values map[string]string) []connector {
	k := connector{values[transferFlag+".kv_connector"], values[transferFlag+".kv_role"], fieldsOf(gjson.Parse(values[transferFlag+"."+extraField]))}
	for name, value := range values {
		if field, ok := strings.CutPrefix(name, transferFlag+"."+extraField+"."); ok {
			k.extra[field] = value
		}
	}
	return k.flatten()
}

func fieldsOf(object gjson.Result) map[string]string {
	fields := map[string]string{}
	for name, value := range object.Map() {
		if value.Type != gjson.Null {
			fields[name] = value.String()
		}
	}
	return fields
}

func (k connector) flatten() (list []connector) {
	if k.name == "" {
		return nil
	}
	if k.name == multi {
		for _, item := range gjson.Parse(k.extra["connectors"]).Array() {
			inner := connector{item.Get("kv_connector").String(), item.Get("kv_role").String(), fieldsOf(item.Get(extraField))}
			list = append(list, inner.flatten()...)
		}
	}
	if list == nil {
		return []connector{k}
	}
	return list
}

// transferRole returns the kv_role that says to which pool the server belongs, or "".
func (c *Command) transferRole() string {
	role := c.values[transferFlag+".kv_role"]
	for _, k := range connectorsOf(c.values) {
		if k.handsOff() && k.role != "kv_both" {
			role = cmp.Or(k.role, role)
		}
	}
	return role
}

// HasOtherConnector reports whether the server names KV connectors, and none of them pulls KV with NIXL.
func (c *Command) HasOtherConnector() bool {
	list := connectorsOf(c.values)
	pulls := func(k connector) bool { return k.name == "NixlConnector" || k.name == "NixlPullConnector" }
	return list != nil && !slices.ContainsFunc(list, pulls)
}

// take returns a field, and counts it as translated.
func (k *connector) take(field string) string {
	defer delete(k.extra, field)
	return k.extra[field]
}

// gib takes a field that counts bytes. It is 0 if the field is missing or no number.
func (k *connector) gib(field string) float64 { return positive(k.take(field)) / (1 << 30) }

// positive returns the number in a text if it is above 0 and not absurd, and otherwise 0.
func positive(text string) float64 {
	if v, err := strconv.ParseFloat(text, 64); err == nil && v > 0 && v < 1<<53 {
		return v
	}
	return 0
}

// neutralFields holds the fields of connectors that change nothing at these values.
var neutralFields = map[string]string{
	"eviction_policy": "lru", "offload_prompt_only": "true", "kv_offload_backend": "cpu", "store_threshold": "0 1", "save_decode_cache": "false",
	"load_async": "true", "enable_offload": "false", "spec_name": "CPUOffloadingSpec TieringOffloadingSpec",
}

// plumbingFields holds patterns for the fields that set addresses, layouts and the sizes of chunks.
const plumbingFields = `*-port *-host *.host *.port *-timeout *-timeout-* lmcache.mp.* async-init* block-size blocks-per-chunk store-chunk-size cache-prefix
	*-layout enable-cross-layers-blocks enable-telemetry *-kv-events cpu-hugepage-* custom-mem-pool lookup-async mooncake-protocol use-native`

// hasUnreadFields reports whether a field is left that may change a result.
func (k *connector) hasUnreadFields() bool {
	for field, value := range k.extra {
		if !slices.Contains(strings.Fields(neutralFields[field]), value) && !matchesAny(plumbingFields, field) {
			return true
		}
	}
	return false
}

// offloader translates the connectors of one command.
type offloader struct {
	*translation
	flag        string  // the flag that named the connectors
	ranks, gpus float64 // ranks per instance, and GPUs per rank
	host, store bool    // a connector has provided that tier
}

// offloadVLLM translates KV offloading. A host memory's size is that of one data-parallel rank, over all its
// GPUs.
func offloadVLLM(t *translation, ranks float64) {
	o := offloader{translation: t, flag: transferFlag, ranks: ranks, gpus: t.peek("tensor-parallel-size", 1) * t.peek("pipeline-parallel-size", 1)}
	list := o.connectors()
	handOffs, unread := 0, false
	for i := range list {
		if k := &list[i]; k.handsOff() {
			handOffs++
		} else if !o.translate(k) || k.hasUnreadFields() {
			unread = true
		}
	}
	o.keepPrefixCache(list)
	if list == nil || unread {
		return
	}
	t.onlyHandOffsLeft = true
	if handOffs == 0 {
		maps.DeleteFunc(t.left, func(name, _ string) bool { return strings.HasPrefix(name, transferFlag+".") })
	}
}

// keepPrefixCache leaves the GPU's prefix cache on beside a cache tier. vLLM offloads without it too, but the
// simulated tiers are filled from it. A decode pool needs none, and Mooncake's store needs it for recurrent states.
func (o *offloader) keepPrefixCache(list []connector) {
	hasTier := o.host || o.store
	staysOff := slices.ContainsFunc(list, func(k connector) bool {
		isOfDecodePool := k.handsOff() && k.role == "kv_consumer"
		return isOfDecodePool || k.name == mooncakeStore && isRecurrent(o.model)
	})
	if hasTier && !staysOff && o.left[prefixFlag] == "false" {
		o.take(prefixFlag)
		o.Unmodelled = append(o.Unmodelled, "--no-"+prefixFlag)
	}
}

// connectors returns those that the server runs with. --kv-offloading-size replaces the one of
// --kv-transfer-config (VllmConfig._post_init_kv_transfer_config).
func (o *offloader) connectors() []connector {
	const sizeFlag, backendFlag, variable = "kv-offloading-size", "kv-offloading-backend", "VLLM_USE_SIMPLE_KV_OFFLOAD"
	list, gib := connectorsOf(o.left), o.peek(sizeFlag, 0)
	k := connector{name: offloading, extra: map[string]string{}}
	if len(list) == 1 && !list[0].handsOff() {
		k.extra = list[0].extra
	}
	switch backend := o.left[backendFlag]; {
	case gib == 0, backend != "" && backend != "lmcache":
		return list
	case backend == "lmcache": // its server has a size of its own
		k.name = lmCacheServer
		o.take(backendFlag)
	default:
		k.extra["cpu_bytes_to_use"] = Decimal(gib * (1 << 30))
		if o.variable(variable) == "1" {
			k.name = simple
		}
		o.readVariables(variable)
	}
	o.flag = sizeFlag
	return append(slices.DeleteFunc(list, func(k connector) bool { return !k.handsOff() }), k)
}

// translate sets the keys of a connector, and reports whether they describe it.
func (o *offloader) translate(k *connector) bool {
	switch k.name {
	case offloading:
		return o.addHost(k.gib("cpu_bytes_to_use"), false) && o.secondaryTiers(k.take("secondary_tiers"))
	case simple:
		return o.left[prefixFlag] != "false" && o.simpleConnector(k) // it turns itself off without prefix caching
	case lmCache, lmCache + "Dynamic":
		return o.lmCache()
	case mooncakeStore:
		return k.take("enable_lookup") == "false" || o.addStore() // without lookups it never reads
	case lmCacheServer:
		o.StorePerNode = !o.store
		return o.addStore()
	}
	return false
}

// addHost gives each rank a host memory, unless it has one or the size is unknown.
func (o *offloader) addHost(gib float64, perGPU bool) bool {
	if o.host || gib <= 0 {
		return false
	}
	o.host = true
	o.hostMemory(o.flag, "l1_gib", gib*o.ranks)
	if perGPU {
		o.set(o.flag, perGPUKey, true)
	}
	return true
}

// addStore gives the instances a store, unless they have one.
func (o *offloader) addStore() bool {
	if o.store {
		return false
	}
	o.store = true
	o.sharedStore(o.flag)
	return true
}

// secondaryTiers translates the list of that name. Peer tiers and a second store are unmodelled.
func (o *offloader) secondaryTiers(list string) (modelled bool) {
	modelled = list == "" || gjson.Parse(list).IsArray()
	for _, tier := range gjson.Parse(list).Array() {
		kind := tier.Get("type").String()
		if kind != "fs" && kind != "obj" || !o.addStore() {
			modelled = false
			continue
		}
		o.StoreOnDisk = kind == "fs"
	}
	return modelled
}

func (o *offloader) simpleConnector(k *connector) bool {
	const all, perGPU, defaultGiB = "cpu_bytes_to_use", rankBytesField, 8
	gib := float64(defaultGiB)
	if k.extra[all] != "" {
		gib = k.gib(all)
	}
	if k.extra[perGPU] != "" {
		gib = k.gib(perGPU) * o.gpus
	}
	if !o.addHost(gib, true) {
		return false
	}
	if lazy, _ := strconv.ParseBool(k.take("lazy_offload")); lazy {
		o.set(o.flag, writeKey, "back")
	}
	return true
}

// lmCache translates LMCache 0.5's variables. Each GPU has its own memory, and only the first one's holds a
// latent cache, so that gains as little from the others as with a copy on each.
func (o *offloader) lmCache() bool {
	const defaultGiB = "5"
	size := o.variable("LMCACHE_MAX_LOCAL_CPU_SIZE")
	inFile := o.variable("LMCACHE_CONFIG_FILE") != ""
	if inFile && size == "" {
		return false
	}
	if on, err := strconv.ParseBool(o.variable("LMCACHE_LOCAL_CPU")); on || err != nil {
		if !o.addHost(positive(cmp.Or(size, defaultGiB))*o.gpus, true) {
			return false
		}
		o.Settings = slices.DeleteFunc(o.Settings, func(s Setting) bool { return s.Key == storeRateKey })
		o.set(o.flag, storeRateKey, 0) // it stores inside the pass, at the rate of its loads
	}
	disk := positive(o.variable("LMCACHE_MAX_LOCAL_DISK_SIZE"))
	hasDisk := disk > 0 && o.variable("LMCACHE_LOCAL_DISK") != ""
	if url := o.variable("LMCACHE_REMOTE_URL"); url != "" {
		if !o.store {
			o.StoreOnDisk = strings.HasPrefix(url, "fs://")
		}
		return o.addStore() && !hasDisk && !inFile
	}
	if hasDisk {
		if !o.addStore() {
			return false
		}
		o.StoreOnDisk = true
		o.set(o.flag, StoreKey+".shared_by", 1)
		o.set(o.flag, StoreKey+".gib_per_gpu", Decimal(disk))
	}
	return !inFile
}
