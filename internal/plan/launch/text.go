package launch

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/shell"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// Comment formats text as comment lines for a shell script or YAML. Newlines and control characters in the text cannot
// break out of the comment.
func Comment(text string) string {
	var lines strings.Builder
	for _, line := range human.Wrap(human.EscapeControls(strings.Join(strings.Fields(text), " ")), 98) {
		lines.WriteString("# " + line + "\n")
	}
	return lines.String()
}

type scriptBuffer struct{ strings.Builder }

func (b *scriptBuffer) writeLine(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }

func (b *scriptBuffer) writeComment(format string, args ...any) {
	b.WriteString(Comment(fmt.Sprintf(format, args...)))
}

// writeBackgroundCommand writes a command that runs in the background, and records its pid for the supervision loop.
// The environment variables get a line of their own.
func (b *scriptBuffer) writeBackgroundCommand(environment []string, command string) {
	if environment != nil {
		b.writeLine("%s \\", strings.Join(environment, " "))
	}
	b.writeLine("%s &", command)
	b.writeLine("started")
}

// shellFunctions returns the helper functions of a multi-process script, which go between its settings and its
// commands. withoutHost is the parameter expansion that applies if a fleet on several nodes has no HOST.
func shellFunctions(withoutHost string) string {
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
# supervise: waits a second. If one process has ended, it ends the others.
supervise() {
	sleep 1
	for pid in $pids; do
		kill -0 "$pid" 2>/dev/null && continue
		wait "$pid"
		stop $?
	done
}
trap 'stop 129' HUP
trap 'stop 130' INT
trap 'stop 143' TERM

`
}

// awaitFunction is the shell code that holds a router back. vllm-router 0.2.0 reports ready once its first server is
// healthy, and then fails requests on the others (wait_for_healthy_workers in routers/http/router.rs). That router needs
// Python, whereas curl may be missing. The probe sends nothing secret, so it takes any certificate.
const awaitFunction = `# await URL...: waits until these servers have started.
await() {
	for url; do
		echo "$0: waiting for $url" >&2
		while python3 -I -S -c "$probe" "$url/health" 2>/dev/null; [ $? = 1 ]; do supervise; done
	done
}
probe='import ssl, sys, urllib.request as r
r.build_opener(r.ProxyHandler({}), r.HTTPSHandler(context=ssl._create_unverified_context())).open(sys.argv[1], timeout=5)'

`

// argumentGuard is the shell code that rejects extra arguments.
// The script takes at most two, and the second is a node's number.
const argumentGuard = `case "$#:${2-}" in [012]:|2:[0-9]*) ;; *) echo "$0: takes no flags: add them to the server's command in this script" >&2; exit 2 ;; esac`

// supervisionLoop is the end of a multi-process script.
const supervisionLoop = `
while :; do supervise; done
`

func (w *scriptWriter) renderScript() []byte {
	var buf scriptBuffer
	buf.writeLine("#!/bin/sh")
	buf.writeComment("%s", w.Title)

	if !w.Starts {
		w.writeNotes(&buf)
		buf.writeLine("exit 1")
		return []byte(buf.String())
	}
	if w.isOneProcess() {
		w.writeOneProcess(&buf)
		return []byte(buf.String())
	}

	// Render the commands first, because that registers the variables that they need.
	commands := w.renderCommands()
	w.writeUsage(&buf)
	w.writeImages(&buf)
	w.writeNotes(&buf)
	buf.writeLine("\nPORT=${PORT:-%d}\nPORTS=${PORTS:-%d}\nMETRICS_PORT=${METRICS_PORT:-%d}",
		w.ports.fleet, w.ports.instances, w.ports.metrics)
	w.writeVariables(&buf)

	withoutHost := ":-0.0.0.0"
	if w.leavesLoopback() {
		withoutHost = ":?set it to an address that the other nodes can reach, because your own server listens only on loopback"
	}

	functions := shellFunctions(withoutHost)
	if w.awaitedServers != nil {
		functions += awaitFunction
	}
	return []byte(buf.String() + functions + commands + supervisionLoop)
}

// leavesLoopback reports whether the fleet spans several nodes, although a user's server listens only on loopback.
func (w *scriptWriter) leavesLoopback() bool {
	for _, pool := range w.Pools {
		if userCommand := pool.Own.Command; userCommand != nil &&
			(userCommand.Value("host") == "localhost" || net.ParseIP(userCommand.Value("host")).IsLoopback()) {
			return w.numNodes > 1
		}
	}
	return false
}

// writeImages names the container images of the user's commands, since the script starts no container.
func (w *scriptWriter) writeImages(buf *scriptBuffer) {
	var images []string
	for i, pool := range w.Pools {
		if userCommand := pool.Own.Command; userCommand != nil &&
			userCommand.Image != "" &&
			userCommand.Engine() == w.Plan.Pools[i].Engine.Backend {
			images = append(images, userCommand.Image)
		}
	}
	if images != nil {
		buf.writeLine("# Your command ran in the image %s, so this needs the same environment and mounts.",
			strings.Join(slices.Compact(images), " and "))
	}
}

// writeVariables writes the defaults of the commands' variables, and makes the script stop if a variable without a
// default is unset.
func (w *scriptWriter) writeVariables(buf *scriptBuffer) {
	for _, c := range w.variables.Checkpoints() {
		if c.Default == "" {
			buf.writeLine(`: "${%s:?set it to the Hugging Face id or the path of your checkpoint}"`, c.Name)
		} else {
			buf.writeLine("%s=${%[1]s:-%s}", c.Name, c.Default)
		}
	}

	for _, v := range w.variables.Required() {
		meaning := "the value that it has in your deployment"
		if v.For != "" && v.For != v.Name {
			meaning = "the value of " + unsafeChars.ReplaceAllString(v.For, "_")
		}
		buf.writeLine(`: "${%s:?set it to %s}"`, v.Name, meaning)
	}
}

var unsafeChars = lazyregexp.New(`[^\w .-]`)

func (w *scriptWriter) writeArguments(buf *scriptBuffer) {
	buf.writeLine("#")
	if w.numNodes == 1 {
		buf.writeLine("#   launch.sh        starts the fleet")
	} else {
		buf.writeLine("#   launch.sh NODE   starts the part of the fleet on one node, from 0 to %d; run it on each",
			w.numNodes-1)
	}
	buf.writeLine("#   launch.sh one    starts a single instance, to replay a trace on for \"reprise fit\"")
	if len(w.poolCommands) > 1 {
		buf.writeLine("#   launch.sh POOL   starts a single instance of a pool: %s", strings.Join(w.poolNames(), ", "))
	}
	buf.writeLine("#")
}

func (w *scriptWriter) writeUsage(buf *scriptBuffer) {
	if !w.isOneProcess() {
		w.writeArguments(buf)
	}

	if w.numNodes > 1 {
		host := "by default 0.0.0.0"
		if w.leavesLoopback() {
			host = "which you must set"
		}
		buf.writeComment("NODES lists the hosts of the %d nodes in their order. Clients connect to PORT on node 0, and all servers listen on HOST, %s.",
			w.numNodes, host)
	} else {
		buf.writeComment(
			"Clients connect to HOST and PORT. HOST is 127.0.0.1, unless you set it: 0.0.0.0 lets other machines in.")
	}

	if w.variables.Checkpoints() != nil {
		buf.writeComment("MODEL is the Hugging Face id or the path of the checkpoint.")
	}
	if !w.needsNoRouter() {
		buf.writeComment("PORTS is the first instance's port, from which the others follow in steps of 10, or a list of them all. METRICS_PORT is the router's.")
	}
	if slices.ContainsFunc(w.instances, func(in instance) bool { return in.numNodes > 1 }) {
		buf.writeComment(
			"A single instance on several nodes needs NODES too, and each node's number as a second argument.")
	}
	if w.Script.Router != "" {
		buf.writeComment("The router is %s.", w.Script.Router)
	}
}

// writeNotes writes the notes on the pools and the fleet as comments.
// The script prints the sentences of w.Missing when it runs.
func (w *scriptWriter) writeNotes(buf *scriptBuffer) {
	for i, line := range w.poolCommands {
		for _, note := range line.Notes {
			everywhere := !slices.ContainsFunc(w.poolCommands, func(other *servercmd.Line) bool {
				return !slices.Contains(other.Notes, note)
			})
			if slices.Contains(w.Missing, note) {
				continue
			}

			// A note that all pools have is written once, without a pool's name.
			if !everywhere {
				buf.writeComment("%s: %s", w.Plan.Pools[i].Name, note)
			} else if i == 0 {
				buf.writeComment("%s", note)
			}
		}
	}

	for _, note := range w.fleetNotes {
		buf.writeComment("%s", note)
	}

	if w.Missing != nil {
		buf.writeLine("\n# By hand:")
	}
	for _, sentence := range w.Missing {
		buf.writeLine(`printf '%%s: %%s\n' "$0" %s >&2`, shell.Quote(human.EscapeControls(sentence)))
	}
}

var reservedName = lazyregexp.New(`^(\d+|one)$`)

// poolNames returns the script argument that selects each pool.
func (w *scriptWriter) poolNames() (names []string) {
	for i := range w.Plan.Pools {
		name := strings.ReplaceAll(unsafeChars.ReplaceAllString(w.Plan.Pools[i].Name, "_"), " ", "-")
		if reservedName.MatchString(name) {
			name = "pool-" + name
		}
		names = append(names, name)
	}
	return names
}

// renderCommands returns the part of the script that starts the processes for its argument.
func (w *scriptWriter) renderCommands() string {
	var buf scriptBuffer
	buf.writeLine("%s", argumentGuard)
	buf.writeLine(`case "${1:-0}" in`)
	choices := []string{"0", "one"}
	w.writeNodes(&buf)

	buf.writeLine("one)")
	w.writeSingle(&buf, 0, w.standaloneCommand)
	if w.numNodes > 1 {
		choices[0] = fmt.Sprint("0..", w.numNodes-1)
	}
	if len(w.poolCommands) > 1 {
		for i, name := range w.poolNames() {
			buf.writeLine("%s)", name)
			w.writeSingle(&buf, i, w.poolCommands[i])
			choices = append(choices, name)
		}
	}

	buf.writeLine("*)\necho \"usage: $0 [%s]\" >&2\nexit 2\n;;\nesac", strings.Join(choices, "|"))
	return buf.String()
}

// writeNodes writes a branch of the script's case statement for each node.
func (w *scriptWriter) writeNodes(buf *scriptBuffer) {
	rest := w.instances
	for node := range w.numNodes {
		buf.writeLine("%d)\nnodes %d", node, w.numNodes)
		for len(rest) > 0 && rest[0].firstNode <= node {
			in := rest[0]
			pool := &w.Plan.Pools[in.poolIndex]
			place := w.placeOf(in, node-in.firstNode)
			place.Devices = in.devices()
			if !w.needsNoRouter() {
				place.Port = `"` + portExpr(in.index) + `"`
			}

			buf.writeComment("%s %d, on %s",
				strings.TrimSpace(pool.Name+" instance"),
				in.index,
				human.Counted(in.gpusPerNode, strings.TrimSpace(pool.GPUName()+" GPU")))
			buf.writeBackgroundCommand(w.poolCommands[in.poolIndex].At(place))

			// An instance that continues on the next node stays at the head of rest.
			if place.Rank < in.numNodes-1 {
				break
			}
			rest = rest[1:]
		}

		if node == 0 {
			w.writeRouters(buf)
		}
		buf.writeLine(";;")
	}
}

// placeOf returns where the part of an instance with a given node rank runs. Its port is the fleet's port.
func (w *scriptWriter) placeOf(in instance, rank int) servercmd.Place {
	return servercmd.Place{
		Host:     `"$HOST"`,
		Port:     `"$PORT"`,
		Node:     hostExpr(in.firstNode + rank),
		Leader:   hostExpr(in.firstNode),
		Nodes:    in.numNodes,
		Rank:     rank,
		SidePort: w.ports.sidePort(&w.Plan.Pools[in.poolIndex], in.index),
		FirstGPU: in.firstGPU,
	}
}

func (w *scriptWriter) writeRouters(buf *scriptBuffer) {
	if w.awaitedServers != nil {
		buf.writeLine("await %s", strings.Join(w.awaitedServers, " "))
	}

	for bucket, command := range w.routerCommands {
		shifted := func(name string) string {
			if bucket == 0 {
				return `"$` + name + `"`
			}
			return fmt.Sprintf(`"$((%s + %d))"`, name, bucket)
		}

		if b := &w.Plan.Buckets[bucket]; len(w.routerCommands) > 1 {
			buf.writeComment("The bucket %s is for %s. Its router listens on PORT + %d.",
				cmp.Or(b.Name, fmt.Sprint(bucket)), promptRangeText(b), bucket)
		}
		if command != "" {
			buf.writeBackgroundCommand(nil, fmt.Sprintf(
				`%s --host "$HOST" --port %s --prometheus-host "$HOST" --prometheus-port %s`,
				command, shifted("PORT"), shifted("METRICS_PORT")))
		}
	}
}

// writeSingle writes the branch that starts one instance of a pool, on whichever GPUs are visible.
func (w *scriptWriter) writeSingle(buf *scriptBuffer, pool int, line *servercmd.Line) {
	in := w.instances[slices.IndexFunc(w.instances, func(in instance) bool { return in.poolIndex == pool })]
	in.firstNode = 0
	buf.writeLine("nodes %d", in.numNodes)
	if in.numNodes == 1 {
		buf.writeBackgroundCommand(line.At(w.placeOf(in, 0)))
		buf.writeLine(";;")
		return
	}

	buf.writeLine(`case "${2:-0}" in`)
	for rank := range in.numNodes {
		buf.writeLine("%d)", rank)
		buf.writeBackgroundCommand(line.At(w.placeOf(in, rank)))
		buf.writeLine(";;")
	}
	buf.writeLine("*)\necho \"usage: $0 $1 [0..%d]\" >&2\nexit 2\n;;\nesac\n;;", in.numNodes-1)
}

// renderSingle returns [Script].Single. It must be called after [scriptWriter.renderScript],
// which registers the variables.
func (w *scriptWriter) renderSingle() string {
	var buf scriptBuffer
	w.writeImages(&buf)
	w.writeVariables(&buf)

	for i := range w.poolCommands {
		in := w.instances[slices.IndexFunc(w.instances, func(in instance) bool { return in.poolIndex == i })]
		if in.numNodes > 1 {
			return ""
		}
		if len(w.poolCommands) > 1 {
			buf.writeComment("%s", w.Plan.Pools[i].Name)
		}
		buf.writeLine("%s", w.localCommand(in))
	}
	return buf.String()
}

const loopback = "127.0.0.1"

// localCommand returns the command that starts an instance on this machine, at the fleet's port.
func (w *scriptWriter) localCommand(in instance) string {
	place := w.placeOf(in, 0)
	place.Host, place.Node = loopback, loopback
	place.Port = fmt.Sprint(w.ports.fleet)
	environment, command := w.poolCommands[in.poolIndex].At(place)
	return strings.Join(append(environment, command), " ")
}
