package launch

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/shell"
)

// Comment returns a text as comment lines of a script or of YAML, which no name in it can break out of.
func Comment(text string) string {
	var lines strings.Builder
	for _, line := range human.Wrap(human.EscapeControls(strings.Join(strings.Fields(text), " ")), 98) {
		lines.WriteString("# " + line + "\n")
	}
	return lines.String()
}

// page collects the lines of a script.
type page struct{ strings.Builder }

func (p *page) line(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

func (p *page) comment(format string, args ...any) {
	p.WriteString(Comment(fmt.Sprintf(format, args...)))
}

// start runs a command in the background. Its variables stand on a line of their own.
func (p *page) start(environment []string, command string) {
	if environment != nil {
		p.line("%s \\", strings.Join(environment, " "))
	}
	p.line("%s &", command)
	p.line("started")
}

// functions is the part of a script for several processes between its settings and its commands. withoutHost
// is the parameter expansion that applies if a fleet on several nodes has no HOST.
func functions(withoutHost string) string {
	return `
set -f
pids=
# nodes N: what follows runs on N nodes.
nodes() {
	if [ "$1" = 1 ]; then
		HOST=${HOST:-127.0.0.1}
		NODES=$HOST
	else
		HOST=${HOST` + withoutHost + `}
		NODES=$(printf %s "$NODES" | tr , ' ')
	fi
	if [ "$(set -- $NODES; echo $#)" != "$1" ]; then
		echo "$0: NODES must list the hosts of $1 nodes, separated by spaces" >&2
		exit 2
	fi
}
host() { n=$1; set -- $NODES; shift "$n"; echo "$1"; }
port() {
	n=$1; set -- $PORTS
	if [ $# = 1 ]; then echo $(($1 + 10 * n)); else shift "$n"; echo "$1"; fi
}
started() { pids="$pids $!"; }
stop() {
	trap '' HUP INT TERM
	kill $pids 2>/dev/null
	wait
	exit "$1"
}
trap 'stop 129' HUP
trap 'stop 130' INT
trap 'stop 143' TERM

`
}

// onlyArguments refuses whatever follows the script's own arguments, of which the second is a node's number.
const onlyArguments = `case "$#:${2-}" in [012]:|2:[0-9]*) ;; *) echo "$0: takes no flags: add them to the server's command in this script" >&2; exit 2 ;; esac`

// supervision is the end of such a script.
const supervision = `
# When one process ends, end the others.
while :; do
	sleep 1
	for pid in $pids; do
		kill -0 "$pid" 2>/dev/null && continue
		wait "$pid"
		stop $?
	done
done
`

// text returns the script.
func (w *writer) text() []byte {
	var p page
	p.line("#!/bin/sh")
	p.comment("%s", w.Title)
	if !w.Starts {
		w.writeNotes(&p)
		p.line("exit 1")
		return []byte(p.String())
	}
	if w.isOneProcess() {
		w.writeOneProcess(&p)
		return []byte(p.String())
	}
	commands := w.commands() // it learns which variables they need
	w.writeUsage(&p)
	w.writeImages(&p)
	w.writeNotes(&p)
	p.line("\nPORT=${PORT:-%d}\nPORTS=${PORTS:-%d}\nMETRICS_PORT=${METRICS_PORT:-%d}", w.ports.fleet, w.ports.instances, w.ports.metrics)
	w.writeVariables(&p)
	withoutHost := ":-0.0.0.0"
	if w.leavesLoopback() {
		withoutHost = ":?set it to an address that the other nodes can reach, because your own server listens only on loopback"
	}
	return []byte(p.String() + functions(withoutHost) + commands + supervision)
}

// leavesLoopback reports whether other machines must reach a server that the user has kept from them.
func (w *writer) leavesLoopback() bool {
	for _, pool := range w.Pools {
		if own := pool.Own.Command; own != nil && (own.Value("host") == "localhost" || net.ParseIP(own.Value("host")).IsLoopback()) {
			return w.nodes > 1
		}
	}
	return false
}

// writeImages names the container images of the user's commands, since the script starts no container.
func (w *writer) writeImages(p *page) {
	var images []string
	for i, pool := range w.Pools {
		if own := pool.Own.Command; own != nil && own.Image != "" && own.Engine() == w.Plan.Pools[i].Engine.Backend {
			images = append(images, own.Image)
		}
	}
	if images != nil {
		p.line("# Your command ran in the image %s, so this needs the same environment and mounts.", strings.Join(slices.Compact(images), " and "))
	}
}

// writeVariables gives the variables of the commands their defaults, and stops if one that has none is unset.
func (w *writer) writeVariables(p *page) {
	for _, c := range w.variables.Checkpoints() {
		if c.Default == "" {
			p.line(`: "${%s:?set it to the Hugging Face id or the path of your checkpoint}"`, c.Name)
		} else {
			p.line("%s=${%[1]s:-%s}", c.Name, c.Default)
		}
	}
	for _, v := range w.variables.Required() {
		meaning := "the value that it has in your deployment"
		if v.For != "" && v.For != v.Name {
			meaning = "the value of " + notPlain.ReplaceAllString(v.For, "_")
		}
		p.line(`: "${%s:?set it to %s}"`, v.Name, meaning)
	}
}

var notPlain = regexp.MustCompile(`[^\w .-]`)

func (w *writer) writeArguments(p *page) {
	p.line("#")
	if w.nodes == 1 {
		p.line("#   launch.sh        starts the fleet")
	} else {
		p.line("#   launch.sh NODE   starts the part of the fleet on one node, from 0 to %d; run it on each", w.nodes-1)
	}
	p.line("#   launch.sh one    starts a single instance, to replay a trace on for \"reprise fit\"")
	if len(w.lines) > 1 {
		p.line("#   launch.sh POOL   starts a single instance of a pool: %s", strings.Join(w.poolNames(), ", "))
	}
	p.line("#")
}

func (w *writer) writeUsage(p *page) {
	if !w.isOneProcess() {
		w.writeArguments(p)
	}
	if w.nodes > 1 {
		host := "by default 0.0.0.0"
		if w.leavesLoopback() {
			host = "which you must set"
		}
		p.comment("NODES lists the hosts of the %d nodes in their order. Clients connect to PORT on node 0, and all servers listen on HOST, %s.", w.nodes, host)
	} else {
		p.comment("Clients connect to HOST and PORT. HOST is 127.0.0.1, unless you set it: 0.0.0.0 lets other machines in.")
	}
	if w.variables.Checkpoints() != nil {
		p.comment("MODEL is the Hugging Face id or the path of the checkpoint.")
	}
	if !w.direct() {
		p.comment("PORTS is the first instance's port, from which the others follow in steps of 10, or a list of them all. METRICS_PORT is the router's.")
	}
	if slices.ContainsFunc(w.instances, func(in instance) bool { return in.nodes > 1 }) {
		p.comment("A single instance on several nodes needs NODES too, and each node's number as a second argument.")
	}
	if w.Script.Router != "" {
		p.comment("The router is %s.", w.Script.Router)
	}
}

// writeNotes writes the remarks on each pool. What is missing is also printed when the script runs.
func (w *writer) writeNotes(p *page) {
	for i, line := range w.lines {
		for _, note := range line.Notes {
			everywhere := !slices.ContainsFunc(w.lines, func(other *servercmd.Line) bool { return !slices.Contains(other.Notes, note) })
			if slices.Contains(w.Missing, note) {
				continue
			}
			if !everywhere {
				p.comment("%s: %s", w.Plan.Pools[i].Name, note)
			} else if i == 0 {
				p.comment("%s", note)
			}
		}
	}
	for _, note := range w.notes {
		p.comment("%s", note)
	}
	if w.Missing != nil {
		p.line("\n# By hand:")
	}
	for _, sentence := range w.Missing {
		p.line(`printf '%%s: %%s\n' "$0" %s >&2`, shell.Quote(human.EscapeControls(sentence)))
	}
}

var reservedName = regexp.MustCompile(`^(\d+|one)$`)

// poolNames returns the argument that stands for each pool.
func (w *writer) poolNames() (names []string) {
	for i := range w.Plan.Pools {
		name := strings.ReplaceAll(notPlain.ReplaceAllString(w.Plan.Pools[i].Name, "_"), " ", "-")
		if reservedName.MatchString(name) {
			name = "pool-" + name
		}
		names = append(names, name)
	}
	return names
}

// commands returns the part of the script that starts the processes for its argument.
func (w *writer) commands() string {
	var p page
	p.line("%s", onlyArguments)
	p.line(`case "${1:-0}" in`)
	choices := []string{"0", "one"}
	w.writeNodes(&p)
	p.line("one)")
	w.writeSingle(&p, 0, w.alone)
	if w.nodes > 1 {
		choices[0] = fmt.Sprint("0..", w.nodes-1)
	}
	if len(w.lines) > 1 {
		for i, name := range w.poolNames() {
			p.line("%s)", name)
			w.writeSingle(&p, i, w.lines[i])
			choices = append(choices, name)
		}
	}
	p.line("*)\necho \"usage: $0 [%s]\" >&2\nexit 2\n;;\nesac", strings.Join(choices, "|"))
	return p.String()
}

// writeNodes writes a branch for each node.
func (w *writer) writeNodes(p *page) {
	rest := w.instances
	for node := range w.nodes {
		p.line("%d)\nnodes %d", node, w.nodes)
		for len(rest) > 0 && rest[0].node <= node {
			in := rest[0]
			pool := &w.Plan.Pools[in.pool]
			at := w.placeOf(in, node-in.node)
			at.Devices = in.devices()
			if !w.direct() {
				at.Port = `"` + port(in.index) + `"`
			}
			p.comment("%s %d, on %s", strings.TrimSpace(pool.Name+" instance"), in.index, human.Plural(in.gpus, strings.TrimSpace(pool.GPUName()+" GPU")))
			p.start(w.lines[in.pool].At(at))
			if at.Rank < in.nodes-1 {
				break
			}
			rest = rest[1:]
		}
		if node == 0 {
			w.writeRouters(p)
		}
		p.line(";;")
	}
}

// placeOf returns the place of one of an instance's parts, with the fleet's port.
func (w *writer) placeOf(in instance, rank int) servercmd.Place {
	return servercmd.Place{
		Host: `"$HOST"`, Port: `"$PORT"`, Node: host(in.node + rank), Leader: host(in.node), Nodes: in.nodes, Rank: rank,
		SidePort: w.ports.side(&w.Plan.Pools[in.pool], in.index), FirstGPU: in.first,
	}
}

func (w *writer) writeRouters(p *page) {
	for bucket, command := range w.routers {
		shifted := func(name string) string {
			if bucket == 0 {
				return `"$` + name + `"`
			}
			return fmt.Sprintf(`"$((%s + %d))"`, name, bucket)
		}
		if b := &w.Plan.Buckets[bucket]; len(w.routers) > 1 {
			p.comment("The bucket %s is for %s. Its router listens on PORT + %d.", cmp.Or(b.Name, fmt.Sprint(bucket)), lengths(b), bucket)
		}
		if command != "" {
			p.start(nil, fmt.Sprintf(`%s --host "$HOST" --port %s --prometheus-host "$HOST" --prometheus-port %s`, command, shifted("PORT"), shifted("METRICS_PORT")))
		}
	}
}

// writeSingle writes the branch that starts one instance of a pool, on whichever GPUs are visible.
func (w *writer) writeSingle(p *page, pool int, line *servercmd.Line) {
	in := w.instances[slices.IndexFunc(w.instances, func(in instance) bool { return in.pool == pool })]
	in.node = 0
	p.line("nodes %d", in.nodes)
	if in.nodes == 1 {
		p.start(line.At(w.placeOf(in, 0)))
		p.line(";;")
		return
	}
	p.line(`case "${2:-0}" in`)
	for rank := range in.nodes {
		p.line("%d)", rank)
		p.start(line.At(w.placeOf(in, rank)))
		p.line(";;")
	}
	p.line("*)\necho \"usage: $0 $1 [0..%d]\" >&2\nexit 2\n;;\nesac\n;;", in.nodes-1)
}

// single returns [Script].Single. It must follow [writer.text], which learns the variables.
func (w *writer) single() string {
	var p page
	w.writeImages(&p)
	w.writeVariables(&p)
	for i := range w.lines {
		in := w.instances[slices.IndexFunc(w.instances, func(in instance) bool { return in.pool == i })]
		if in.nodes > 1 {
			return ""
		}
		if len(w.lines) > 1 {
			p.comment("%s", w.Plan.Pools[i].Name)
		}
		p.line("%s", w.localCommand(in))
	}
	return p.String()
}

const loopback = "127.0.0.1"

// localCommand returns the command that starts an instance on this machine, at the fleet's port.
func (w *writer) localCommand(in instance) string {
	at := w.placeOf(in, 0)
	at.Host, at.Node = loopback, loopback
	at.Port = fmt.Sprint(w.ports.fleet)
	environment, command := w.lines[in.pool].At(at)
	return strings.Join(append(environment, command), " ")
}
