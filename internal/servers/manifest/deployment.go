package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// Deployment is the fleet that some files describe.
type Deployment struct {
	fleetcmd.Fleet
	// Sites says where each pool of the fleet runs.
	Sites  []*Site
	Picker *Picker // nil unless the files say how the endpoint picker routes
	Unread Unread
	// AssumedRouter is a sentence on what was assumed about a router that the files do not fully describe, or "".
	AssumedRouter string
	// LostAutoscalers has a sentence on each autoscaler that cannot be read, or whose target is missing.
	LostAutoscalers []string
	// UnusedServices is a sentence on the LLMInferenceServices in whose place other servers were read, or "".
	UnusedServices string

	source       *sourceText
	workloadName string       // as it was given to Read
	containers   []*container // including the containers of other workloads
	// routerGuesses holds the objects of which the files do not show whether they route to the fleet.
	routerGuesses []*manifestObject
}

// IsLoneServer reports whether the fleet is one server of a compose file without a router, so that nothing would spread
// requests over more servers.
func (d *Deployment) IsLoneServer() bool {
	return d.Router == nil &&
		len(d.Pools) == 1 &&
		d.Pools[0].Servers == 1 &&
		d.Sites[0].workloads[0].leader().object.isCompose
}

// Site is what the files say about a pool besides its commands.
type Site struct {
	GPU        string // its name in the catalogue, or ""
	GPUsPerPod int    // 0 if the files do not say
	Pods       int    // number of pods that one server spans
	// Autoscaled reports that an autoscaler decides the number of servers, instead of the replica count.
	Autoscaled bool
	Autoscaler *Autoscaler // nil unless Autoscaled
	// Fraction names the setting that gives each server less than a whole GPU, or is "".
	Fraction string
	// Image is the one that the servers' container names, or "".
	Image string
	// PresetVersion is the version of vLLM in the image that KServe gives servers without one, or "". Other releases of
	// KServe have other images.
	PresetVersion string
	// Notes holds sentences on what was assumed.
	Notes []string

	workloads   []*workload
	selectedGPU gpuSelection
}

// Read finds the fleet in some files. If they hold unrelated servers, workload names the one to take.
func Read(files []File, workload string) (*Deployment, error) {
	s, err := newSource(files)
	if err != nil {
		return nil, err
	}
	return readDeployment(s, workload)
}

func readDeployment(s *sourceText, name string) (*Deployment, error) {
	set, err := readObjects(s)
	if err != nil {
		return nil, err
	}

	d := &Deployment{source: s, workloadName: name}
	d.containers, err = readContainers(set)
	if err != nil {
		return nil, err
	}

	servers := lists.Filter(d.containers, func(c *container) bool { return len(c.Pools) > 0 || c.err != nil })
	if servers == nil {
		return nil, set.noServerError()
	}
	chosen := servers
	if name != "" {
		chosen, err = selectServers(servers, name)
		if err != nil {
			return nil, err
		}
	}

	chosen, unusedServices := preferStatedCommands(chosen)
	d.UnusedServices = unusedServicesNote(unusedServices, servers)

	for _, c := range chosen {
		if err := errors.Join(c.err, c.object.checkSingleDefinition()); err != nil {
			return nil, err
		}
	}

	ownService := newService(set, chosen, servers)
	if err := d.findRouter(ownService); err != nil {
		return nil, err
	}
	if err := d.findPools(ownService.workloads()); err != nil {
		return nil, err
	}
	d.findPlanner(ownService)
	for _, c := range chosen {
		// Check the object again, because its autoscalers are known only now.
		if err := c.object.checkSingleDefinition(); err != nil {
			return nil, err
		}
	}

	d.findPicker(ownService)
	d.noteGuessedRouter()
	d.findUnread(ownService)
	d.LostAutoscalers = d.findLostAutoscalers(set)
	return d, nil
}

// Where returns the file and the line of a word, or "" if the word has no position in the files.
func (d *Deployment) Where(w script.Word) string {
	if span := w.Used(); span.To > 0 {
		return d.source.fileLine(int(span.From))
	}
	return ""
}

// Files returns the names of the files in the order in which they were read.
func (d *Deployment) Files() (names []string) {
	for _, f := range d.source.files {
		names = append(names, f.name)
	}
	return names
}

