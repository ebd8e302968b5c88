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

// Autoscaler is what decides the number of a pool's servers in place of their replicas.
type Autoscaler struct {
	At script.Word
	// Settings holds the keys of cluster.scaling that stand for it, unless NotModelled says why there are none.
	Settings    []servercmd.Setting
	NotModelled error
	// IsPlanner reports that it is NVIDIA Dynamo's Planner, which all pools share.
	IsPlanner bool
	// OlderVersion is that of a Planner from before the simulated one, or "".
	OlderVersion string
	// NeedsOverrides reports that the Settings are not valid as they stand.
	NeedsOverrides bool

	least, most int // 0 if the files do not say
}

// Varies reports whether the autoscaler has more than one size to choose from.
func (a *Autoscaler) Varies() bool { return a != nil && (a.most == 0 || a.least != a.most) }

// start returns the size at which the autoscaler keeps a pool that has so many replicas.
func (a *Autoscaler) start(replicas int) int {
	return min(max(replicas, a.least), cmp.Or(a.most, maxCount))
}

const (
	hpaKind  = "HorizontalPodAutoscaler"
	kedaKind = "ScaledObject"
	knative  = "autoscaling.knative.dev/"
)

var errOtherAutoscaler = errors.New("only a HorizontalPodAutoscaler or a ScaledObject of KEDA is modelled")

// autoscaler returns that of a workload, or nil.
func (w *workload) autoscaler() *Autoscaler {
	target := w.owner.object
	scalers := lists.Filter(target.all.list, func(o *object) bool { return o.scales(target) })
	target.refers = append(target.refers, scalers...)
	if scalers == nil {
		return w.leader().builtInAutoscaler()
	}
	o := scalers[0]
	spec := o.get("spec")
	a := &Autoscaler{At: at(o.node), least: cmp.Or(spec.get("minReplicas").count(), 1), most: spec.get("maxReplicas").count()}
	if o.kind == kedaKind {
		const defaultMost = 100 // KEDA 2, scaledobject_types.go
		a.least = spec.get("minReplicaCount").count()
		a.most = cmp.Or(spec.get("maxReplicaCount").count(), defaultMost)
	}
	switch countsServers := w.copies == 1 && w.podsPerServer() == 1 && !w.isRole(); {
	case !countsServers:
		return &Autoscaler{At: a.At, NotModelled: errors.New("its replicas are not single servers")}
	case len(scalers) > 1:
		a.NotModelled = errors.New("the files have several for these servers")
	case o.kind != hpaKind && o.kind != kedaKind:
		a.NotModelled = errOtherAutoscaler
	case w.role != "" && spec.matches(pickerGauge):
		a.NotModelled = errors.New("the endpoint picker's gauges cover the prefill and the decode pool together")
	default:
		a.Settings, a.NotModelled = a.translate(o)
	}
	return a
}

// isRole reports whether the workload's replicas are others than those in the spec of its object.
func (w *workload) isRole() bool { return w.owner.parent != nil && w.owner.parent.parent != nil }

// scales reports whether the object is an autoscaler of another. One that KEDA has made stands for its owner.
func (o *object) scales(target *object) bool {
	ref := o.get("spec", "scaleTargetRef")
	kind := ref.get("kind").text()
	_, owned := o.owner()
	return ref.exists() && ref.get("name").text() == target.name && (kind == "" || kind == target.kind) && o.reaches(target) && !owned
}

// builtInAutoscaler returns the autoscaler that a custom resource has in its own fields, or nil.
func (p *place) builtInAutoscaler() *Autoscaler {
	annotation := func(name string) node { return p.nearest("metadata", "annotations", knative+name) }
	least := cmp.Or(p.nearest("minReplicas"), annotation("min-scale"), annotation("minScale"))
	most := cmp.Or(p.nearest("maxReplicas"), annotation("max-scale"), annotation("maxScale"))
	if !least.exists() && !most.exists() && p.nearest("autoscaling", "enabled").text() != "true" {
		return nil
	}
	if replicas := p.nearest("replicas"); replicas.exists() {
		if replicas.text() == most.text() {
			return nil
		}
		least = node{} // these bounds may count something else than servers
		most = node{}
	}
	return &Autoscaler{At: at(p.node), NotModelled: errOtherAutoscaler, least: least.count(), most: most.count()}
}

// count returns the value of a whole number, or 0.
func (n node) count() int {
	v, _ := strconv.Atoi(n.text())
	return min(max(v, 0), maxCount)
}

