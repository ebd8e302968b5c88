package manifest

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// fractionResource and fractionLabel match a "KEY=VALUE" in lower case that gives a pod less than a GPU. The names come
// from NVIDIA's and AMD's device plugins, HAMi, Volcano, Koordinator, KAI and the clouds of Alibaba,
// Tencent, Google and Amazon.
var (
	fractionResource = lazyregexp.New(`^nvidia\.com/(mig-|.*\.shared=)|^amd\.com/[cdqt]px|/.*(gpu[-.]?(mem|core)|vgpu|vcuda|qgpu)|(^|/)gpu=(0?\.\d|\d{1,3}m$)`)
	fractionLabel    = lazyregexp.New(
		`gpu\.product=.*-(mig-.*|shared)$|gke-(gpu-partition-size|gpu-sharing-strategy|max-shared-clients-per-gpu)=|` +
			`mig\.config=all-(\d|balanced)|gpu\.sharing-strategy=(mps|time)|gpu\.replicas=([2-9]|\d\d)|instance-(type|family)=gr?6f\b|^gpu-(fraction|memory)=`)
	// fullGPUResource matches the exceptions to fractionResource, which ask for whole GPUs.
	fullGPUResource = lazyregexp.New(`(percentage|ratio|cores?)=[1-9]00$`)
	// migDevice matches a MIG instance in a list of devices, by its UUID or as GPU:INSTANCE.
	migDevice = lazyregexp.New(`(^|,)(MIG-|\d+:\d)`)
)

// gpuFractionCause names the setting that gives the container's servers less than a GPU each, or returns "".
func (c *container) gpuFractionCause(allContainers []*container) string {
	for mapping := range c.selfAndAncestors {
		for _, section := range []string{"limits", "requests"} {
			for key, value := range mapping.get("resources", section).entries() {
				if pair := strings.ToLower(key + "=" + value.text()); fractionResource.MatchString(pair) &&
					!fullGPUResource.MatchString(pair) {
					return "the resource " + displayName(key)
				}
			}
		}
	}

	for _, l := range slices.Concat(c.nodeLabels(), c.annotations()) {
		if fractionLabel.MatchString(strings.ToLower(l.key + "=" + l.value.text())) {
			return displayName(l.key)
		}
	}

	for _, p := range c.Pools {
		if percent := p.Command().Variables()[mpsPercentVariable].Text(); percent != "" && percent != "100" {
			return mpsPercentVariable
		}
		if slices.ContainsFunc(c.deviceIDs(p.Command()), migDevice.MatchString) {
			return "a MIG device"
		}
	}

	if c.sharesDevices(allContainers) {
		return fleetcmd.SharedDevice
	}
	return ""
}

// mpsPercentVariable limits a process to a part of a GPU's processors.
const mpsPercentVariable = "CUDA_MPS_ACTIVE_THREAD_PERCENTAGE"

func (c *container) annotations() (entries []mappingEntry) {
	for key, value := range c.getNearest("metadata", "annotations").entries() {
		entries = append(entries, mappingEntry{key, value})
	}
	return entries
}

// deviceIDs returns the ids of the GPUs to which a command of the container is pinned, or nil.
func (c *container) deviceIDs(command *servercmd.Command) (ids []string) {
	for _, device := range c.get("deploy", "resources", "reservations", "devices").items() {
		for _, id := range device.get("device_ids").items() {
			ids = append(ids, c.env.expand(id).Text())
		}
	}
	return fleetcmd.DeviceIDs(strings.Join(ids, ","), command.Variables())
}

// sharesDevices reports whether several servers need more GPUs than they have together: in a pod, or on the devices that
// a script or the services of a compose file name.
func (c *container) sharesDevices(allContainers []*container) bool {
	if c.Script.SharesDevices() {
		return true
	}
	if !c.object.isCompose {
		servers, neededGPUs := c.gpuDemand()
		counts := c.gpuCounts()
		return servers > 1 && counts != nil && counts[0].value > 0 && counts[0].value < neededGPUs
	}

	var uses []fleetcmd.DeviceUse
	for _, other := range allContainers {
		// Services with profiles, or in other files, may be alternatives.
		runTogether := other == c ||
			(other.object.doc == c.object.doc && !other.get("profiles").exists() && !c.get("profiles").exists())
		if len(other.Pools) != 1 || len(other.Pools[0].Commands) > 1 || !runTogether {
			continue
		}

		replicas := 1
		if counts, _ := other.replicaCounts(); counts != nil {
			replicas = max(counts[0].value, 0)
		}
		servers, gpus := other.gpuDemand()
		uses = append(uses, fleetcmd.DeviceUse{
			IDs:     other.deviceIDs(other.Pools[0].Command()),
			Servers: replicas * servers,
			GPUs:    replicas * gpus,
		})
	}
	return fleetcmd.Overbooks(c.deviceIDs(c.Pools[0].Command()), uses)
}

// gpuDemand returns the servers that one container starts, and their GPUs on its node.
func (c *container) gpuDemand() (servers, gpus int) {
	for _, p := range c.Pools {
		servers += p.Servers
		gpus += p.Servers * max(1, p.Command().GPUs()/p.Command().Nodes())
	}
	return servers, gpus
}
