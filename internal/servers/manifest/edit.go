package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/models/hardware"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
)

// Target is the desired state of a pool.
type Target struct {
	Changes []servercmd.Change
	Servers int
	GPU     string // its name in the catalogue; "" keeps the pool's GPU
	// Simulated is the type of GPU that the servers were sized for, or nil.
	Simulated *hardware.GPU
	HostGiB   float64 // the host cache of each server
	Needs     []deploy.LaunchRequirement

	// Scaling has the policy hpa with one trigger, or is nil for a fixed pool. With it, Servers is the size of
	// the fixed fleet, which files without an autoscaler get.
	Scaling *fleet.Scaling
	// LongestRequestMs is how long a server that this scaling removes may need to finish its requests.
	LongestRequestMs float64
	// RaisesMinimum asks that an autoscaler of the files keeps at least that many Servers.
	RaisesMinimum bool
}

// Edit is the text of the files after some changes. Line numbers in Changes and ByHand refer to the original files.
type Edit struct {
	Text    []byte // nil if the changes cannot be made
	Lines   int    // number of changed lines, without the comments on the manual steps
	Changes []string
	ByHand  []string // manual steps, for what editing values cannot do
}

// ErrNotEditable reports that an edit does not read back as the fleet that it should describe.
var ErrNotEditable = errors.New(
	"the changed text does not read back as that fleet, as happens if several servers share an anchor or a variable")

// Edit changes the counts, GPUs, flags and scaling of the pools to their targets, and nothing else. The text begins with
// comments that list the manual steps: those that Edit finds, and then byHand.
// With an error, the result has no text.
func (d *Deployment) Edit(targets []Target, byHand ...string) (*Edit, error) {
	var firstAttempt *Edit
	// The first attempt replaces each value where it is defined, which may be in an anchor or a variable. If something
	// else uses the value too, that attempt fails, and the second replaces the reference instead.
	for _, atUse := range []bool{false, true} {
		e := &editor{
			Deployment:       d,
			replaceAtUse:     atUse,
			isFeasible:       true,
			expectedCommands: map[*servercmd.Command]*servercmd.Command{},
		}
		for i, t := range targets {
			e.editPool(i, t)
		}
		e.addQuotaSteps()

		edit := &Edit{Changes: e.describeChanges(), ByHand: append(e.describeManualSteps(""), byHand...)}
		if e.lackedFlags != nil {
			return edit, fmt.Errorf("the LLMInferenceService lacks %s, and Reprise adds no flag to its %s",
				strings.Join(e.lackedFlags, ", "), additionalArgsVariable)
		}

		firstAttempt = cmp.Or(firstAttempt, edit)
		if text, ok := d.source.applySplices(e.splices); ok && e.isFeasible && e.readsBack(text) {
			edit.Lines = differingLines(d.source.text, text)

			// The added comments shift the lines, so the steps say that their line numbers are the original's.
			edit.Text = d.source.renderOutput(text, append(e.describeManualSteps("the original's "), byHand...))
			return edit, nil
		}
	}
	return firstAttempt, ErrNotEditable
}

// editor collects the splices of one attempt.
type editor struct {
	*Deployment
	replaceAtUse bool
	splices      []splice
	changes      []changeNote
	manualSteps  []manualStep
	isFeasible   bool
	lackedFlags  []string // those that a command of KServe's preset would need
	totalGPUs    int      // the GPUs of the targets

	// readsBack compares the edited text with these.
	expectedCommands map[*servercmd.Command]*servercmd.Command
	expectedPools    []poolSize
}

// manualStep is a change that the user must make by hand, and the line that it concerns.
type manualStep struct{ text, location string }

type poolSize struct{ servers, gpusPerPod int }

// changeNote is a sentence and the source offsets that it is about.
type changeNote struct {
	text    string
	offsets []int
}

func (e *editor) recordChange(text string, offset int, splices ...splice) {
	e.splices = append(e.splices, splices...)
	if i := slices.IndexFunc(e.changes, func(c changeNote) bool { return c.text == text }); i >= 0 {
		e.changes[i].offsets = append(e.changes[i].offsets, offset)
	} else {
		e.changes = append(e.changes, changeNote{text, []int{offset}})
	}
}

