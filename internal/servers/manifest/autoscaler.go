package manifest

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate/fleet"
	"github.com/reprise-sim/reprise/internal/simulate/monitoring/kube"
	"github.com/reprise-sim/reprise/internal/simulate/monitoring/servermetric"
)

// Autoscaler describes a controller that decides the number of a pool's servers, overriding their replica count.
type Autoscaler struct {
	// At locates the autoscaler in the files.
	At script.Word
	// Settings holds the equivalent keys of cluster.scaling, unless NotModelled says why there are none.
	Settings    []servercmd.Setting
	NotModelled error
	// Scaling is what the Settings of a ScaledObject or an HPA come to. It is nil for any other autoscaler.
	Scaling *fleet.Scaling
	// IsPlanner reports that the autoscaler is NVIDIA Dynamo's Planner, which all pools share.
	IsPlanner bool
	// OlderVersion is the Planner's version if it predates the simulated version, and otherwise "".
	OlderVersion string
	// NeedsOverrides reports that Settings fail validation unless the user overrides some keys.
	NeedsOverrides bool

	// ScrapeReason says why ScrapeSeconds was assumed, or is "" if the files give that interval.
	ScrapeSeconds float64
	ScrapeReason  string
	// RenamedMetrics are those that were recognized by the ends of their names.
	RenamedMetrics []servermetric.Match
	// UnreadFields lists the fields that Settings do not follow, apart from the Safeguards.
	UnreadFields []string
	Safeguards   kube.Safeguards

	object                   *manifestObject // nil unless it is a single ScaledObject or HPA
	minReplicas, maxReplicas int             // 0 if the files do not say
}

// Varies reports whether the autoscaler has more than one size to choose from.
func (a *Autoscaler) Varies() bool {
	return a != nil && (a.maxReplicas == 0 || a.minReplicas != a.maxReplicas)
}

// IsHPA reports whether the autoscaler, which may be nil, is a HorizontalPodAutoscaler.
func (a *Autoscaler) IsHPA() bool { return a != nil && a.object != nil && a.object.kind == hpaKind }

func (a *Autoscaler) clampReplicas(replicas int) int {
	return min(max(replicas, a.minReplicas), cmp.Or(a.maxReplicas, maxCount))
}

const (
	hpaKind       = "HorizontalPodAutoscaler"
	kedaKind      = "ScaledObject"
	knativePrefix = "autoscaling.knative.dev/"
)

var errOtherAutoscaler = errors.New("only a HorizontalPodAutoscaler or a ScaledObject of KEDA is modelled")

// ErrKServeAutoscaler is the reason for an autoscaler in the fields of an InferenceService.
var ErrKServeAutoscaler = errors.New("KServe generates that autoscaler")

var errKServeResetsReplicas = errors.New("KServe resets its Deployment to the replicas that the LLMInferenceService states")

func (w *workload) findAutoscaler() *Autoscaler {
	target := w.replicaOwner.object
	scalers := lists.Filter(target.allObjects.objects, func(o *manifestObject) bool {
		return o.namesAsTarget(target) || o.scalesKServePool(w.leader().llmPool())
	})
	target.dependencies = append(target.dependencies, scalers...)
	if scalers == nil {
		return w.leader().builtInAutoscaler()
	}

	scaler := scalers[0]
	spec := scaler.get("spec")
	autoscaler := &Autoscaler{
		At:          locationOf(scaler.yamlNode),
		minReplicas: cmp.Or(spec.get("minReplicas").asCount(), 1),
		maxReplicas: spec.get("maxReplicas").asCount(),
	}
	if scaler.kind == kedaKind {
		const defaultMax = 100 // KEDA 2, scaledobject_types.go
		autoscaler.minReplicas = spec.get("minReplicaCount").asCount()
		autoscaler.maxReplicas = cmp.Or(spec.get("maxReplicaCount").asCount(), defaultMax)
	}

	kservePool := w.leader().llmPool()
	scalesKServePool := scaler.scalesKServePool(kservePool)
	countsServers := w.serversPerReplica == 1 && w.podsPerServer() == 1 && (scalesKServePool || !w.hasNestedReplicas())

	switch {
	case !countsServers:
		return &Autoscaler{At: autoscaler.At, NotModelled: errors.New("its replicas are not single servers")}
	case scalesKServePool && w.replicaCounts != nil: // see PreserveDeploymentReplicas in KServe's llmisvc/workload.go
		return &Autoscaler{At: autoscaler.At, NotModelled: errKServeResetsReplicas}
	case len(scalers) > 1, scalesKServePool && kservePool.get("scaling").exists():
		autoscaler.NotModelled = errors.New("the files have several for these servers")
	case scaler.kind != hpaKind && scaler.kind != kedaKind:
		autoscaler.NotModelled = errOtherAutoscaler
	default:
		autoscaler.NotModelled = autoscaler.translate(scaler, w)
	}
	return autoscaler
}

