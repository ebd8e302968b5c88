package manifest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// Autoscaler describes a controller that decides the number of a pool's servers, overriding their replica count.
type Autoscaler struct {
	// At locates the autoscaler in the files.
	At script.Word
	// Settings holds the equivalent keys of cluster.scaling, unless NotModelled says why there are none.
	Settings    []servercmd.Setting
	NotModelled error
	// IsPlanner reports that the autoscaler is NVIDIA Dynamo's Planner, which all pools share.
	IsPlanner bool
	// OlderVersion is the Planner's version if it predates the simulated version, and otherwise "".
	OlderVersion string
	// NeedsOverrides reports that Settings fail validation unless the user overrides some keys.
	NeedsOverrides bool

	minReplicas, maxReplicas int // 0 if the files do not say
}

// Varies reports whether the autoscaler has more than one size to choose from.
func (a *Autoscaler) Varies() bool {
	return a != nil && (a.maxReplicas == 0 || a.minReplicas != a.maxReplicas)
}

func (a *Autoscaler) clampReplicas(replicas int) int {
	return min(max(replicas, a.minReplicas), cmp.Or(a.maxReplicas, maxCount))
}

const (
	hpaKind       = "HorizontalPodAutoscaler"
	kedaKind      = "ScaledObject"
	knativePrefix = "autoscaling.knative.dev/"
)

var errOtherAutoscaler = errors.New("only a HorizontalPodAutoscaler or a ScaledObject of KEDA is modelled")

func (w *workload) findAutoscaler() *Autoscaler {
	target := w.replicaOwner.object
	scalers := lists.Filter(target.allObjects.objects, func(o *manifestObject) bool { return o.isAutoscalerOf(target) })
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

	switch countsServers := w.serversPerReplica == 1 && w.podsPerServer() == 1 && !w.hasNestedReplicas(); {
	case !countsServers:
		return &Autoscaler{At: autoscaler.At, NotModelled: errors.New("its replicas are not single servers")}
	case len(scalers) > 1:
		autoscaler.NotModelled = errors.New("the files have several for these servers")
	case scaler.kind != hpaKind && scaler.kind != kedaKind:
		autoscaler.NotModelled = errOtherAutoscaler
	case w.role != "" && spec.containsMatch(pickerGauge):
		autoscaler.NotModelled = errors.New("the endpoint picker's gauges cover the prefill and the decode pool together")
	default:
		autoscaler.Settings, autoscaler.NotModelled = autoscaler.translate(scaler)
	}
	return autoscaler
}

// hasNestedReplicas reports whether the workload's replica count lies deeper than the spec of its object.
func (w *workload) hasNestedReplicas() bool {
	return w.replicaOwner.parent != nil && w.replicaOwner.parent.parent != nil
}

// isAutoscalerOf reports whether the object scales target. An autoscaler whose owner is in the files does not count,
// such as the HorizontalPodAutoscaler that KEDA creates for a ScaledObject.
func (o *manifestObject) isAutoscalerOf(target *manifestObject) bool {
	ref := o.get("spec", "scaleTargetRef")
	kind := ref.get("kind").text()
	_, owned := o.ownerRef()
	return ref.exists() &&
		ref.get("name").text() == target.name &&
		(kind == "" || kind == target.kind) &&
		o.mayShareNamespace(target) &&
		!owned
}