func (e *editor) describeChanges() (lines []string) {
	slices.SortStableFunc(e.changes, func(a, b changeNote) int {
		return cmp.Compare(slices.Min(a.offsets), slices.Min(b.offsets))
	})
	for _, c := range e.changes {
		lines = append(lines, e.source.describeLines(c.offsets...)+": "+c.text)
	}
	return lines
}

// addManualStep adds a manual step for the line at an offset, unless that step is already listed.
func (e *editor) addManualStep(offset int, format string, args ...any) {
	if s := (manualStep{fmt.Sprintf(format, args...), e.source.describeLines(offset)}); !slices.Contains(e.manualSteps, s) {
		e.manualSteps = append(e.manualSteps, s)
	}
}

// describeManualSteps formats the manual steps. If there is only one file, linePrefix precedes each "line N".
func (e *editor) describeManualSteps(linePrefix string) (texts []string) {
	if len(e.source.files) > 1 {
		linePrefix = ""
	}
	for _, s := range e.manualSteps {
		texts = append(texts, s.text+" ("+linePrefix+s.location+")")
	}
	return texts
}

func (e *editor) replaceValue(description string, w script.Word, value string, fallbackOffset int) {
	replacement, ok := e.source.replacement(w, value, e.replaceAtUse)
	if !ok {
		replacement.from = fallbackOffset
		e.isFeasible = false
	}
	e.recordChange(description, replacement.from, replacement)
}

func (e *editor) setCount(c countField, n int) {
	if c.value != n {
		e.replaceValue(fmt.Sprintf("%s %s → %d", displayName(c.key), c.displayValue(), n),
			c.word, strconv.Itoa(n), int(c.word.Home.From))
	}
}

func (c countField) displayValue() string {
	if c.value < 0 {
		return "?"
	}
	return strconv.Itoa(c.value)
}

// needsNoQuotes matches values that mean the same in every style of YAML and in a shell.
var needsNoQuotes = lazyregexp.New(`^[\w.+/-]*$`)

func (e *editor) editPool(i int, target Target) {
	pool, site := &e.Pools[i], e.Sites[i]
	leader := site.workloads[0].leader()
	changes := e.applicableChanges(target, pool.Command(), leader.offset())
	for _, w := range site.workloads {
		for _, m := range w.members {
			for _, c := range m.pool.Commands {
				e.editCommand(m, c, changes)
			}
		}
	}

	var servers int
	switch {
	case target.Scaling != nil:
		servers = e.setScaling(i, target)
	case target.RaisesMinimum && site.Autoscaler.Varies():
		servers = e.raiseMinimum(i, target.Servers)
	default:
		servers = e.setServerCount(pool, site, target.Servers)
	}
	if target.Scaling != nil || (site.Autoscaler.Varies() && site.Autoscaler.object != nil) {
		e.addReplicasStep(site)
	}

	after := cmp.Or(e.expectedCommands[pool.Command()], pool.Command())
	e.expectedPools = append(e.expectedPools, poolSize{servers, e.setGPUCount(pool, site, target.Simulated, after.GPUs())})
	e.totalGPUs += target.Servers * after.GPUs()
	if size := after.Value(tensorSizeFlag); leader.takesSizeFromField() && size != "1" && target.Changes != nil {
		e.addManualStep(leader.offset(), "with KServe before 0.20, also put --%s %s into %s",
			tensorSizeFlag, size, additionalArgsVariable)
	}
	if target.Changes != nil {
		e.addResourceSteps(site, target, pool.Command(), after)
	}

	if target.GPU != "" && target.GPU != site.GPU {
		location := leader.yamlNode
		if site.selectedGPU.labelValue.exists() {
			location = site.selectedGPU.labelValue
		}
		e.addManualStep(location.offset(), "select %s nodes", target.GPU)
	}

	// The router's command is never edited, so the changes that it needs become manual steps.
	if r := e.Router; r != nil {
		if n := r.Workers(pool.Role); n == pool.Servers && n != target.Servers {
			e.addManualStep(int(r.Start().Used().From), "list %s in the router's command",
				pluralServers(target.Servers, pool.Role))
			if target.Servers == 1 && r.NeedsTwoServers(pool.Role) {
				e.addManualStep(int(r.Start().Used().From),
					"give the router another policy, since it refuses %s for one server", fleetcmd.LoadPolicy)
			}
		}
		hidesRanks := r.SGLangPool(pool.Role, after, releases.Engine{Version: pool.Command().Version}).HidesRanks()
		if flag := r.RanksFlag(after.Ranks()); flag != "" && !hidesRanks {
			e.addManualStep(int(r.Start().Used().From),
				"give the router %s, so that it chooses among the data-parallel ranks", flag)
		}
	}

	if kind, _ := leader.object.ownerRef(); kind != "" && e.splices != nil {
		e.addManualStep(leader.object.offset(), "carry the changes into the %s that owns this object",
			displayName(kind))
	}
}