// translate returns the settings for a HorizontalPodAutoscaler of autoscaling/v2, or for a ScaledObject.
func (a *Autoscaler) translate(o *object) (settings []servercmd.Setting, err error) {
	spec := o.get("spec")
	items := spec.get("metrics").items()
	read := hpaTrigger
	behavior := spec.get("behavior")
	if o.kind == kedaKind {
		items = spec.get("triggers").items()
		read = kedaTrigger
		behavior = spec.get("advanced", "horizontalPodAutoscalerConfig", "behavior")
	}
	var triggers []fleet.Trigger
	wakes := false
	for i, item := range items {
		t := read(item)
		if t.Metric == "" || t.Threshold == 0 {
			return nil, fmt.Errorf("its trigger %d is no plain sum of an engine's own gauge, such as vllm:num_requests_waiting, vllm:num_requests_running or vllm:kv_cache_usage_perc, nor its mean with metricType Value, nor llm-d's queue size, running requests or pool saturation", i+1)
		}
		if o.kind == kedaKind && queryOf(item).hasSeveralSeries() {
			return nil, fmt.Errorf("the query of its trigger %d gives several series, on which KEDA does not scale; it needs one sum over all pods", i+1)
		}
		triggers = append(triggers, t)
		wakes = wakes || t.Metric == "waiting" && pickerGauge.MatchString(queryOf(item).gauge)
	}
	switch {
	case triggers == nil:
		return nil, errors.New("it follows the use of CPUs")
	case a.least == 0 && !wakes: // only a pod reports an engine's gauges, and KEDA reads an empty result as 0
		return nil, errors.New("it may remove the last server, and then has no metric to start one")
	case spec.get("advanced", "scalingModifiers").exists(), spec.get("idleReplicaCount").exists():
		return nil, errors.New("scalingModifiers and idleReplicaCount are not modelled")
	case o.pausedBy() != "":
		return nil, fmt.Errorf("its annotation %s pauses it", label(o.pausedBy()))
	}
	set := func(key string, value any) {
		text, _ := json.Marshal(value) // all numbers are finite
		settings = append(settings, servercmd.Setting{Flag: o.kind, Key: "cluster.scaling." + key, Value: string(text)})
	}
	set("policy", "hpa")
	set("min", a.least)
	set("max", a.most)
	set("hpa.triggers", triggers)
	if behavior.isMapping() {
		set("hpa.behavior", behavior.snakeCased())
	}
	return settings, nil
}

// pausedBy returns the annotation that pauses a ScaledObject, or "". Only a false value does not, except for a
// number of replicas (NeedToBePausedByAnnotation).
func (o *object) pausedBy() string {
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
	podLabel = regexp.MustCompile(`(?i)(^|[,_])(pod|instance|node|host|engine|rank|worker|replica)(_?(name|ip|id))?($|,)`)
	// pickerGauge matches the metrics of llm-d's endpoint picker, which stand for all its servers together.
	pickerGauge = regexp.MustCompile(`flow_control_(queue_size|pool_saturation)|llm_d_epp_request_running`)
	// gauges match the metrics of vLLM, SGLang and that picker, also under the names that adapters give them.
	gauges = []struct {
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
	for _, g := range gauges {
		if g.name.MatchString(gauge) {
			return g.metric
		}
	}
	return ""
}

// hpaTrigger reads an item of spec.metrics that has a target for each pod.
func hpaTrigger(item node) fleet.Trigger {
	source := cmp.Or(item.get("pods"), item.get("external"))
	return fleet.Trigger{Metric: metricOf(source.get("metric", "name").text()), Threshold: source.get("target", "averageValue").quantity()}
}

// query holds the parts of a [plainQuery]. They are empty for any other.
type query struct{ aggregation, groups, gauge, fallback string }

func queryOf(trigger node) query {
	m := plainQuery.FindStringSubmatch(strings.Join(strings.Fields(trigger.get("metadata", "query").text()), ""))
	if m == nil {
		return query{}
	}
	return query{aggregation: m[1], groups: m[2] + m[4], gauge: m[3], fallback: m[5]}
}

// hasSeveralSeries reports whether the result is more than one number, which is an error for KEDA
// (pkg/scalers/prometheus_scaler.go). Without "on()", PromQL's "or" adds vector(0) to a series that has labels.
func (q query) hasSeveralSeries() bool {
	keepsFallback := q.groups != "" && q.fallback == "orvector(0)"
	return q.aggregation == "" || podLabel.MatchString(q.groups) || keepsFallback
}

// isSimulated reports whether the query gives what [fleet.Trigger] computes under a metric type. KEDA divides
// a sum among the pods, and takes a mean as it is only with the type Value.
func (q query) isSimulated(metricType string) bool {
	switch {
	case metricOf(q.gauge) == "saturation": // a sum would add up its stages
		return q.aggregation == "max"
	case metricType == "Value":
		return q.aggregation == "avg" && !pickerGauge.MatchString(q.gauge)
	}
	return q.aggregation == "sum" || q.aggregation == ""
}

// kedaTrigger reads a trigger of Prometheus.
func kedaTrigger(item node) (t fleet.Trigger) {
	data, kind := item.get("metadata"), cmp.Or(item.get("metricType").text(), "AverageValue")
	q := queryOf(item)
	if item.get("type").text() != "prometheus" || !q.isSimulated(kind) {
		return t
	}
	return fleet.Trigger{Metric: metricOf(q.gauge), Threshold: data.get("threshold").quantity(), MetricType: &kind,
		ActivationThreshold: data.get("activationThreshold").quantity()}
}

var capital = regexp.MustCompile(`[A-Z]`)

func snakeCase(name string) string { return strings.ToLower(capital.ReplaceAllString(name, "_$0")) }

// snakeCased returns a value for JSON, with the keys spelled as those of a configuration.
func (n node) snakeCased() any {
	if n.isMapping() {
		all := map[string]any{}
		for key, value := range n.entries() {
			if value.exists() {
				all[snakeCase(key)] = value.snakeCased()
			}
		}
		return all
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
