package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/fleetcmd"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/latency/hardware"
)

// Target is what a pool shall become.
type Target struct {
	Changes []servercmd.Change
	Servers int
	GPU     string // its name in the catalogue; "": whichever it has
	// Simulated is the type of GPU that the servers were sized for, or nil.
	Simulated *hardware.GPU
	HostGiB   float64 // the host cache of each server
	Needs     []deploy.Need
}

// Edit is the text of the files after some changes. Lines are those of the files as they were read.
type Edit struct {
	Text    []byte // nil if the changes cannot be made
	Lines   int    // how many differ, without the comments on the steps by hand
	Changes []string
	ByHand  []string // what an edit of values cannot do
}

// ErrNotEditable reports that an edit does not read back as the fleet that it should describe.
var ErrNotEditable = errors.New("the changed text does not read back as that fleet, as happens if several servers share an anchor or a variable")

// Edit changes the counts, GPUs and flags of the pools to their targets, and nothing else. The steps by
// hand, its own and the given ones, head the text as comments. With [ErrNotEditable] it returns no text.
func (d *Deployment) Edit(targets []Target, byHand ...string) (*Edit, error) {
	var result *Edit
	// A value is replaced where it stands. If something else uses it too, its reference is replaced instead.
	for _, atUse := range []bool{false, true} {
		e := &editor{Deployment: d, atUse: atUse, possible: true, expected: map[*servercmd.Command]*servercmd.Command{}}
		for i, t := range targets {
			e.pool(i, t)
		}
		e.quotas()
		edit := &Edit{Changes: e.list(), ByHand: append(e.steps(""), byHand...)}
		result = cmp.Or(result, edit)
		if text, ok := d.source.apply(e.splices); ok && e.possible && e.readsBack(text) {
			edit.Lines = differingLines(d.source.text, text)
			edit.Text = d.source.finish(text, append(e.steps("the original's "), byHand...)) // the comments move the lines
			return edit, nil
		}
	}
	return result, ErrNotEditable
}

// editor collects the splices of one attempt.
type editor struct {
	*Deployment
	atUse    bool
	splices  []splice
	changes  []change
	byHand   []handStep
	possible bool
	total    int // the GPUs of the targets

	// What the result must read as.
	expected map[*servercmd.Command]*servercmd.Command
	pools    []outcome
}

// handStep is a step by hand, and the name of its line.
type handStep struct{ what, where string }

// outcome holds the numbers of a pool after the edit.
type outcome struct{ servers, gpusPerPod int }

// change is a sentence and the places that it is about.
type change struct {
	what string
	at   []int
}

func (e *editor) record(what string, at int, splices ...splice) {
	e.splices = append(e.splices, splices...)
	if i := slices.IndexFunc(e.changes, func(c change) bool { return c.what == what }); i >= 0 {
		e.changes[i].at = append(e.changes[i].at, at)
	} else {
		e.changes = append(e.changes, change{what, []int{at}})
	}
}

func (e *editor) list() (lines []string) {
	slices.SortStableFunc(e.changes, func(a, b change) int { return cmp.Compare(slices.Min(a.at), slices.Min(b.at)) })
	for _, c := range e.changes {
		lines = append(lines, e.source.lines(c.at...)+": "+c.what)
	}
	return lines
}

// step adds a step by hand at an offset.
func (e *editor) step(at int, format string, args ...any) {
	if s := (handStep{fmt.Sprintf(format, args...), e.source.lines(at)}); !slices.Contains(e.byHand, s) {
		e.byHand = append(e.byHand, s)
	}
}

// steps words the steps by hand. whose stands before a line that is named without its file.
func (e *editor) steps(whose string) (texts []string) {
	if len(e.source.files) > 1 {
		whose = ""
	}
	for _, s := range e.byHand {
		texts = append(texts, s.what+" ("+whose+s.where+")")
	}
	return texts
}

