package manifest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// workload is a server with its workers, and the replicas of both.
type workload struct {
	role    string
	members []member // the first leads
	// replicas holds the counts above the leader, from the innermost.
	replicas []count
	// owner is the mapping with the innermost count, or else the object.
	owner *place
	// copies is the number of servers in one replica.
	copies int
	// scattered reports that some of its workers are objects of their own.
	scattered bool
}

// member is a container with the commands of one role.
type member struct {
	*container
	pool servercmd.Pool
}

func (w *workload) leader() member              { return w.members[0] }
func (w *workload) command() *servercmd.Command { return w.leader().pool.Command() }

// counts returns the counts above a container, from the innermost, and the mapping with that one.
func (c *container) counts() (counts []count, owner *place) {
	if c.object.compose {
		if n := c.get("deploy", "replicas"); n.isScalar() {
			counts = []count{c.variables.count("replicas", n)}
		} else if n := c.get("scale"); n.isScalar() {
			counts = []count{c.variables.count("scale", n)}
		}
		return counts, c.place
	}
	for p := range c.outwards {
		if counts == nil {
			owner = p
		}
		if n := p.get("replicas"); n.isScalar() {
			counts = append(counts, c.variables.count("replicas", n))
		}
	}
	return counts, owner
}

// namedRole returns the role in the innermost name that has one.
func (c *container) namedRole() string {
	for _, name := range c.names() {
		name = strings.ToLower(name)
		switch prefill, decode := strings.Contains(name, servercmd.Prefill), strings.Contains(name, servercmd.Decode); {
		case prefill && !decode:
			return servercmd.Prefill
		case decode && !prefill:
			return servercmd.Decode
		}
	}
	return ""
}

// isWorker reports whether a member joins a leader, by its flags or by its place in a template.
func (m member) isWorker() bool { return m.pool.Servers == 0 || m.inWorkerTemplate() }

func (p *place) inWorkerTemplate() bool {
	for around := range p.outwards {
		if around.key == "worker" || strings.HasPrefix(around.key, "workerTemplate") {
			return true
		}
	}
	return false
}

// roles gives each member its role: that of its flags, or else of its names if both roles occur.
func roles(members []member) []string {
	var flagged, named []string
	for _, m := range members {
		flagged = append(flagged, m.pool.Role)
		named = append(named, cmp.Or(m.pool.Role, m.namedRole()))
	}
	for i, m := range members {
		// Dynamo marks only its prefill workers.
		if named[i] == "" && m.pool.Command().IsDynamo() && slices.Contains(flagged, servercmd.Prefill) {
			named[i] = servercmd.Decode
		}
	}
	if slices.Contains(named, servercmd.Prefill) && slices.Contains(named, servercmd.Decode) {
		return named
	}
	return flagged
}

// workloadsOf groups the servers of some containers.
func workloadsOf(containers []*container) (all []*workload) {
	var leaders, workers []member
	for _, c := range containers {
		for _, p := range c.Pools {
			if m := (member{c, p}); m.isWorker() {
				workers = append(workers, m)
			} else {
				leaders = append(leaders, m)
			}
		}
	}
	members := slices.Concat(leaders, workers)
	for i, role := range roles(members) {
		m := members[i]
		replicas, owner := m.counts()
		signature := m.pool.Command().Signature()
		together := func(w *workload) bool { return w.owner.yaml == owner.yaml && w.owner.object == owner.object }
		j := slices.IndexFunc(all, func(w *workload) bool {
			return w.role == role && together(w) && (m.isWorker() || w.command().Signature() == signature)
		})
		if j < 0 && m.pool.Servers == 0 {
			j = slices.IndexFunc(all, func(w *workload) bool { return w.role == role && w.command().Signature() == signature })
		}
		if j < 0 {
			all = append(all, &workload{role: role, members: []member{m}, replicas: replicas, owner: owner, copies: max(1, m.pool.Servers)})
			continue
		}
		w := all[j]
		w.members = append(w.members, m)
		w.scattered = w.scattered || !together(w)
		if m.parent != nil && m.parent == w.leader().parent && m.key == "containers" { // another server in the same pod
			w.copies += m.pool.Servers
		}
	}
	return all
}

// name returns what --workload calls a container among others: its object's name, with the namespace or
// an inner name if that is not enough.
func (c *container) name(all []*container) string {
	namesakes := lists.Filter(all, func(other *container) bool { return other != c && other.object.name == c.object.name })
	if namesakes == nil {
		return c.object.name
	}
	if !slices.ContainsFunc(namesakes, func(other *container) bool { return other.object.namespace == c.object.namespace }) {
		return c.object.namespace + "/" + c.object.name
	}
	for _, inner := range slices.Backward(c.names()) {
		if !slices.ContainsFunc(namesakes, func(other *container) bool { return slices.Contains(other.names(), inner) }) {
			return c.object.name + "/" + inner
		}
	}
	return c.object.name
}

// selected returns the servers that some names select, separated by commas. A name that none has
// selects those whose names contain it, such as a prefill and a decode pool.
func selected(servers []*container, names string) (chosen []*container, err error) {
	for want := range strings.SplitSeq(names, ",") {
		want = strings.TrimSpace(want)
		outer, inner, nested := strings.Cut(want, "/")
		exact := lists.Filter(servers, func(c *container) bool {
			if nested {
				isPartOfObject := c.object.name == outer && slices.Contains(c.names(), inner)
				isInNamespace := c.object.namespace == outer && c.object.name == inner
				return isPartOfObject || isInNamespace
			}
			return c.object.name == want
		})
		if exact == nil && want != "" {
			exact = lists.Filter(servers, func(c *container) bool {
				return slices.Contains(c.names(), want) || strings.Contains(c.object.name, want)
			})
		}
		if exact == nil {
			return nil, usererr.New("--workload %s matches no server in the files", label(want)).
				Remedy("Use one of these names: %s.", listServers(servers))
		}
		chosen = append(chosen, exact...)
	}
	return lists.Filter(servers, func(c *container) bool { return slices.Contains(chosen, c) }), nil
}

// listServers names some servers with their places.
func listServers(servers []*container) string {
	const most = 12
	var names []string
	for _, c := range servers[:min(most, len(servers))] {
		names = append(names, fmt.Sprintf("%s (%s)", label(c.name(servers)), c.doc.where(c.offset())))
	}
	if len(servers) > most {
		names = append(names, fmt.Sprintf("%d more", len(servers)-most))
	}
	return strings.Join(names, ", ")
}