// hasNestedReplicas reports whether the workload's replica count lies deeper than the spec of its object.
func (w *workload) hasNestedReplicas() bool {
	return w.replicaOwner.parent != nil && w.replicaOwner.parent.parent != nil
}

// isAutoscalerOf reports whether the object scales target, or a Deployment that KServe makes of target.
func (o *manifestObject) isAutoscalerOf(target *manifestObject) bool {
	scalesPrefill := target.get("spec", "prefill").exists() && o.scalesKServeDeployment(target, "prefill")
	return o.namesAsTarget(target) || o.scalesKServeDeployment(target, "spec") || scalesPrefill
}

// scaleTargetRef returns the field that names what the object scales. An autoscaler whose owner is in the files has
// none, such as the HorizontalPodAutoscaler that KEDA creates for a ScaledObject.
func (o *manifestObject) scaleTargetRef() yamlNode {
	ref := o.get("spec", "scaleTargetRef")
	if _, owned := o.ownerRef(); owned {
		return yamlNode{}
	}
	return ref
}

// scalesKServePool reports whether the object scales the Deployment of a pool of an LLMInferenceService, which may be nil.
func (o *manifestObject) scalesKServePool(pool *nestedMapping) bool {
	return pool != nil && o.scalesKServeDeployment(pool.object, pool.key)
}

// deploymentSuffixByPool has what KServe appends to a service's name for the Deployment of each pool, by the pool's key
// (llmisvc/workload_single_node.go).
var deploymentSuffixByPool = map[string]string{"spec": "-kserve", "prefill": "-kserve-prefill"}

func (o *manifestObject) scalesKServeDeployment(service *manifestObject, poolKey string) bool {
	if service.kind != llmServiceKind {
		return false
	}

	ref := o.scaleTargetRef()
	return ref.get("name").text() == service.name+deploymentSuffixByPool[poolKey] &&
		cmp.Or(ref.get("kind").text(), "Deployment") == "Deployment" &&
		o.mayShareNamespace(service)
}

// namesAsTarget reports whether the object's scaleTargetRef is target itself.
func (o *manifestObject) namesAsTarget(target *manifestObject) bool {
	ref := o.scaleTargetRef()
	if !ref.exists() || ref.get("name").text() != target.name {
		return false
	}

	// Without a kind, KEDA scales a Deployment. If the files hold none of that name, any kind may be meant.
	kind := ref.get("kind").text()
	if kind == "" && o.allObjects.resolve(objectID{"Deployment", o.namespace, target.name}) != nil {
		kind = "Deployment"
	}
	namesakes := lists.Filter(o.allObjects.objectsByName[target.name], func(namesake *manifestObject) bool {
		return namesake.kind == cmp.Or(kind, target.kind)
	})
	return slices.Contains(inNamespace(o.namespace, namesakes), target)
}