func (e *editor) replace(what string, w script.Word, value string, otherwise int) {
	p, ok := e.source.replacement(w, value, e.atUse)
	if !ok {
		p.from = otherwise
		e.possible = false
	}
	e.record(what, p.from, p)
}

func (e *editor) setCount(c count, n int) {
	if c.n != n {
		e.replace(fmt.Sprintf("%s %s → %d", label(c.key), c.shown(), n), c.word, strconv.Itoa(n), int(c.word.Home.From))
	}
}

func (c count) shown() string {
	if c.n < 0 {
		return "?"
	}
	return strconv.Itoa(c.n)
}

// needsNoQuotes matches values that mean the same in every style of YAML and in a shell.
var needsNoQuotes = regexp.MustCompile(`^[\w.+/-]*$`)

// pool edits the i-th pool.
func (e *editor) pool(i int, t Target) {
	pool, site := &e.Pools[i], e.Sites[i]
	leader := site.workloads[0].leader()
	changes := e.writable(t, pool.Command(), leader.offset())
	for _, w := range site.workloads {
		for _, m := range w.members {
			for _, c := range m.pool.Commands {
				e.command(m, c, changes)
			}
		}
	}
	after := cmp.Or(e.expected[pool.Command()], pool.Command())
	e.pools = append(e.pools, outcome{e.count(pool, site, t.Servers), e.gpus(pool, site, t.Simulated, after.GPUs())})
	e.total += t.Servers * after.GPUs()
	if t.Changes != nil {
		e.resources(site, t, pool.Command(), after)
	}
	if t.GPU != "" && t.GPU != site.GPU {
		where := leader.node
		if site.selection.at.exists() {
			where = site.selection.at
		}
		e.step(where.offset(), "select %s nodes", t.GPU)
	}
	if r := e.Router; r != nil {
		if n := r.Workers(pool.Role); n == pool.Servers && n != t.Servers {
			e.step(int(r.Start().Used().From), "list %s in the router's command", servers(t.Servers, pool.Role))
			if t.Servers == 1 && r.NeedsTwoServers(pool.Role) {
				e.step(int(r.Start().Used().From), "give the router another policy, since it refuses %s for one server", fleetcmd.LoadPolicy)
			}
		}
		if flag := r.RanksFlag(after.Ranks()); flag != "" {
			e.step(int(r.Start().Used().From), "give the router %s, so that it chooses among the data-parallel ranks", flag)
		}
	}
	if kind, _ := leader.object.owner(); kind != "" && e.splices != nil {
		e.step(leader.object.offset(), "carry the changes into the %s that owns this object", label(kind))
	}
}

// writable returns the changes of a target that an edit can make, with the flags that they need. The others
// become steps at an offset.
func (e *editor) writable(t Target, c *servercmd.Command, at int) (changes []servercmd.Change) {
	for _, h := range t.Changes {
		switch instead, displaces := c.Displaces(h); {
		case displaces:
			e.step(at, "%s", instead)
		case !needsNoQuotes.MatchString(h.Value):
			e.step(at, "set %s to %s", h.Option, h.Value)
		default:
			changes = append(changes, h)
		}
	}
	for _, n := range t.Needs {
		if n.Flag != "" && t.Changes != nil && !c.Meets(n) {
			changes = append(changes, servercmd.Change{Name: n.Flag, Option: "--" + n.Flag})
		}
	}
	return changes
}

func servers(n int, role string) string { return human.Plural(n, strings.TrimSpace(role+" server")) }

