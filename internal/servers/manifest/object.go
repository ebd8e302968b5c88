package manifest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// object is a Kubernetes object, or a service of a compose file.
type object struct {
	node
	identity
	compose bool
	configs node // those of its compose file
	all     *objects
	refers  []*object // the ConfigMaps and autoscalers that were read for it
}

// identity tells objects apart.
type identity struct{ kind, namespace, name string }

// objects holds those of all files.
type objects struct {
	list       []*object
	byName     map[identity]*object
	configMaps map[string][]*object // by name
}

const composeKind = "compose service"

// readObjects parses the files.
func readObjects(s *source) (*objects, error) {
	all := &objects{byName: map[identity]*object{}, configMaps: map[string][]*object{}}
	for _, f := range s.files {
		roots, err := s.roots(f)
		if err != nil {
			return nil, err
		}
		before := len(all.list)
		for _, root := range roots {
			if err := all.add(root); err != nil {
				return nil, err
			}
		}
		if len(all.list) == before {
			return nil, s.errorAt(f.from, errNoObjects)
		}
	}
	return all, nil
}

// add adds the objects of a document.
func (all *objects) add(root node) error {
	kind := root.get("kind").text()
	switch {
	case strings.HasSuffix(kind, "List") && root.get("items").exists():
		for _, item := range root.get("items").items() {
			if err := all.add(item); err != nil {
				return err
			}
		}
	case kind != "":
		metadata := root.get("metadata")
		all.insert(&object{node: root, identity: identity{kind, metadata.get("namespace").text(), metadata.get("name").text()}})
	case root.get("services").isMapping():
		for name, service := range root.get("services").entries() {
			if service.isMapping() && !strings.HasPrefix(name, "x-") {
				all.insert(&object{node: service, identity: identity{kind: composeKind, name: name}, compose: true, configs: root.get("configs")})
			}
		}
	case root.matches(serverMention):
		return root.doc.errorAt(root.offset(), errNoObjects)
	}
	return nil
}

func (all *objects) insert(o *object) {
	o.all = all
	all.list = append(all.list, o)
	all.byName[o.identity] = o
	if o.kind == "ConfigMap" && o.name != "" {
		all.configMaps[o.name] = append(all.configMaps[o.name], o)
	}
}

// configMap returns the data of a ConfigMap that the object can refer to.
func (o *object) configMap(name string) node {
	for _, other := range o.all.configMaps[name] {
		if o.reaches(other) {
			if !slices.Contains(o.refers, other) {
				o.refers = append(o.refers, other)
			}
			return other.get("data")
		}
	}
	return node{}
}

// reaches reports whether two objects may be in one namespace. An object without a namespace goes into
// that of the kubectl context, which may be any.
func (o *object) reaches(other *object) bool {
	return other.namespace == o.namespace || other.namespace == "" || o.namespace == ""
}

// owner returns the first of the object's ownerReferences, and whether the files hold it.
func (o *object) owner() (kind string, given bool) {
	for _, ref := range o.get("metadata", "ownerReferences").items() {
		kind = ref.get("kind").text()
		return kind, o.all.byName[identity{kind, o.namespace, ref.get("name").text()}] != nil
	}
	return "", false
}

// checkWhole refuses an object that other files complete or change, or that refers to such a one.
func (o *object) checkWhole() error {
	for _, other := range o.refers {
		namesakes := lists.Filter(o.all.list, func(one *object) bool {
			return one.kind == other.kind && one.name == other.name && o.reaches(one)
		})
		if len(namesakes) > 1 && other.name != "" {
			return o.doc.errorAt(namesakes[1].offset(), errTwice)
		}
	}
	twice := o.name != "" && slices.ContainsFunc(o.all.list, func(other *object) bool { return other != o && other.identity == o.identity })
	switch {
	case o.compose && (twice || o.get("extends").exists()):
		return o.doc.errorAt(o.offset(), errMergedService)
	case twice:
		return o.doc.errorAt(o.offset(), errTwice)
	}
	return nil
}

// chartKinds are objects that hold a chart's values or patches, and no final command.
var chartKinds = []string{"HelmRelease", "HelmChart", "Application", "ApplicationSet", "Kustomization"}

// noServer says why the files hold no server, and how to get some that do.
func (all *objects) noServer() error {
	startsTRTLLM := func(p *place) bool {
		return slices.ContainsFunc(commandKeys, func(key string) bool { return p.get(key).matches(servercmd.TRTLLMProgram) })
	}
	if servers := all.places(startsTRTLLM); servers != nil {
		return servers[0].doc.errorAt(servers[0].offset(), servercmd.ErrUnreadTRTLLM)
	}

	first := all.list[0]
	refusal := usererr.New("no command starts vLLM or SGLang with a model").At(first.doc.where(first.offset()))
	switch {
	case slices.ContainsFunc(all.list, func(o *object) bool { return slices.Contains(chartKinds, o.kind) }):
		return refusal.Remedy(`Give the output of "helm template" or "kustomize build".`)
	case first.compose:
		return refusal.Remedy(`Give the output of "docker compose config", or the command that the image runs with --server-command.`)
	}
	return refusal.Remedy(`If an operator builds the command, give the output of "kubectl get deployments,leaderworkersets -o yaml".`)
}

// place is a mapping with the way to it.
type place struct {
	node
	key    string // under which it, or its list, stands
	parent *place
	object *object
}

// outwards yields the place and those around it.
func (p *place) outwards(yield func(*place) bool) {
	for ; p != nil && yield(p); p = p.parent {
	}
}

// nearest returns the innermost value of a path at the place or around it.
func (p *place) nearest(path ...string) node {
	for around := range p.outwards {
		if n := around.get(path...); n.exists() {
			return n
		}
	}
	return node{}
}

// names lists what the place and those around it are called, from the innermost.
func (p *place) names() (names []string) {
	for around := range p.outwards {
		switch name := around.get("name").text(); {
		case around.parent == nil:
			names = append(names, p.object.name)
		case around.key != "":
			names = append(names, cmp.Or(name, around.key))
		}
	}
	return names
}

// aside matches the keys whose commands are not a container's own.
var aside = regexp.MustCompile(`^(metadata|status|lifecycle|healthcheck|\w*Probe|x-.*)$`)

// walk visits the place and the mappings in it.
func (p *place) walk(visit func(*place)) {
	visit(p)
	if p.object.compose {
		return
	}
	for key, value := range p.entries() {
		if value.isScalar() || aside.MatchString(key) {
			continue
		}
		for _, n := range append(value.items(), value) {
			if n.isMapping() {
				(&place{n, key, p, p.object}).walk(visit)
			}
		}
	}
}

// label returns a name from the files for a message.
func label(name string) string {
	if !plainName.MatchString(name) {
		return fmt.Sprintf("%.63q", name)
	}
	return name
}

var plainName = regexp.MustCompile(`^[\w./-]{1,253}$`)