// applicableChanges returns the changes of a target that an edit can make, with the flags that they need. It records
// the other changes as manual steps for the line at offset.
func (e *editor) applicableChanges(t Target, c *servercmd.Command, offset int) (changes []servercmd.Change) {
	for _, change := range t.Changes {
		_, newText := change.Narrow(c.Argument(change.Name).Value)
		switch instead, displaces := c.Displaces(change); {
		case displaces:
			e.addManualStep(offset, "%s", instead)
		case !needsNoQuotes.MatchString(newText):
			e.addManualStep(offset, "set %s to %s", change.Option, script.Show(change.Value))
		default:
			changes = append(changes, change)
		}
	}

	for _, n := range t.Needs {
		if n.Flag != "" && t.Changes != nil && !c.Meets(n) {
			changes = append(changes, servercmd.Change{Name: n.Flag, Option: "--" + n.Flag})
		}
	}
	return changes
}

func pluralServers(n int, role string) string {
	return human.Counted(n, strings.TrimSpace(role+" server"))
}

// editCommand changes the flags of one of a member's commands.
func (e *editor) editCommand(member workloadMember, command *servercmd.Command, changes []servercmd.Change) {
	after, err := command.With(changes...)
	e.expectedCommands[command] = after
	e.isFeasible = e.isFeasible && err == nil

	// Change or remove the existing flags first, because a new flag needs a neighbour that stays.
	var removed []string
	var added []servercmd.Change
	for _, change := range changes {
		arguments, inPlace := command.Affected(change)
		for _, a := range arguments {
			switch {
			case inPlace:
				part, newText := change.Narrow(a.Value)
				e.replaceValue(command.Describe(change), part, newText, member.offset())
			case slices.ContainsFunc(a.Words, lacksPosition):
				e.recordChange(command.Describe(change), member.offset())
				e.isFeasible = false
			default:
				e.recordChange(command.Describe(change), int(a.Words[0].Home.From), e.source.removals(a.Words)...)
				removed = append(removed, a.Name)
			}
		}
		if !inPlace && change.Option != "" {
			added = append(added, change)
		}
	}

	neighbour, behind := insertionPoint(command, member.pool.Commands, removed)
	for _, change := range added {
		if member.takesPresetCommand() {
			e.lackedFlags = lists.AppendMissing(e.lackedFlags, change.Option)
		}
		if lacksPosition(neighbour) {
			e.recordChange(command.Describe(change), member.offset())
			e.isFeasible = false
			continue
		}
		e.recordChange(command.Describe(change), int(neighbour.Home.From),
			e.source.insertion(change.Word(), neighbour, behind))
	}
}

func lacksPosition(w script.Word) bool { return w.Home.To == 0 }

// insertionPoint returns the word next to which a command gets new flags: before its first flag that stays, or else
// behind its last word. It prefers a flag that all branches of the script share, so that one insertion serves them all.
func insertionPoint(
	c *servercmd.Command, branches []*servercmd.Command, removed []string,
) (neighbour script.Word, behind bool) {
	staying := lists.Filter(c.Arguments(), func(a servercmd.Argument) bool {
		return !slices.Contains(removed, a.Name) && !lacksPosition(a.Words[0])
	})
	flags := lists.Filter(staying, servercmd.Argument.IsFlag)
	shared := lists.Filter(flags, func(a servercmd.Argument) bool {
		lacks := func(other *servercmd.Command) bool {
			return !slices.ContainsFunc(other.Arguments(), func(b servercmd.Argument) bool {
				return b.Words[0].Home == a.Words[0].Home
			})
		}
		return !slices.ContainsFunc(branches, lacks)
	})

	switch {
	case shared != nil:
		return shared[0].Words[0], false
	case flags != nil:
		return flags[0].Words[0], false
	case staying != nil:
		return staying[len(staying)-1].Words[0], true
	}
	return c.Start(), true
}