// findPools makes one pool, or a prefill and a decode pool, of the workloads.
func (d *Deployment) findPools(workloads []*workload) error {
	var leaders []*container
	for _, w := range workloads {
		leaders = append(leaders, w.leader().container)
	}
	errNotOneFleet := usererr.New("the files hold %d servers that do not form one fleet", len(workloads)).
		Remedy("Choose one with --workload NAME: %s.", listServers(leaders))
	dividesPrefill := differInLengthRange(workloads, servercmd.Prefill)
	switch {
	case dividesPrefill != differInLengthRange(workloads, servercmd.Decode):
		errNotOneFleet = errNotOneFleet.Remedy(
			"Their labels %s divide only the prefill or only the decode servers by prompt length, and such pools are not modelled. "+
				`If those servers are equal, simulate them as one pool with a router of your own in Python: see "reprise help manual extend".`,
			LengthRangeLabel)
	case dividesPrefill, differInLengthRange(workloads, ""):
		errNotOneFleet = errNotOneFleet.Remedy(
			"Their labels %s divide the prompts by length: to simulate them together, describe each as one of cluster.buckets.",
			LengthRangeLabel)
	default:
		errNotOneFleet = errNotOneFleet.Remedy("If several are equal, also give their number with --instances.")
	}

	for _, role := range []string{"", servercmd.Prefill, servercmd.Decode} {
		roleWorkloads := lists.Filter(workloads, func(w *workload) bool { return w.role == role })
		if roleWorkloads == nil {
			continue
		}

		pool, site := d.newPool(roleWorkloads)
		if len(roleWorkloads) > 1 && !d.formsOneFleet(site, pool) {
			return errNotOneFleet
		}
		d.Pools = append(d.Pools, pool)
		d.Sites = append(d.Sites, site)
	}

	// A pool without a role must be the only one, and a prefill or decode pool needs its counterpart.
	first := d.Pools[0]
	switch {
	case first.Role == "" && len(d.Pools) > 1:
		return errNotOneFleet
	case first.Role != "" && len(d.Pools) == 1:
		missingRole := map[string]string{
			servercmd.Prefill: servercmd.Decode,
			servercmd.Decode:  servercmd.Prefill,
		}[first.Role]
		return usererr.New("this %s server has no %s server", first.Role, missingRole).
			At(d.source.fileLine(leaders[0].offset())).
			Advise("", "Add the file of the %s server as another --deployment.", missingRole)
	}
	return nil
}

// LengthRangeLabel is the label of a pod from which llm-d's plugin context-length-aware reads the pod's prompt lengths.
const LengthRangeLabel = "llm-d.ai/context-length-range"

// differInLengthRange reports whether two workloads of a role have different values of [LengthRangeLabel].
func differInLengthRange(workloads []*workload, role string) bool {
	var ranges []string
	for _, w := range workloads {
		if w.role == role {
			ranges = lists.AppendMissing(ranges, w.leader().getNearest("metadata", "labels", LengthRangeLabel).text())
		}
	}
	return len(ranges) > 1
}

// formsOneFleet reports whether the workloads of a site are equal, and the router lists as many servers as the pool
// has. Without a router, it looks for a proxy in front of the servers, and makes that proxy the fleet's router.
func (d *Deployment) formsOneFleet(site *Site, pool servercmd.Pool) bool {
	workloads := site.workloads
	describe := func(w *workload) string {
		version, _ := w.leader().engineVersion()
		return fmt.Sprint(w.command().Signature(), w.leader().selectedGPU().gpu, version)
	}
	equal := !slices.ContainsFunc(workloads, func(w *workload) bool {
		return describe(w) != describe(workloads[0])
	})

	if d.Router == nil {
		return equal && pool.Role == "" && d.findProxy(site)
	}
	return equal && d.Router.Workers(pool.Role) == pool.Servers
}

// newPool combines the workloads of one role into a pool and its site. It assumes that they are equal.
func (d *Deployment) newPool(workloads []*workload) (servercmd.Pool, *Site) {
	first := workloads[0]
	leader := first.leader()
	site := &Site{workloads: workloads, selectedGPU: leader.selectedGPU()}
	site.GPU = site.selectedGPU.gpu
	site.Image = leader.image
	site.GPUsPerPod, site.Pods = first.podLayout()

	if version, isAssumed := leader.engineVersion(); isAssumed {
		site.PresetVersion = version
	} else {
		first.command().Version = version
	}

	pool := servercmd.Pool{Role: first.role}
	for _, w := range workloads {
		servers, known := w.numServers()
		if a := w.findAutoscaler(); a != nil {
			site.Autoscaled = true
			site.Autoscaler = a
			servers = a.clampReplicas(servers)

			// With "replicas: 0", the autoscaler's minimum gives the size.
			statesZeroReplicas := len(w.replicaCounts) == 1 && w.replicaCounts[0].value == 0
			known = known || (servers > 0 && statesZeroReplicas)
		}

		pool.Servers += servers
		pool.Uncounted = pool.Uncounted || !known
		for _, m := range w.members {
			pool.Commands = append(pool.Commands, m.pool.Commands...)
			site.Fraction = cmp.Or(site.Fraction, m.gpuFractionCause(d.containers))
		}
	}

	if site.Autoscaled && len(workloads) > 1 {
		site.Autoscaler = &Autoscaler{
			At:          site.Autoscaler.At,
			NotModelled: errors.New("the servers are in several objects"),
		}
	}
	site.Notes = d.assumptionNotes(first, site, pool)
	return pool, site
}

