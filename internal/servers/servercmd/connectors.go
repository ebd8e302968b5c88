package servercmd

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/text/quantity"
)

const (
	transferFlag      = "kv-transfer-config"
	offloadFlag       = "kv-offloading-size"
	prefixCachingFlag = "enable-prefix-caching"
	extraConfigField  = "kv_connector_extra_config"

	rankBytesField = "cpu_bytes_to_use_per_rank"
)

// The KV connectors of vLLM 0.35 that keep KV outside the GPU, and the one that joins others.
const (
	offloadingConnector    = "OffloadingConnector"
	simpleOffloadConnector = "SimpleCPUOffloadConnector"
	lmCacheConnector       = "LMCacheConnectorV1"
	lmCacheMPConnector     = "LMCacheMPConnector"
	mooncakeStoreConnector = "MooncakeStoreConnector"
	multiConnector         = "MultiConnector"
)

// handOffConnectors only move KV between pools.
var handOffConnectors = strings.Fields(
	"NixlConnector NixlPullConnector NixlPushConnector P2pNcclConnector MooncakeConnector MooncakePullConnector MoRIIOConnector")

// kvConnector is a KV connector with the fields of its kv_connector_extra_config.
type kvConnector struct {
	name, role  string
	extraConfig map[string]string
}

func (k *kvConnector) isHandOff() bool { return slices.Contains(handOffConnectors, k.name) }