// setServerCount changes the number of a pool's servers to want, or adds a manual step if it cannot. It returns the
// number of servers in the edited text.
func (e *editor) setServerCount(pool *servercmd.Pool, site *Site, want int) int {
	first := site.workloads[0]
	offset := first.replicaOwner.offset()

	// Only the innermost count is edited. Raising it by 1 adds the servers of one replica, times the outer counts.
	serversPerUnit := first.serversPerReplica
	for i, c := range first.replicaCounts {
		if i == 0 {
			offset = int(c.word.Home.From)
		} else {
			serversPerUnit *= max(1, c.value)
		}
	}

	uncountable := first.leader().pool.Uncounted || first.replicaOwner.object.kind == "DaemonSet"
	switch {
	case site.Autoscaled && site.Autoscaler.IsPlanner:
		minimumKey := strings.TrimPrefix(pool.Role+"_min_endpoint", "_")
		e.addManualStep(int(site.Autoscaler.At.Used().From),
			"Dynamo's Planner is left as it is: to have %s ready at the peak, set its %s to %d, within its max_gpu_budget",
			pluralServers(want, pool.Role), minimumKey, want)
	case site.Autoscaler.Varies(): // a minimum of that size could make an adequate fleet more expensive
		e.addManualStep(offset, "let the autoscaler have %s ready at the peak", pluralServers(want, pool.Role))
	case site.Autoscaled && want == pool.Servers:
	case site.Autoscaled:
		e.addManualStep(offset, "let the autoscaler keep at least %s", pluralServers(want, pool.Role))
	case want == pool.Servers && !pool.Uncounted:
	case first.replicaCounts == nil, len(site.workloads) > 1, first.hasSeparateWorkers,
		uncountable, serversPerUnit < 1 || want%serversPerUnit != 0:
		e.addManualStep(offset, "run %s", pluralServers(want, pool.Role))
	default:
		e.setCount(first.replicaCounts[0], want/serversPerUnit*first.podsPerServer())
		leader := first.leader()
		replicatesService := leader.object.isCompose && want > 1
		if replicatesService && (leader.get("container_name").exists() || leader.get("ports").exists()) {
			e.addManualStep(leader.offset(), "give each replica its own GPUs, port and container name")
		}
		return want
	}
	return pool.Servers
}

// setGPUCount changes the GPUs of each server to want, or adds a manual step if it cannot. It returns the GPUs per pod
// in the edited text.
func (e *editor) setGPUCount(pool *servercmd.Pool, site *Site, gpu *hardware.GPU, want int) int {
	first := site.workloads[0]
	leader := first.leader()
	changed := want != pool.Command().GPUs() || pool.Command().Gaps() != nil || site.Refusal() != ""
	if !changed { // even if the pod has more GPUs than it uses
		return site.GPUsPerPod
	}

	if pin, ok := leader.findDevicePin(); ok {
		e.addManualStep(cmp.Or(int(pin.From), leader.offset()), "list %s for each server", human.Counted(want, "device"))
	}

	// The count can be edited only if the files state it, the pod runs a single server,
	// and the present pods can hold the GPUs.
	sharesPod := first.serversPerReplica > 1 || len(leader.Pools) > 1
	if fits := site.Holds(gpu, want); leader.gpuCounts() == nil || sharesPod || !fits {
		step := fmt.Sprintf("give each %s %s", strings.TrimSpace(pool.Role+" server"), human.Counted(want, "GPU"))
		if !fits {
			step += ", in another number of pods"
		}
		e.addManualStep(leader.offset(), "%s", step)
		return site.GPUsPerPod
	}

	perPod := want / site.Pods
	for _, w := range site.workloads {
		for _, c := range w.gpuCounts(site) {
			e.setCount(c, perPod)
		}
	}
	if site.selectedGPU.isMachineType && perPod > site.GPUsPerPod {
		e.addManualStep(site.selectedGPU.labelValue.offset(), "select a type of machine with at least %s",
			human.Counted(perPod, "GPU"))
	}
	return perPod
}

