package fleetcmd

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// SharedDevice names the cause if [Overbooks] leaves a server less than a whole GPU.
const SharedDevice = "one device for several servers"

// DeviceUse is what some servers need of the GPUs to which they are pinned.
type DeviceUse struct {
	IDs           []string
	Servers, GPUs int
}

func (u DeviceUse) usesAnyOf(ids []string) bool {
	return slices.ContainsFunc(u.IDs, func(id string) bool { return slices.Contains(ids, id) })
}

// Overbooks reports whether the servers that have one of some devices need more GPUs than they have together.
func Overbooks(ids []string, uses []DeviceUse) bool {
	var total DeviceUse
	for _, use := range uses {
		if use.usesAnyOf(ids) {
			total.IDs = lists.AppendMissing(total.IDs, use.IDs...)
			total.Servers += use.Servers
			total.GPUs += use.GPUs
		}
	}
	return total.Servers > 1 && len(total.IDs) < total.GPUs
}

// DeviceList matches a list of devices, unlike a value such as "all".
var DeviceList = lazyregexp.New(`^(\d|GPU-|MIG-)`)

// DeviceIDs returns the GPUs to which a server is pinned, or nil. reserved lists those that its container gets. They come
// first, because a variable within the container counts only among them.
func DeviceIDs(reserved string, variables map[string]script.Word) []string {
	list := cmp.Or(reserved, variables["NVIDIA_VISIBLE_DEVICES"].Text())
	if !DeviceList.MatchString(list) {
		list = cmp.Or(
			variables["CUDA_VISIBLE_DEVICES"].Text(),
			variables["HIP_VISIBLE_DEVICES"].Text(),
			variables["ROCR_VISIBLE_DEVICES"].Text(),
		)
	}
	if !DeviceList.MatchString(list) {
		return nil
	}
	return strings.Split(strings.ReplaceAll(list, " ", ""), ",")
}

var (
	// remoteLaunchers start a command on a machine, or with devices, that the script does not show.
	remoteLaunchers = []string{"ssh", "pdsh", "srun", "mpirun", "kubectl"}
	// hostVariables tell a server the address of its own machine.
	hostVariables = []string{"VLLM_HOST_IP", "VLLM_NIXL_SIDE_CHANNEL_HOST", "SGLANG_HOST_IP"}
	// reservedDevices matches the value of docker's --gpus and of podman's --device.
	reservedDevices = lazyregexp.New(`(?:^|[="])device=([^"]+)|nvidia\.com/gpu=(.+)`)
	localHost       = lazyregexp.New(`^(|localhost|0\.0\.0\.0|127\.[\d.]+|\[?::1?\]?)$`)
)

// pinnedServer is a server that a script starts on its own machine, and on certain devices.
type pinnedServer struct {
	DeviceUse
	host string // "" unless the server binds the address of one machine
	port string // on the machine

	fillsGPU bool // see [servercmd.Command.FillsGPU]
}

// SharesDevices reports whether the script runs several servers on too few of one machine's GPUs. A pasted text may
// hold the commands of several machines, so two servers count as apart if they bind different hosts or the same port, or
// if a router lists several hosts. Pasted servers that each fill a GPU are apart too, unless a router reaches all its
// servers on its own machine. They can start there, since SGLang and TensorRT-LLM take their share of the free memory.
func (s *Script) SharesDevices() bool {
	maySpanMachines := s.isPasted
	for _, router := range s.Routers {
		hosts := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(router.WorkerHosts()))), localHost.MatchString)
		if len(hosts) > 1 {
			return false
		}
		maySpanMachines = maySpanMachines && !router.listsOnlyLocalWorkers()
	}

	servers := s.pinnedServers()
	for i, server := range servers {
		var uses []DeviceUse
		takenPorts := map[string]bool{}
		areApart := maySpanMachines
		for _, other := range servers[i:] {
			if other.host == server.host && !takenPorts[other.port] {
				takenPorts[other.port] = true
				uses = append(uses, other.DeviceUse)
				areApart = areApart && (other.fillsGPU || !other.usesAnyOf(server.IDs))
			}
		}
		if !areApart && Overbooks(server.IDs, uses) {
			return true
		}
	}
	return false
}

// listsOnlyLocalWorkers reports whether the router lists several servers, and all of them on its own machine.
func (r *Router) listsOnlyLocalWorkers() bool {
	numURLs := 0
	for _, workers := range r.workersByRole {
		for _, worker := range workers {
			numURLs += max(1, strings.Count(worker.Text(), "://")) // a variable stands for a URL
		}
	}

	numLocal := len(lists.Filter(r.WorkerHosts(), localHost.MatchString))
	return numLocal > 1 && numLocal == numURLs
}

// pinnedServers returns the servers of one run of the script that name their devices.
func (s *Script) pinnedServers() (servers []pinnedServer) {
	var calls []script.Call
	var leaders []*servercmd.Command
	for _, call := range s.otherCalls {
		if leader := s.leaderStartedBy(call); leader != nil {
			calls = append(calls, call)
			leaders = append(leaders, leader)
		}
	}

	for i, runs := range script.RunTogether(calls) {
		if server := readPinnedServer(calls[i], leaders[i]); runs && server.IDs != nil {
			servers = append(servers, server)
		}
	}
	return servers
}

// leaderStartedBy returns a command that leads a server and is written where the call is, or nil. In a loop, it may be
// the command of another round.
func (s *Script) leaderStartedBy(call script.Call) *servercmd.Command {
	for _, pool := range s.Pools {
		for _, command := range pool.Commands {
			holdsStart := func(word script.Word) bool { return word.Holds(command.Start()) }
			if !command.Follows() && slices.ContainsFunc(call.Words, holdsStart) {
				return command
			}
		}
	}
	return nil
}

// readPinnedServer reads where a call starts its server. The result has no IDs if the call does not show them.
func readPinnedServer(call script.Call, leader *servercmd.Command) (server pinnedServer) {
	words := slices.Concat(call.Launcher, call.Words)
	var reserved, publishedPort string
	for i, word := range words {
		flag, value, isAttached := strings.Cut(word.Text(), "=")
		if !isAttached && i+1 < len(words) {
			value = words[i+1].Text()
		}

		switch match := reservedDevices.FindStringSubmatch(value); {
		case slices.Contains(remoteLaunchers, path.Base(flag)):
			return pinnedServer{}
		case (flag == "--gpus" || flag == "--device") && match != nil:
			reserved = match[1] + match[2]
		case flag == "-p", flag == "--publish":
			publishedPort = value
		case flag == "--port":
			server.port = value
		case flag == "--host" && !localHost.MatchString(value):
			server.host = value
		}
	}

	assigned := maps.Clone(call.Variables)
	maps.Copy(assigned, script.Assignments(words))
	variables := map[string]script.Word{}
	for name, items := range assigned {
		variables[name] = script.Join(items...)
	}

	// A variable without a value may stand for other devices in each call.
	ids := DeviceIDs(reserved, variables)
	if script.Variables(reserved+strings.Join(ids, "")) != nil {
		return pinnedServer{}
	}

	for _, name := range hostVariables {
		if host := variables[name].Text(); server.host == "" && !localHost.MatchString(host) {
			server.host = host
		}
	}

	server.port = cmp.Or(publishedPort, server.port)
	server.fillsGPU = leader.FillsGPU()
	server.DeviceUse = DeviceUse{IDs: ids, Servers: 1, GPUs: max(1, leader.GPUs()/leader.Nodes())}
	return server
}