// builtInAutoscaler returns the autoscaler that a custom resource has in its own fields, or nil.
func (m *nestedMapping) builtInAutoscaler() *Autoscaler {
	if pool := m.llmPool(); pool != nil {
		return llmAutoscaler(pool.get("scaling"))
	}

	annotation := func(name string) yamlNode { return m.getNearest("metadata", "annotations", knativePrefix+name) }
	minReplicas := cmp.Or(m.getNearest("minReplicas"), annotation("min-scale"), annotation("minScale"))
	maxReplicas := cmp.Or(m.getNearest("maxReplicas"), annotation("max-scale"), annotation("maxScale"))
	if !minReplicas.exists() && !maxReplicas.exists() && !m.enablesAutoscaler() {
		return nil
	}

	if replicas := m.getNearest("replicas"); replicas.exists() {
		if replicas.text() == maxReplicas.text() {
			return nil
		}

		// Beside a replica count, these bounds may count something other than servers.
		minReplicas = yamlNode{}
		maxReplicas = yamlNode{}
	}

	reason := errOtherAutoscaler
	if m.object.isKServe() {
		reason = ErrKServeAutoscaler
	}
	return &Autoscaler{
		At:          locationOf(m.yamlNode),
		NotModelled: reason,
		minReplicas: minReplicas.asCount(),
		maxReplicas: maxReplicas.asCount(),
	}
}

// llmAutoscaler returns the autoscaler in the field "scaling" of a pool of an LLMInferenceService, or nil.
func llmAutoscaler(scaling yamlNode) *Autoscaler {
	if !scaling.exists() {
		return nil
	}
	return &Autoscaler{
		At:          locationOf(scaling),
		NotModelled: ErrKServeAutoscaler,
		minReplicas: scaling.get("minReplicas").asCount(),
		maxReplicas: scaling.get("maxReplicas").asCount(),
	}
}

// enablesAutoscaler reports whether a custom resource has an autoscaler, even if it gives no bounds.
func (m *nestedMapping) enablesAutoscaler() bool {
	for mapping := range m.selfAndAncestors {
		for key := range mapping.get("metadata", "annotations").entries() {
			if strings.HasPrefix(key, knativePrefix) {
				return true
			}
		}
	}

	if m.object.isKServe() {
		return cmp.Or(m.getNearest("autoScaling"), m.getNearest("scaling"),
			m.getNearest("scaleMetric"), m.getNearest("scaleTarget")).exists()
	}
	isKnative := strings.HasPrefix(m.object.get("apiVersion").text(), "serving.knative.dev/")
	return isKnative || m.getNearest("autoscaling", "enabled").text() == "true"
}

// asCount returns an integer value, clamped to between 0 and [maxCount]. Any other value gives 0.
func (n yamlNode) asCount() int {
	v, _ := strconv.Atoi(n.text())
	return min(max(v, 0), maxCount)
}

// pausedBy returns the annotation that pauses a ScaledObject, or "". A pause annotation takes effect unless its value
// is false, and paused-replicas does with any value, even 0 (NeedToBePausedByAnnotation).
func (o *manifestObject) pausedBy() string {
	const paused = "autoscaling.keda.sh/paused"
	for key, value := range o.get("metadata", "annotations").entries() {
		isOff := value.isFalse() && key != paused+"-replicas"
		if strings.HasPrefix(key, paused) && !isOff {
			return key
		}
	}
	return ""
}

var capitalLetter = lazyregexp.New(`[A-Z]`)

func snakeCase(name string) string {
	return strings.ToLower(capitalLetter.ReplaceAllString(name, "_$0"))
}

// snakeCased converts the node to a value for json.Marshal, with keys in snake case as in Reprise's configuration.
func (n yamlNode) snakeCased() any {
	if n.isMapping() {
		fields := map[string]any{}
		for key, value := range n.entries() {
			if value.exists() {
				fields[snakeCase(key)] = value.snakeCased()
			}
		}
		return fields
	}

	if n.isScalar() {
		if number := n.quantity(); number > 0 || n.text() == "0" {
			return number
		}
		return n.text()
	}

	var list []any
	for _, item := range n.items() {
		list = append(list, item.snakeCased())
	}
	return list
}
