package manifest

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

const gib = 1 << 30

// memoryLimit returns the container's limit of memory, or else its request. Both may be missing.
func (c *container) memoryLimit() yamlNode {
	return cmp.Or(
		c.getNearest("resources", "limits", "memory"),
		c.get("deploy", "resources", "limits", "memory"),
		c.get("mem_limit"),
		c.getNearest("resources", "requests", "memory"))
}

// defaultSharedMemory is the size of /dev/shm in a container of Docker or Kubernetes.
const defaultSharedMemory = 64 << 20

// sharedMemory returns the size of the container's /dev/shm, and where the files give it.
func (c *container) sharedMemory() (bytes float64, location yamlNode) {
	const folder = "/dev/shm"
	unlimited := math.Inf(1)
	if size := cmp.Or(c.get("shm_size"), c.getNearest("sharedMemory", "size")); size.exists() &&
		c.get("ipc").text() != "host" {
		return c.sizeInBytes(size), size
	}

	for _, mount := range c.get("volumeMounts").items() {
		for _, volume := range c.getNearest("volumes").items() {
			if strings.TrimSuffix(mount.get("mountPath").text(), "/") == folder &&
				volume.get("name").text() == mount.get("name").text() {
				size := volume.get("emptyDir", "sizeLimit")
				return c.sizeInBytes(size), cmp.Or(size, volume)
			}
		}
	}

	// The files set no limit if /dev/shm is a compose volume, or if the container shares the host's IPC namespace.
	hasShmVolume := c.object.isCompose && c.get("volumes").containsMatch(regexp.MustCompile(folder))
	if hasShmVolume || c.get("ipc").text() == "host" || c.getNearest("hostIPC").text() == "true" {
		return unlimited, c.yamlNode
	}
	return defaultSharedMemory, c.yamlNode
}

// isStandalone reports whether no operator adds to the container, or joins its pod to others.
func (c *container) isStandalone() bool {
	return c.object.isCompose ||
		slices.Contains([]string{"Deployment", "ReplicaSet", "DaemonSet", "Pod"}, c.object.kind)
}

// addHostCacheSteps adds a manual step if the container is too small for cacheGiB, the pod's part of the host cache.
// vLLM's OffloadingConnector keeps the cache in /dev/shm, and stops if /dev/shm is too small (check_shm_free_space).
// The connectors that are sized per GPU do not use /dev/shm.
func (e *editor) addHostCacheSteps(c *container, server *servercmd.Command, cacheGiB float64) {
	const serverGiB = 8 // a low estimate of the server's own processes
	cacheGiB = math.Ceil(cacheGiB)

	var tooSmall []string
	location := c.yamlNode
	usesShm := server.Engine() == "vllm" && server.HostGiBPerGPU() == 0
	if size, shmLocation := c.sharedMemory(); usesShm && size <= cacheGiB*gib {
		tooSmall = append(tooSmall, "/dev/shm")
		location = shmLocation
	}
	if limit := c.memoryLimit(); c.sizeInBytes(limit) < (cacheGiB+serverGiB)*gib {
		tooSmall = slices.Insert(tooSmall, 0, "memory")
		location = limit
	}

	switch perGPU := server.HostGiBPerGPU(); {
	case tooSmall == nil:
	case perGPU > 0:
		e.addManualStep(location.offset(),
			"raise the container's memory to %.0f GiB or more, because each GPU has %.0f GiB of CPU offload cache",
			cacheGiB+serverGiB, perGPU)
	default:
		e.addManualStep(location.offset(), "add %.0f GiB for the CPU offload cache to the container's %s",
			cacheGiB, strings.Join(tooSmall, " and to its "))
	}
}

// rayGPUs matches the option of "ray start", or the parameter of KubeRay, that states the GPUs of a pod.
var rayGPUs = lazyregexp.New(`num-gpus\b`)

// addResourceSteps adds manual steps for what a changed server needs besides GPUs: variables, memory, /dev/shm and
// Ray's GPU count.
func (e *editor) addResourceSteps(site *Site, target Target, before, after *servercmd.Command) {
	first := site.workloads[0]
	leader := first.leader()
	gpusPerPod := (after.GPUs() + site.Pods - 1) / site.Pods
	grows := after.GPUs() > before.GPUs()

	for _, n := range target.Needs {
		if n.Variable != "" && !before.Meets(n) {
			e.addManualStep(leader.offset(), "set the variable %s to %s", n.Variable, n.Value)
		}
	}
	if target.HostGiB > 0 && (grows || slices.ContainsFunc(target.Changes, servercmd.Change.SizesHostCache)) {
		e.addHostCacheSteps(leader.container, after, target.HostGiB/float64(site.Pods))
	}

	// The workers of vLLM talk through a ring of 160 MiB (ShmRingBuffer), and NCCL uses /dev/shm too.
	if size, location := leader.sharedMemory(); grows && before.GPUs() == 1 &&
		size <= defaultSharedMemory && leader.isStandalone() {
		e.addManualStep(location.offset(),
			"give the container 1 GiB or more of /dev/shm, which a server on several GPUs needs")
	}

	if from := first.replicaOwner.offset(); grows && first.replicaOwner.containsMatch(rayGPUs) {
		if match := rayGPUs.FindStringIndex(e.source.text[from:]); match != nil {
			from += match[0]
		}
		e.addManualStep(from, "start Ray with %s in each pod", human.Counted(gpusPerPod, "GPU"))
	}
}

// addQuotaSteps adds a manual step for each ResourceQuota in the servers' namespace that allows too few GPUs.
func (e *editor) addQuotaSteps() {
	serverObject := e.Sites[0].workloads[0].leader().object
	for _, o := range serverObject.allObjects.objects {
		if o.kind != "ResourceQuota" || !o.mayShareNamespace(serverObject) {
			continue
		}
		for key, value := range o.get("spec", "hard").entries() {
			quota, err := strconv.Atoi(value.text())
			if isGPUCount(key) && err == nil && quota < e.totalGPUs {
				e.addManualStep(value.offset(), "raise the quota of GPUs from %d to at least %d", quota, e.totalGPUs)
			}
		}
	}
}

// Refusal says why a server cannot get the GPUs that its command needs, or returns "".
func (s *Site) Refusal() string {
	w := s.workloads[0]
	c := w.command()
	hasOnePod := w.leader().isStandalone() || w.leader().isInKServeDeployment()
	if s.GPUsPerPod == 0 ||
		c.GPUs() <= s.GPUsPerPod ||
		!hasOnePod ||
		w.hasSeparateWorkers ||
		c.Gaps() != nil ||
		c.JoinsNodes() {
		return ""
	}
	return fmt.Sprintf("its command needs %d GPUs, and its container has %d", c.GPUs(), s.GPUsPerPod)
}