// connectorsOf returns the KV connectors in a command's flag values. A MultiConnector is replaced by its members.
func connectorsOf(values map[string]string) []kvConnector {
	k := kvConnector{
		values[transferFlag+".kv_connector"],
		values[transferFlag+".kv_role"],
		fieldsOf(gjson.Parse(values[transferFlag+"."+extraConfigField])),
	}
	for name, value := range values {
		if field, ok := strings.CutPrefix(name, transferFlag+"."+extraConfigField+"."); ok {
			k.extraConfig[field] = value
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

func (k kvConnector) flatten() (connectors []kvConnector) {
	if k.name == "" {
		return nil
	}
	if k.name == multiConnector {
		for _, item := range laxjson.Parse(k.extraConfig["connectors"]).Array() {
			inner := kvConnector{
				item.Get("kv_connector").String(),
				item.Get("kv_role").String(),
				fieldsOf(item.Get(extraConfigField)),
			}
			connectors = append(connectors, inner.flatten()...)
		}
	}
	if connectors == nil {
		return []kvConnector{k}
	}
	return connectors
}

// transferRole returns the kv_role that says to which pool the server belongs, or "".
func (c *Command) transferRole() string {
	role := c.flagValues[transferFlag+".kv_role"]
	for _, k := range connectorsOf(c.flagValues) {
		if k.isHandOff() && k.role != "kv_both" {
			role = cmp.Or(k.role, role)
		}
	}
	return role
}

// HasOtherConnector reports whether the server names KV connectors, and none of them pulls KV with NIXL.
func (c *Command) HasOtherConnector() bool {
	connectors := connectorsOf(c.flagValues)
	pulls := func(k kvConnector) bool { return k.name == "NixlConnector" || k.name == "NixlPullConnector" }
	return connectors != nil && !slices.ContainsFunc(connectors, pulls)
}

// take returns a field, and counts it as translated.
func (k *kvConnector) take(field string) string {
	defer delete(k.extraConfig, field)
	return k.extraConfig[field]
}

// takeGiB takes a field that counts bytes. It is 0 if the field is missing or not a number.
func (k *kvConnector) takeGiB(field string) float64 { return positiveOrZero(k.take(field)) / (1 << 30) }

// positiveOrZero parses a number above 0 and below 2^53. It returns 0 for any other text.
func positiveOrZero(text string) float64 {
	if v, err := strconv.ParseFloat(text, 64); err == nil && v > 0 && v < 1<<53 {
		return v
	}
	return 0
}

// neutralFields holds the fields of connectors that change nothing at these values.
var neutralFields = map[string]string{
	"eviction_policy":     "lru",
	"offload_prompt_only": "true",
	"kv_offload_backend":  "cpu",
	"store_threshold":     "0 1",
	"save_decode_cache":   "false",
	"load_async":          "true",
	"enable_offload":      "false",
	"spec_name":           "CPUOffloadingSpec TieringOffloadingSpec",
}

// plumbingFields holds patterns for the fields that set addresses, layouts and the sizes of chunks.
const plumbingFields = `*-port *-host *.host *.port *-timeout *-timeout-* lmcache.mp.* async-init* block-size blocks-per-chunk store-chunk-size cache-prefix
	*-layout enable-cross-layers-blocks enable-telemetry *-kv-events cpu-hugepage-* custom-mem-pool lookup-async mooncake-protocol use-native`

// hasUnreadFields reports whether a field is left that may change a result.
func (k *kvConnector) hasUnreadFields() bool {
	for field, value := range k.extraConfig {
		if !slices.Contains(strings.Fields(neutralFields[field]), value) && !matchesAny(plumbingFields, field) {
			return true
		}
	}
	return false
}

type offloadTranslator struct {
	*translator
	flag                          string // the flag that named the connectors
	ranksPerInstance, gpusPerRank float64
	hasHostCache, hasStore        bool // a connector has provided that tier
}

// translateOffloadVLLM translates KV offloading. vLLM sizes the host cache per data-parallel rank,
// as a total over the rank's GPUs.
func translateOffloadVLLM(t *translator, ranks float64) {
	o := offloadTranslator{
		translator:       t,
		flag:             transferFlag,
		ranksPerInstance: ranks,
		gpusPerRank:      t.peekNumber("tensor-parallel-size", 1) * t.peekNumber("pipeline-parallel-size", 1),
	}
	connectors := o.resolveConnectors()

	numHandOffs, hasUnmodelled := 0, false
	for i := range connectors {
		if k := &connectors[i]; k.isHandOff() {
			numHandOffs++
		} else if !o.translate(k) || k.hasUnreadFields() {
			hasUnmodelled = true
		}
	}
	o.keepPrefixCache(connectors)

	// --kv-transfer-config counts as translated only if all its connectors are. A hand-off connector is left to
	// [Pool.Translate], which knows the role.
	if connectors == nil || hasUnmodelled {
		return
	}
	t.onlyHandOffsLeft = true
	if numHandOffs == 0 {
		maps.DeleteFunc(t.remaining, func(name, _ string) bool { return strings.HasPrefix(name, transferFlag+".") })
	}
}

// keepPrefixCache treats --no-enable-prefix-caching as unmodelled if the server has a cache tier. vLLM offloads even
// without the GPU's prefix cache, but the simulated tiers are filled from that cache. The flag still applies to a
// decode pool, which needs no prefix cache, and to Mooncake's store with a recurrent model, where vLLM needs the prefix
// cache to offload.
func (o *offloadTranslator) keepPrefixCache(connectors []kvConnector) {
	hasTier := o.hasHostCache || o.hasStore
	staysOff := slices.ContainsFunc(connectors, func(k kvConnector) bool {
		isOfDecodePool := k.isHandOff() && k.role == "kv_consumer"
		return isOfDecodePool || (k.name == mooncakeStoreConnector && isRecurrent(o.model))
	})
	if hasTier && !staysOff && o.remaining[prefixCachingFlag] == "false" {
		o.take(prefixCachingFlag)
		o.Unmodelled = append(o.Unmodelled, "--no-"+prefixCachingFlag)
	}
}

// resolveConnectors returns the connectors that the server runs with. --kv-offloading-size replaces the one of
// --kv-transfer-config (VllmConfig._post_init_kv_transfer_config).
func (o *offloadTranslator) resolveConnectors() []kvConnector {
	const sizeFlag, backendFlag, variable = "kv-offloading-size", "kv-offloading-backend", "VLLM_USE_SIMPLE_KV_OFFLOAD"
	connectors, gib := connectorsOf(o.remaining), o.peekNumber(sizeFlag, 0)
	replacement := kvConnector{name: offloadingConnector, extraConfig: map[string]string{}}
	if len(connectors) == 1 && !connectors[0].isHandOff() {
		replacement.extraConfig = connectors[0].extraConfig
	}

	switch backend := o.remaining[backendFlag]; {
	case gib == 0, backend != "" && backend != "lmcache":
		return connectors
	case backend == "lmcache": // the LMCache server sets its own size
		replacement.name = lmCacheMPConnector
		o.take(backendFlag)
	default:
		replacement.extraConfig["cpu_bytes_to_use"] = quantity.Format(gib * (1 << 30))
		if o.envValue(variable) == "1" {
			replacement.name = simpleOffloadConnector
		}
		o.markVariablesTranslated(variable)
	}

	o.flag = sizeFlag
	return append(slices.DeleteFunc(connectors, func(k kvConnector) bool { return !k.isHandOff() }), replacement)
}

// translate sets the keys of a connector, and reports whether they describe it.
func (o *offloadTranslator) translate(k *kvConnector) bool {
	switch k.name {
	case offloadingConnector:
		return o.addHostCache(k.takeGiB("cpu_bytes_to_use"), false) &&
			o.translateSecondaryTiers(k.take("secondary_tiers"))
	case simpleOffloadConnector:
		// This connector turns itself off without prefix caching.
		return o.remaining[prefixCachingFlag] != "false" && o.translateSimpleOffload(k)
	case lmCacheConnector, lmCacheConnector + "Dynamic":
		return o.translateLMCache()
	case mooncakeStoreConnector:
		return k.take("enable_lookup") == "false" || o.addStore() // without lookups it never reads
	case lmCacheMPConnector:
		o.StorePerNode = !o.hasStore
		return o.addStore()
	}
	return false
}

// addHostCache gives each rank a host cache. It returns false if there already is one, or if the size is unknown.
func (o *offloadTranslator) addHostCache(gib float64, perGPU bool) bool {
	if o.hasHostCache || gib <= 0 {
		return false
	}
	o.hasHostCache = true
	o.setHostCache(o.flag, "l1_gib", gib*o.ranksPerInstance)
	if perGPU {
		o.setKey(o.flag, perGPUKey, true)
	}
	return true
}

// addStore gives the instances a store. It returns false if they already have one.
func (o *offloadTranslator) addStore() bool {
	if o.hasStore {
		return false
	}
	o.hasStore = true
	o.enableSharedStore(o.flag)
	return true
}

// translateSecondaryTiers translates the JSON list secondary_tiers. Peer tiers and a second store are unmodelled.
func (o *offloadTranslator) translateSecondaryTiers(list string) (modelled bool) {
	modelled = list == "" || gjson.Parse(list).IsArray()
	for _, tier := range laxjson.Parse(list).Array() {
		kind := tier.Get("type").String()
		if (kind != "fs" && kind != "obj") || !o.addStore() {
			modelled = false
			continue
		}
		o.StoreOnDisk = kind == "fs"
	}
	return modelled
}

func (o *offloadTranslator) translateSimpleOffload(k *kvConnector) bool {
	const totalField, perGPUField, defaultGiB = "cpu_bytes_to_use", rankBytesField, 8
	gib := float64(defaultGiB)
	if k.extraConfig[totalField] != "" {
		gib = k.takeGiB(totalField)
	}
	if k.extraConfig[perGPUField] != "" {
		gib = k.takeGiB(perGPUField) * o.gpusPerRank
	}

	if !o.addHostCache(gib, true) {
		return false
	}
	if lazy, _ := strconv.ParseBool(k.take("lazy_offload")); lazy {
		o.setKey(o.flag, hostWriteKey, "back")
	}
	return true
}

// translateLMCache translates LMCache 0.5's variables, and reports whether the keys describe the cache. Each GPU has
// its own host memory. A latent (MLA) cache is kept only in the first GPU's host memory, which gives the same capacity
// as a copy for each GPU.
func (o *offloadTranslator) translateLMCache() bool {
	const defaultGiB = "5"
	size := o.envValue("LMCACHE_MAX_LOCAL_CPU_SIZE")
	hasConfigFile := o.envValue("LMCACHE_CONFIG_FILE") != ""
	if hasConfigFile && size == "" {
		return false
	}

	// The CPU cache is on unless the variable turns it off.
	if on, err := strconv.ParseBool(o.envValue("LMCACHE_LOCAL_CPU")); on || err != nil {
		if !o.addHostCache(positiveOrZero(cmp.Or(size, defaultGiB))*o.gpusPerRank, true) {
			return false
		}
		o.Settings = slices.DeleteFunc(o.Settings, func(s Setting) bool { return s.Key == storeRateKey })
		o.setKey(o.flag, storeRateKey, 0) // LMCache stores during the pass, at the rate of its loads
	}

	// Only one store is simulated, so a local disk beside a remote store is unmodelled.
	diskGiB := positiveOrZero(o.envValue("LMCACHE_MAX_LOCAL_DISK_SIZE"))
	hasDisk := diskGiB > 0 && o.envValue("LMCACHE_LOCAL_DISK") != ""
	if url := o.envValue("LMCACHE_REMOTE_URL"); url != "" {
		if !o.hasStore {
			o.StoreOnDisk = strings.HasPrefix(url, "fs://")
		}
		return o.addStore() && !hasDisk && !hasConfigFile
	}

	if hasDisk {
		if !o.addStore() {
			return false
		}
		o.StoreOnDisk = true
		o.setKey(o.flag, StoreKey+".shared_by", 1)
		o.setKey(o.flag, StoreKey+".gib_per_gpu", quantity.Format(diskGiB))
	}
	return !hasConfigFile
}