// command changes the flags of one of a member's commands.
func (e *editor) command(m member, c *servercmd.Command, changes []servercmd.Change) {
	after, err := c.With(changes...)
	e.expected[c] = after
	e.possible = e.possible && err == nil
	var removed []string
	var added []servercmd.Change
	for _, h := range changes {
		arguments, inPlace := c.Affected(h)
		for _, a := range arguments {
			switch {
			case inPlace:
				e.replace(c.Describe(h), a.Value, h.Value, m.offset())
			case slices.ContainsFunc(a.Words, homeless):
				e.record(c.Describe(h), m.offset())
				e.possible = false
			default:
				e.record(c.Describe(h), int(a.Words[0].Home.From), e.source.removals(a.Words)...)
				removed = append(removed, a.Name)
			}
		}
		if !inPlace && h.Option != "" {
			added = append(added, h)
		}
	}
	neighbour, behind := insertionPoint(c, m.pool.Commands, removed)
	for _, h := range added {
		if homeless(neighbour) {
			e.record(c.Describe(h), m.offset())
			e.possible = false
			continue
		}
		e.record(c.Describe(h), int(neighbour.Home.From), e.source.insertion(h.Word(), neighbour, behind))
	}
}

func homeless(w script.Word) bool { return w.Home.To == 0 }