// gpuCounts returns the GPU counts of the workload's containers. It includes worker pods that run no server command and
// only contribute GPUs, as under Ray.
func (w *workload) gpuCounts(site *Site) (counts []countField) {
	for _, m := range w.members {
		counts = append(counts, m.gpuCounts()...)
	}
	if site.Pods > 1 {
		w.replicaOwner.walk(func(mapping *nestedMapping) {
			if mapping.inWorkerTemplate() {
				counts = append(counts, lists.Filter(w.leader().env.gpuCounts(mapping), func(c countField) bool {
					return c.value == site.GPUsPerPod
				})...)
			}
		})
	}
	return counts
}

func (e *editor) readEdited(text string) (*Deployment, error) {
	s := &sourceText{
		text:            text,
		files:           []fileExtent{{e.source.files[0].name, 0, len(text)}},
		unquotedStrings: map[script.Span]bool{},
	}
	return readDeployment(s, e.workloadName)
}

// readsBack reports whether a text describes the edited pools, and all other servers as they were.
func (e *editor) readsBack(text string) bool {
	reread, err := e.readEdited(text)
	if err != nil || len(reread.Pools) != len(e.Pools) || len(reread.containers) != len(e.containers) {
		return false
	}

	for i, want := range e.expectedPools {
		if (poolSize{reread.Pools[i].Servers, reread.Sites[i].GPUsPerPod}) != want {
			return false
		}
	}

	// Each command must have its expected flags, and a container that was not edited must also keep its counts.
	for i, c := range e.containers {
		edited := false
		same := slices.EqualFunc(c.Pools, reread.containers[i].Pools, func(was, is servercmd.Pool) bool {
			return slices.EqualFunc(was.Commands, is.Commands, func(before, after *servercmd.Command) bool {
				edited = edited || e.expectedCommands[before] != nil
				return cmp.Or(e.expectedCommands[before], before).SameFlags(after)
			})
		})
		if !same || (!edited && c.countsSignature() != reread.containers[i].countsSignature()) {
			return false
		}
	}
	return true
}

func (c *container) countsSignature() string {
	counts, _ := c.replicaCounts()
	var values []int
	for _, count := range append(counts, c.gpuCounts()...) {
		values = append(values, count.value)
	}
	return fmt.Sprint(values)
}

// differingLines counts the lines that were replaced, added or removed.
func differingLines(before, after string) int {
	unmatched := map[string]int{}
	for line := range strings.SplitSeq(before, "\n") {
		unmatched[line]++
	}

	added := 0
	for line := range strings.SplitSeq(after, "\n") {
		if unmatched[line] == 0 {
			added++
		} else {
			unmatched[line]--
		}
	}

	// The second term is the number of removed lines. A replaced line is among both the added and the removed ones.
	return max(added, added+strings.Count(before, "\n")-strings.Count(after, "\n"))
}

const manualStepPrefix = "# reprise: by hand, "

// renderOutput puts the manual steps at the top of a text, replacing the steps of an earlier edit.
func (s *sourceText) renderOutput(text string, byHand []string) []byte {
	for strings.HasPrefix(text, manualStepPrefix) {
		_, text, _ = strings.Cut(text, "\n")
	}

	var head strings.Builder
	for _, step := range byHand {
		head.WriteString(manualStepPrefix + human.EscapeControls(strings.Join(strings.Fields(step), " ")) + "\n")
	}
	return s.restoreEncoding(head.String() + text)
}

// restoreEncoding gives a text the line ends and the byte order mark of the first file.
func (s *sourceText) restoreEncoding(text string) []byte {
	if s.usesCRLF {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	if s.hasBOM {
		text = byteOrderMark + text
	}
	return []byte(text)
}