// podLayout returns the GPUs per pod, or 0 if the files do not say, and the number of pods that one server spans.
func (w *workload) podLayout() (gpus, pods int) {
	if counts := w.leader().gpuCounts(); counts != nil && counts[0].value > 0 {
		gpus = counts[0].value
	}
	if gpus == 0 || w.replicaOwner.object.isCompose {
		return gpus, w.command().Nodes()
	}
	return gpus, (w.command().GPUs() + gpus - 1) / gpus
}

// podsPerServer returns how many of the innermost replicas make one server. That is 1 except in a StatefulSet, whose
// pods know their index, so that several replicas can form one server.
func (w *workload) podsPerServer() int {
	_, pods := w.podLayout()
	if w.replicaOwner.object.kind == "StatefulSet" &&
		!w.hasSeparateWorkers &&
		len(w.replicaCounts) == 1 &&
		w.replicaCounts[0].value%pods == 0 {
		return pods
	}
	return 1
}

// numServers returns the number of the workload's servers, if the files give one above 0.
func (w *workload) numServers() (n int, known bool) {
	n = w.serversPerReplica
	for _, c := range w.replicaCounts {
		if c.value < 1 {
			return 0, false
		}
		n = min(n*c.value, maxCount)
	}
	return n / w.podsPerServer(), !w.leader().pool.Uncounted && w.replicaOwner.object.kind != "DaemonSet"
}

// assumptionNotes returns the sentences on what was assumed about a pool.
func (d *Deployment) assumptionNotes(w *workload, site *Site, pool servercmd.Pool) (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	serverNoun := strings.TrimSpace(w.role + " server")

	var hidden []string
	for _, c := range pool.Commands {
		hidden = append(hidden, c.Hidden()...)
	}
	if hidden != nil {
		note("The command of the %s takes words from %s, which has no value here: if that holds flags, write them out.",
			serverNoun, servercmd.NameVariables(hidden))
	}
	if defaults := w.defaultedVariables(); defaults != nil {
		note(`The %s has the file's default for %s: if your shell or .env sets another value, give the output of "docker compose config".`,
			serverNoun, servercmd.NameVariables(defaults))
	}

	notes = append(notes, w.leader().parallelismNotes(serverNoun)...)
	if unread := w.leader().object.unreadLLMFields(); unread != nil {
		note("These parts of the LLMInferenceService are not read, so the run lacks what they add: %s.",
			strings.Join(unread, ", "))
	}

	usedGPUs := w.command().GPUs()
	requestedGPUs := site.GPUsPerPod * site.Pods
	switch alone := w.serversPerReplica == 1 && len(w.leader().Pools) == 1 && w.command().Gaps() == nil; {
	case requestedGPUs > usedGPUs && alone:
		note("Each %s asks for %d GPUs and uses %d; the run counts only those.", serverNoun, requestedGPUs, usedGPUs)
	case site.Pods > 1 && usedGPUs <= 8 && site.Refusal() == "":
		note("Each %s spreads %s over %d pods. The run assumes the links within one node, which may be much faster.",
			serverNoun, human.Counted(usedGPUs, "GPU"), site.Pods)
	}
	return notes
}

// defaultedVariables names the variables of a compose file whose defaults decide a modelled flag or the replica count.
func (w *workload) defaultedVariables() (names []string) {
	t, err := w.command().Translate(nil)
	if err != nil {
		return nil
	}

	var decidingSpans []script.Span
	for _, s := range t.Settings {
		decidingSpans = append(decidingSpans, w.command().Argument(strings.TrimPrefix(s.Flag, "--")).Value.Used())
	}
	for _, c := range w.replicaCounts {
		decidingSpans = append(decidingSpans, c.word.Used())
	}

	// A default matters if the reference to its variable lies within one of those values.
	for _, r := range w.leader().env.usedDefaults {
		if slices.ContainsFunc(decidingSpans, func(s script.Span) bool {
			return s.From <= r.span.From && r.span.To <= s.To
		}) {
			names = append(names, r.name)
		}
	}
	return names
}