// insertionPoint returns the word before or behind which a command gets new flags: its first flag that
// stays, or else its last word. If the branches of a script share a flag, it serves them all.
func insertionPoint(c *servercmd.Command, branches []*servercmd.Command, removed []string) (neighbour script.Word, behind bool) {
	staying := lists.Filter(c.Arguments(), func(a servercmd.Argument) bool {
		return !slices.Contains(removed, a.Name) && !homeless(a.Words[0])
	})
	flags := lists.Filter(staying, servercmd.Argument.IsFlag)
	shared := lists.Filter(flags, func(a servercmd.Argument) bool {
		lacks := func(other *servercmd.Command) bool {
			return !slices.ContainsFunc(other.Arguments(), func(b servercmd.Argument) bool { return b.Words[0].Home == a.Words[0].Home })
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

// count sets the number of a pool's servers, and returns the number that the result has.
func (e *editor) count(pool *servercmd.Pool, site *Site, want int) int {
	w := site.workloads[0]
	at := w.owner.offset()
	factor := w.copies
	for i, c := range w.replicas {
		if i == 0 {
			at = int(c.word.Home.From)
		} else {
			factor *= max(1, c.n)
		}
	}
	uncountable := w.leader().pool.Uncounted || w.owner.object.kind == "DaemonSet"
	switch {
	case site.Autoscaled && site.Autoscaler.IsPlanner:
		minimumKey := strings.TrimPrefix(pool.Role+"_min_endpoint", "_")
		e.step(int(site.Autoscaler.At.Used().From), "Dynamo's Planner is left as it is: to have %s ready at the peak, set its %s to %d, within its max_gpu_budget",
			servers(want, pool.Role), minimumKey, want)
	case site.Autoscaler.Varies(): // a minimum of that size could make a sound fleet dearer
		e.step(at, "let the autoscaler have %s ready at the peak", servers(want, pool.Role))
	case site.Autoscaled && want == pool.Servers:
	case site.Autoscaled:
		e.step(at, "let the autoscaler keep at least %s", servers(want, pool.Role))
	case want == pool.Servers && !pool.Uncounted:
	case w.replicas == nil, len(site.workloads) > 1, w.scattered, uncountable, factor < 1 || want%factor != 0:
		e.step(at, "run %s", servers(want, pool.Role))
	default:
		e.setCount(w.replicas[0], want/factor*w.podsPerServer())
		c := w.leader()
		replicatesService := c.object.compose && want > 1
		if replicatesService && (c.get("container_name").exists() || c.get("ports").exists()) {
			e.step(c.offset(), "give each replica its own GPUs, port and container name")
		}
		return want
	}
	return pool.Servers
}

// gpus gives each server so many GPUs, and returns those of each pod in the result.
func (e *editor) gpus(pool *servercmd.Pool, site *Site, gpu *hardware.GPU, want int) int {
	first := site.workloads[0]
	leader := first.leader()
	changed := want != pool.Command().GPUs() || pool.Command().Gaps() != nil || site.Refusal() != ""
	if !changed { // even if the pod has more GPUs than it uses
		return site.GPUsPerPod
	}
	if at, ok := leader.pinned(); ok {
		e.step(cmp.Or(int(at.From), leader.offset()), "list %s for each server", human.Plural(want, "device"))
	}
	sharesPod := first.copies > 1 || len(leader.Pools) > 1
	if holds := site.Holds(gpu, want); leader.gpus() == nil || sharesPod || !holds {
		step := fmt.Sprintf("give each %s %s", strings.TrimSpace(pool.Role+" server"), human.Plural(want, "GPU"))
		if !holds {
			step += ", in another number of pods"
		}
		e.step(leader.offset(), "%s", step)
		return site.GPUsPerPod
	}
	perPod := want / site.Pods
	for _, w := range site.workloads {
		for _, c := range w.gpuCounts(site) {
			e.setCount(c, perPod)
		}
	}
	if site.selection.machine && perPod > site.GPUsPerPod {
		e.step(site.selection.at.offset(), "select a type of machine with at least %s", human.Plural(perPod, "GPU"))
	}
	return perPod
}

// gpuCounts returns those of the workload's containers, and of workers that only lend it their GPUs, as under Ray.
func (w *workload) gpuCounts(site *Site) (counts []count) {
	for _, m := range w.members {
		counts = append(counts, m.gpus()...)
	}
	if site.Pods > 1 {
		w.owner.walk(func(p *place) {
			if p.inWorkerTemplate() {
				counts = append(counts, lists.Filter(w.leader().variables.gpuCounts(p), func(c count) bool { return c.n == site.GPUsPerPod })...)
			}
		})
	}
	return counts
}

// readsBack reports whether a text describes the edited pools, and all other servers as they were.
func (e *editor) readsBack(text string) bool {
	s := &source{text: text, files: []extent{{e.source.files[0].name, 0, len(text)}}, strings: map[script.Span]bool{}}
	back, err := read(s, e.workload)
	if err != nil || len(back.Pools) != len(e.Pools) || len(back.containers) != len(e.containers) {
		return false
	}
	for i, want := range e.pools {
		if (outcome{back.Pools[i].Servers, back.Sites[i].GPUsPerPod}) != want {
			return false
		}
	}
	for i, c := range e.containers {
		edited := false
		same := slices.EqualFunc(c.Pools, back.containers[i].Pools, func(was, is servercmd.Pool) bool {
			return slices.EqualFunc(was.Commands, is.Commands, func(before, after *servercmd.Command) bool {
				edited = edited || e.expected[before] != nil
				return cmp.Or(e.expected[before], before).SameFlags(after)
			})
		})
		if !same || !edited && c.numbers() != back.containers[i].numbers() {
			return false
		}
	}
	return true
}

// numbers describes the counts of a container's replicas and GPUs.
func (c *container) numbers() string {
	counts, _ := c.counts()
	var all []int
	for _, one := range append(counts, c.gpus()...) {
		all = append(all, one.n)
	}
	return fmt.Sprint(all)
}

// differingLines counts the lines that were replaced, added or removed.
func differingLines(before, after string) int {
	left := map[string]int{}
	for line := range strings.SplitSeq(before, "\n") {
		left[line]++
	}
	added := 0
	for line := range strings.SplitSeq(after, "\n") {
		if left[line] == 0 {
			added++
		} else {
			left[line]--
		}
	}
	return max(added, added+strings.Count(before, "\n")-strings.Count(after, "\n"))
}

const stepComment = "# reprise: by hand, "

// finish heads a text with the steps by hand, in place of those of an earlier edit, and restores its
// line ends and its byte order mark.
func (s *source) finish(text string, byHand []string) []byte {
	for strings.HasPrefix(text, stepComment) {
		_, text, _ = strings.Cut(text, "\n")
	}
	var head strings.Builder
	for _, step := range byHand {
		head.WriteString(stepComment + human.EscapeControls(strings.Join(strings.Fields(step), " ")) + "\n")
	}
	text = head.String() + text
	if s.crlf {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	if s.marked {
		text = byteOrderMark + text
	}
	return []byte(text)
}