// builtInAutoscaler returns the autoscaler that a custom resource has in its own fields, or nil.
func (m *nestedMapping) builtInAutoscaler() *Autoscaler {
	annotation := func(name string) yamlNode { return m.getNearest("metadata", "annotations", knativePrefix+name) }
	minReplicas := cmp.Or(m.getNearest("minReplicas"), annotation("min-scale"), annotation("minScale"))
	maxReplicas := cmp.Or(m.getNearest("maxReplicas"), annotation("max-scale"), annotation("maxScale"))
	if !minReplicas.exists() && !maxReplicas.exists() && m.getNearest("autoscaling", "enabled").text() != "true" {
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
	return &Autoscaler{
		At:          locationOf(m.yamlNode),
		NotModelled: errOtherAutoscaler,
		minReplicas: minReplicas.asCount(),
		maxReplicas: maxReplicas.asCount(),
	}
}

// asCount returns an integer value, clamped to between 0 and [maxCount]. Any other value gives 0.
func (n yamlNode) asCount() int {
	v, _ := strconv.Atoi(n.text())
	return min(max(v, 0), maxCount)
}

// translate returns the settings for a HorizontalPodAutoscaler of autoscaling/v2, or for a ScaledObject.
func (a *Autoscaler) translate(scaler *manifestObject) (settings []servercmd.Setting, err error) {
	spec := scaler.get("spec")
	items := spec.get("metrics").items()
	parseTrigger := hpaTrigger
	behavior := spec.get("behavior")
	if scaler.kind == kedaKind {
		items = spec.get("triggers").items()
		parseTrigger = kedaTrigger
		behavior = spec.get("advanced", "horizontalPodAutoscalerConfig", "behavior")
	}

	var triggers []fleet.Trigger
	scalesFromZero := false
	for i, item := range items {
		t := parseTrigger(item)
		if t.Metric == "" || t.Threshold == 0 {
			return nil, fmt.Errorf("its trigger %d is no plain sum of an engine's own gauge, such as vllm:num_requests_waiting, vllm:num_requests_running or vllm:kv_cache_usage_perc, nor its mean with metricType Value, nor llm-d's queue size, running requests or pool saturation",
				i+1)
		}
		if scaler.kind == kedaKind && queryOf(item).hasSeveralSeries() {
			return nil, fmt.Errorf("the query of its trigger %d gives several series, on which KEDA does not scale; it needs one sum over all pods",
				i+1)
		}

		triggers = append(triggers, t)

		// The endpoint picker reports its queue even while no server runs.
		scalesFromZero = scalesFromZero || (t.Metric == "waiting" && pickerGauge.MatchString(queryOf(item).gauge))
	}

	switch {
	case triggers == nil:
		return nil, errors.New("it follows the use of CPUs")

	// Only a running pod reports an engine's gauges, and KEDA reads an empty result as 0.
	case a.minReplicas == 0 && !scalesFromZero:
		return nil, errors.New("it may remove the last server, and then has no metric to start one")
	case spec.get("advanced", "scalingModifiers").exists(), spec.get("idleReplicaCount").exists():
		return nil, errors.New("scalingModifiers and idleReplicaCount are not modelled")
	case scaler.pausedBy() != "":
		return nil, fmt.Errorf("its annotation %s pauses it", displayName(scaler.pausedBy()))
	}

	set := func(key string, value any) {
		text, _ := json.Marshal(value) // all numbers are finite
		settings = append(settings, servercmd.Setting{
			Flag:  scaler.kind,
			Key:   "cluster.scaling." + key,
			Value: string(text),
		})
	}
	set("policy", "hpa")
	set("min", a.minReplicas)
	set("max", a.maxReplicas)
	set("hpa.triggers", triggers)
	if behavior.isMapping() {
		set("hpa.behavior", behavior.snakeCased())
	}
	return settings, nil
}

// pausedBy returns the annotation that pauses a ScaledObject, or "". A pause annotation takes effect unless its value
// is false, and paused-replicas does with any value, even 0 (NeedToBePausedByAnnotation).
func (o *manifestObject) pausedBy() string {
	const paused = "autoscaling.keda.sh/paused"
	for key, value := range o.get("metadata", "annotations").entries() {
		on, err := strconv.ParseBool(value.text())
		isOff := err == nil && !on && key != paused+"-replicas"
		if strings.HasPrefix(key, paused) && !isOff {
			return key
		}
	}
	return ""
}

var (
	// plainQuery matches PromQL without spaces for one gauge, its sum, its mean or its maximum.
	plainQuery = regexp.MustCompile(`^(?:(sum|avg|max)(?:by\(([\w,]*)\))?\()?([\w:]+)(?:\{(?:"[^"]*"|[^{}"])*\})?\)?(?:by\(([\w,]*)\))?(or(?:on\(\))?vector\(0\))?$`)
	// podLabel matches the labels whose values differ among the pods or the ranks of one workload.
	podLabel = regexp.MustCompile(
		`(?i)(^|[,_])(pod|instance|node|host|engine|rank|worker|replica)(_?(name|ip|id))?($|,)`)
	// pickerGauge matches the metrics of llm-d's endpoint picker, which cover all its servers together.
	pickerGauge = regexp.MustCompile(`flow_control_(queue_size|pool_saturation)|llm_d_epp_request_running`)
	// gaugePatterns match the metrics of vLLM, SGLang and the endpoint picker, also under the names that metrics
	// adapters give them.
	gaugePatterns = []struct {
		name   *regexp.Regexp
		metric string
	}{
		{regexp.MustCompile(`(num_requests_waiting|num_queue_reqs)(\|gauge)?$`), "waiting"},
		{regexp.MustCompile(`(num_requests_running|num_running_reqs)(\|gauge)?$`), "running"},
		{regexp.MustCompile(`((gpu|kv)_cache_usage_perc|sglang[:_]token_usage)(\|gauge)?$`), "kv_usage"},
		// The picker's queue is not simulated, so its requests wait in the engines.
		{regexp.MustCompile(`flow_control_queue_size(\|gauge)?$`), "waiting"},
		{regexp.MustCompile(`llm_d_epp_request_running(\|gauge)?$`), "running"},
		{regexp.MustCompile(`flow_control_pool_saturation(\|gauge)?$`), "saturation"},
	}
)

// metricOf returns the value of [fleet.Trigger].Metric for the name of a gauge, or "".
func metricOf(gauge string) string {
	for _, g := range gaugePatterns {
		if g.name.MatchString(gauge) {
			return g.metric
		}
	}
	return ""
}

// hpaTrigger reads an item of spec.metrics that has a target for each pod.
func hpaTrigger(item yamlNode) fleet.Trigger {
	source := cmp.Or(item.get("pods"), item.get("external"))
	return fleet.Trigger{
		Metric:    metricOf(source.get("metric", "name").text()),
		Threshold: source.get("target", "averageValue").quantity(),
	}
}

// promQuery holds the parts of a query that matches [plainQuery]. It is zero for any other query.
type promQuery struct{ aggregation, groupBy, gauge, fallback string }

func queryOf(trigger yamlNode) promQuery {
	m := plainQuery.FindStringSubmatch(strings.Join(strings.Fields(trigger.get("metadata", "query").text()), ""))
	if m == nil {
		return promQuery{}
	}
	return promQuery{
		aggregation: m[1],
		groupBy:     m[2] + m[4],
		gauge:       m[3],
		fallback:    m[5],
	}
}

// hasSeveralSeries reports whether the result is more than one number, which is an error for KEDA
// (pkg/scalers/prometheus_scaler.go). Without "on()", PromQL's "or" adds vector(0) to a series that has labels.
func (q promQuery) hasSeveralSeries() bool {
	keepsFallback := q.groupBy != "" && q.fallback == "orvector(0)"
	return q.aggregation == "" || podLabel.MatchString(q.groupBy) || keepsFallback
}

// isSimulated reports whether the query gives what [fleet.Trigger] computes under a metric type. KEDA divides the
// result by the number of pods unless the type is Value, so a mean is right only with that type.
func (q promQuery) isSimulated(metricType string) bool {
	switch {
	case metricOf(q.gauge) == "saturation": // a sum would add up its stages
		return q.aggregation == "max"
	case metricType == "Value":
		return q.aggregation == "avg" && !pickerGauge.MatchString(q.gauge)
	}
	return q.aggregation == "sum" || q.aggregation == ""
}

// kedaTrigger reads a Prometheus trigger of a ScaledObject.
// It returns the zero value for a trigger that is not simulated.
func kedaTrigger(item yamlNode) (t fleet.Trigger) {
	metadata, metricType := item.get("metadata"), cmp.Or(item.get("metricType").text(), "AverageValue")
	q := queryOf(item)
	if item.get("type").text() != "prometheus" || !q.isSimulated(metricType) {
		return t
	}
	return fleet.Trigger{
		Metric:              metricOf(q.gauge),
		Threshold:           metadata.get("threshold").quantity(),
		MetricType:          &metricType,
		ActivationThreshold: metadata.get("activationThreshold").quantity(),
	}
}

var capitalLetter = regexp.MustCompile(`[A-Z]`)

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
