package manifest

import (
	"cmp"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// relation says what the files show of an object and some servers. Stronger evidence has a greater value.
type relation int

const (
	foreign  relation = iota // a reference shows that it belongs elsewhere
	possible                 // nothing contradicts it
	own                      // its references lead to the servers
)

const poolKind = "InferencePool"

// service is the chosen servers with what stands before them. The files may hold other services too.
type service struct {
	set                   *objectSet
	servers, otherServers []*container

	allPickers       []*pickerContainer
	usersByConfigMap map[*manifestObject][]*manifestObject

	scheduler *llmScheduler // nil unless the servers are those of an LLMInferenceService with one

	pools   candidates[*manifestObject]
	pickers candidates[*pickerContainer]
	// routers holds the containers of the fleet's router, once that is chosen.
	routers []*container
}

// newService follows the references from the chosen servers to their InferencePool, and on to its picker.
func newService(set *objectSet, chosen, servers []*container) *service {
	s := &service{set: set, servers: chosen, allPickers: set.findPickers(), usersByConfigMap: set.findConfigMapUsers()}
	if !slices.ContainsFunc(chosen, (*container).takesPresetCommand) {
		// KServe generates the router of its services, so they have no claim to one in the files.
		servers, _ = preferStatedCommands(servers)
	}

	s.otherServers = lists.Filter(servers, func(c *container) bool { return !slices.Contains(chosen, c) })
	s.scheduler = chosen[0].object.findScheduler()

	s.pools = closest(s, set.ofKind(poolKind), func(pool *manifestObject) relation {
		return set.follow(readSelector(pool.get("spec", "selector")), pool.namespace, chosen)
	})
	s.pickers = closest(s, s.allPickers, s.relationOfPicker)
	return s
}

// relationOf decides whether an object belongs to the servers. An object that no rule covers, such as a gateway, is
// possible wherever it is.
func (s *service) relationOf(o *manifestObject) relation {
	isInObject := func(p *pickerContainer) bool { return p.object == o }
	byOwner := s.relationOfOwner(o)

	switch {
	case o.kind == poolKind && slices.Contains(s.pools.best, o):
		return s.pools.relation
	case o.kind == poolKind:
		return foreign
	case byOwner != possible:
		return byOwner
	case slices.ContainsFunc(s.pickers.best, isInObject):
		return s.pickers.relation
	case slices.ContainsFunc(s.allPickers, isInObject):
		return foreign
	case o.get("spec", "scaleTargetRef").exists():
		return s.relationOfAutoscaler(o)
	}
	return possible
}

// relationOfOwner judges an object that runs servers itself, or whose owner does.
func (s *service) relationOfOwner(o *manifestObject) relation {
	owner := o.topOwner()
	isInOwner := func(c *container) bool { return c.object == owner }

	switch {
	case slices.ContainsFunc(s.servers, isInOwner):
		return own
	case slices.ContainsFunc(s.otherServers, isInOwner):
		return foreign
	case owner.kind == llmPresetKind && s.scheduler != nil && slices.Contains(s.scheduler.holders, owner):
		return own
	case owner.kind == llmPresetKind && s.servers[0].object.kind == llmServiceKind:
		return foreign
	case owner.kind == llmServiceKind && s.servers[0].object.kind != llmPresetKind:
		selector := labelSelector{{key: llmServiceLabel, values: []string{owner.name}}}
		return s.set.follow(selector, owner.namespace, s.servers)
	}
	return possible
}

func (s *service) relationOfAutoscaler(scaler *manifestObject) relation {
	if slices.ContainsFunc(s.servers, func(c *container) bool { return scaler.isAutoscalerOf(c.object) }) {
		return own
	}
	return foreign
}

// relationOfPicker follows a picker's own selector, or else its ties to the pools.
func (s *service) relationOfPicker(picker *pickerContainer) relation {
	if byOwner := s.relationOfOwner(picker.object); byOwner != possible {
		return byOwner
	}
	if picker.selector != nil {
		return s.set.follow(picker.selector, picker.poolNamespace, s.servers)
	}
	if !s.mayBeIn(picker.poolNamespace) {
		return foreign
	}

	// Of pools with one name, the picker serves that of its own namespace.
	servedPools := lists.Filter(s.set.ofKind(poolKind), func(pool *manifestObject) bool { return picker.relationTo(pool) == own })
	servedPools = inNamespace(picker.poolNamespace, servedPools)
	isOwnPool := func(pool *manifestObject) bool { return slices.Contains(s.pools.best, pool) }
	mayServe := func(pool *manifestObject) bool { return picker.relationTo(pool) != foreign }

	switch {
	case slices.ContainsFunc(servedPools, isOwnPool):
		return s.pools.relation
	case servedPools != nil:
		return foreign
	case s.pools.best == nil, slices.ContainsFunc(s.pools.best, mayServe):
		return possible
	}
	return foreign
}

// relationOfConfig follows the picker's --config-file and volumes, or else the references to a ConfigMap.
func (s *service) relationOfConfig(file pickerFile) relation {
	if s.scheduler != nil {
		if byScheduler := s.scheduler.relationOfConfig(file, s.pickers.best); byScheduler != possible {
			return byScheduler
		}
	}

	holder := file.object
	byHolder := s.relationOf(holder)
	isInHolder := func(p *pickerContainer) bool { return p.object == holder }
	isBesideHolder := func(p *pickerContainer) bool { return p.object.namespace == holder.namespace }

	switch {
	case byHolder == foreign:
		return foreign
	case slices.ContainsFunc(s.pickers.best, isInHolder), byHolder == own && holder.kind != configMapKind:
		return own
	case !s.mayBeIn(holder.namespace) && !slices.ContainsFunc(s.pickers.best, isBesideHolder):
		return foreign
	case holder.kind != configMapKind:
		return possible
	case slices.ContainsFunc(s.pickers.best, file.isMountedBy):
		return own
	case s.pickers.best != nil && !slices.ContainsFunc(s.pickers.best, (*pickerContainer).lacksMountedConfig):
		return foreign
	}

	users := s.usersByConfigMap[holder]
	if users == nil {
		return possible
	}
	return closest(s, users, s.relationOf).relation
}

// mayBeIn reports whether some server may be in a namespace.
func (s *service) mayBeIn(namespace string) bool {
	return slices.ContainsFunc(s.servers, func(c *container) bool { return mayBeEqual(namespace, c.object.namespace) })
}

// rivalsFor returns the other servers to which an object could belong, going by the namespaces.
func (s *service) rivalsFor(o *manifestObject) []*container {
	return lists.Filter(s.otherServers, func(c *container) bool { return o.mayShareNamespace(c.object) })
}

// objectPart is an object, or something that an object holds.
type objectPart interface{ enclosingObject() *manifestObject }

func (o *manifestObject) enclosingObject() *manifestObject { return o }
func (m *nestedMapping) enclosingObject() *manifestObject  { return m.object }
func (f pickerFile) enclosingObject() *manifestObject      { return f.object }

// candidates holds the items with the strongest relation to the servers. It is empty if all items are foreign.
type candidates[T objectPart] struct {
	relation relation
	all      []T
	best     []T // those that state the servers' namespace, or else all
}

func closest[T objectPart](s *service, items []T, relationOf func(T) relation) (c candidates[T]) {
	for _, item := range items {
		switch r := relationOf(item); {
		case r > c.relation:
			c = candidates[T]{relation: r, all: []T{item}}
		case r == c.relation && r != foreign:
			c.all = append(c.all, item)
		}
	}

	c.best = inNamespace(s.servers[0].object.namespace, c.all)
	if c.best == nil {
		c.best = c.all
	}
	return c
}

// guesses returns the candidates' objects if choosing among them is a guess: several remain, or nothing ties the only
// one to the servers, while it could serve others of the files.
func (c candidates[T]) guesses(s *service) (objects []*manifestObject) {
	for _, item := range c.all {
		// KServe writes a pool once for each version of the API.
		o := item.enclosingObject()
		if !slices.ContainsFunc(objects, func(seen *manifestObject) bool { return seen.objectID == o.objectID }) {
			objects = append(objects, o)
		}
	}
	if len(objects) != 1 {
		return objects
	}

	isRivalPool := func(pool *manifestObject) bool {
		return objects[0].kind != poolKind && objects[0].mayShareNamespace(pool) && s.relationOf(pool) == foreign
	}
	hasRivals := s.rivalsFor(objects[0]) != nil || slices.ContainsFunc(s.set.ofKind(poolKind), isRivalPool)
	if c.relation == own || !hasRivals {
		return nil
	}
	return objects
}

// inNamespace returns the items that a reference from a namespace reaches: those of that very namespace, or else those
// whose namespace does not contradict it.
func inNamespace[T objectPart](namespace string, items []T) []T {
	if exact := lists.Filter(items, func(item T) bool { return item.enclosingObject().namespace == namespace }); exact != nil {
		return exact
	}
	return lists.Filter(items, func(item T) bool { return mayBeEqual(item.enclosingObject().namespace, namespace) })
}

// mayBeEqual reports whether two names or namespaces are equal, or one of them is yet to be filled in.
func mayBeEqual(a, b string) bool {
	return a == b || a == "" || b == "" || isPlaceholder(a) || isPlaceholder(b)
}

// relationOfServices says whether the best of some Services leads to the pods of some containers.
func (s *objectSet) relationOfServices(services []*manifestObject, containers []*container) (best relation) {
	for _, o := range services {
		best = max(best, s.follow(readSelector(o.get("spec", "selector")), o.namespace, containers))
	}
	return best
}

// relationTo says whether a picker serves a pool, by its --pool-name and by the Service that the pool names. That
// Service usually has the name of the picker's Deployment.
func (p *pickerContainer) relationTo(pool *manifestObject) relation {
	if !mayBeEqual(p.poolNamespace, pool.namespace) || !mayBeEqual(p.poolName, pool.name) {
		return foreign
	}

	set := pool.allObjects
	serviceName := cmp.Or(pool.get("spec", "endpointPickerRef"), pool.get("spec", "extensionRef")).get("name").text()
	byReference := possible
	if services := set.resolve(objectID{"Service", pool.namespace, serviceName}); services != nil {
		byReference = set.relationOfServices(services, []*container{p.container})
	} else if serviceName != "" && serviceName == p.object.name {
		byReference = own
	}

	if byReference == possible && p.poolName != "" && p.poolName == pool.name {
		return own
	}
	return byReference
}
