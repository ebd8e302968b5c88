package fleet

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

func init() {
	Register(Builder{
		Name: hpaName,
		Doc:  "Kubernetes' Horizontal Pod Autoscaler under KEDA, on waiting or running requests, KV usage or saturation",
		Keys: []string{"hpa", "min", "max", "startup_ms"},
		New:  newHPA,
	})
}

// hpaPolicy follows the controller of Kubernetes 1.37 (pkg/controller/podautoscaler) on external metrics, which KEDA
// supplies. KEDA itself scales to and from zero. The two run at separate intervals: sync is one iteration of the
// controller, and poll is one iteration of KEDA (docs/design/scaling.md, section 5).
type hpaPolicy struct {
	HPA
	minReplicas, maxReplicas int
	up, down                 directionRules
	fullQueue, fullKV        float64 // the waiting requests and the KV usage at which an instance is saturated

	nextSyncMs, nextPollMs float64  // when the controller and KEDA run next
	lastActiveMs           float64  // when KEDA last saw a trigger active
	recommendations        []sizeAt // what the triggers asked for, within the stabilization windows
	changes                []sizeAt // by how much the controller resized the pool
}

// sizeAt is a pool size, or a change in size, with its time.
type sizeAt struct {
	atMs float64
	n    int
}

// directionRules is a [ScalingRules] with its defaults filled in.
type directionRules struct {
	sign                int // 1 for scaling up, −1 for scaling down
	windowMs, tolerance float64
	limits              []RateLimit
	selectPolicy        string
}

// newHPA builds the policy for one pool. KEDA's polling is simulated only with min 0, where the pool can be empty.
func newHPA(s Setup) (Policy, error) {
	if s.Min == 0 && !slices.ContainsFunc(s.HPA.triggers(), func(t Trigger) bool { return t.Metric == "waiting" }) {
		neverWakes := usererr.New("%s is 0, but only a trigger on waiting requests can wake a pool without instances",
			usererr.This).
			Remedy("Raise it to 1, or add the metric waiting to %s.", usererr.Sibling("hpa.triggers"))
		return nil, invalid.Setting("min", "0", neverWakes)
	}

	h := &hpaPolicy{
		HPA:             s.HPA,
		minReplicas:     max(s.Min, 1),
		maxReplicas:     s.MostUnder(hpaName, s.Pool.Initial),
		nextSyncMs:      float64(1000 * s.HPA.SyncPeriodSeconds),
		nextPollMs:      math.Inf(1),
		recommendations: []sizeAt{{0, s.Pool.Initial}},
	}
	h.fullQueue = cmp.Or(s.SaturatedQueue, defaultSaturatedQueue)
	h.fullKV = cmp.Or(s.SaturatedKVUsage, defaultSaturatedKVUsage)
	if s.Min == 0 {
		h.nextPollMs = float64(1000 * h.PollingInterval)
	}

	withDefaults := func(sign int, r ScalingRules, windowSeconds float64, limits []RateLimit) directionRules {
		return directionRules{
			sign:         sign,
			windowMs:     1000 * optional.Or(r.StabilizationWindowSeconds, windowSeconds),
			tolerance:    optional.Or(r.Tolerance, h.Tolerance),
			limits:       optional.Or(r.Policies, limits),
			selectPolicy: optional.Or(r.SelectPolicy, "Max"),
		}
	}
	b := optional.Or(h.Behavior, Behavior{})
	h.up = withDefaults(1, b.ScaleUp, 0, defaultUpLimits)
	h.down = withDefaults(-1, b.ScaleDown, h.DownscaleStabilizationSeconds, defaultDownLimits)
	return h, nil
}

// FirstMs implements [Policy].
func (h *hpaPolicy) FirstMs() float64 { return min(h.nextSyncMs, h.nextPollMs) }

// Tick implements [Policy].
func (h *hpaPolicy) Tick(s *Snapshot, targets []int) float64 {
	p := &s.Pools[0]
	if s.AtMs >= h.nextSyncMs {
		targets[0] = h.sync(s.AtMs, p, targets[0])
		h.nextSyncMs = s.AtMs + float64(1000*h.SyncPeriodSeconds)
	}
	if s.AtMs >= h.nextPollMs {
		targets[0] = h.poll(s.AtMs, p, targets[0])
		h.nextPollMs = s.AtMs + float64(1000*h.PollingInterval)
	}
	return h.FirstMs()
}

// poll follows KEDA's RequestScale for a pool with min 0. An active trigger wakes an empty pool, and a cooldown period
// without one empties the pool.
func (h *hpaPolicy) poll(nowMs float64, p *Pool, size int) int {
	switch {
	case slices.ContainsFunc(h.triggers(), func(t Trigger) bool {
		return h.metricValue(&t, p) > t.ActivationThreshold
	}):
		h.lastActiveMs = nowMs
		return max(size, 1)
	case nowMs-h.lastActiveMs >= 1000*h.CooldownPeriod:
		return 0
	}
	return size
}

// sync follows the controller's reconcileAutoscaler, and returns the new size. The trigger that asks for the most
// instances wins.
func (h *hpaPolicy) sync(nowMs float64, p *Pool, size int) int {
	// With min 0, KEDA polls, and the controller leaves it to KEDA to wake an empty pool.
	if size == 0 && !math.IsInf(h.nextPollMs, 1) {
		return 0
	}

	next := min(max(size, h.minReplicas), h.maxReplicas)
	if next == size { // otherwise the size was out of bounds, and is corrected without a look at the metrics
		desired := 0
		for _, t := range h.triggers() {
			desired = max(desired, h.desiredReplicas(&t, p, size))
		}
		next = min(max(h.normalize(nowMs, desired, size), h.minReplicas), h.maxReplicas)
	}

	// The rate limits need the changes of the longest possible period.
	h.changes = entriesAfter(h.changes, nowMs-1000*maxPeriodSeconds)
	if next != size {
		h.changes = append(h.changes, sizeAt{nowMs, next - size})
	}
	return next
}

// metricValue returns the result of the trigger's query: the sum over the ready instances, or their mean if metric_type
// is Value. Saturation is a single value for the whole pool, whatever the metric_type.
func (h *hpaPolicy) metricValue(t *Trigger, p *Pool) float64 {
	l, ready := p.Load(), float64(max(p.Count(Ready), 1))
	sum := float64(l.KVUsage * ready)
	switch t.Metric {
	case "saturation":
		return h.saturation(p)
	case "waiting":
		sum = float64(l.Waiting)
	case "running":
		sum = float64(l.Running)
	}

	if t.usesReadyMean() {
		return sum / ready
	}
	return sum
}

// saturation follows Detector.Saturation of llm-d-router 1.0: the mean over the ready instances of how full the queue
// or the KV cache is, whichever is fuller.
func (h *hpaPolicy) saturation(p *Pool) float64 {
	ready := p.Count(Ready)
	if ready == 0 {
		return 1
	}

	sum := 0.0
	for _, in := range p.Instances {
		if in.State == Ready {
			sum += max(float64(in.Waiting)/h.fullQueue, in.KVUsage/h.fullKV)
		}
	}
	return sum / float64(ready)
}

// usesReadyMean reports whether the threshold applies to the mean of the ready instances. Otherwise the metric's sum is
// divided among all instances, including those that are starting.
func (t *Trigger) usesReadyMean() bool { return optional.Or(t.MetricType, "") == "Value" }

// desiredReplicas returns the size that a trigger asks for. It follows Kubernetes' GetExternalPerPodMetricReplicas, or
// GetExternalMetricReplicas if metric_type is Value. Both count in whole thousandths, and keep the size while the ratio
// of the metric to its threshold differs from 1 by no more than the tolerance.
func (h *hpaPolicy) desiredReplicas(t *Trigger, p *Pool, size int) int {
	value, threshold := math.Floor(1000*h.metricValue(t, p)), math.Floor(1000*t.Threshold)
	ratio, need := value/(threshold*float64(size)), value/threshold
	if t.usesReadyMean() {
		ratio, need = need, need*float64(p.Count(Ready))
	}

	if 1-h.down.tolerance <= ratio && ratio <= 1+h.up.tolerance {
		return size
	}
	return int(math.Ceil(min(need, MaxTarget)))
}

// normalize records a recommendation, and returns the size that the stabilization windows and the rate limits allow. If
// hpa.behavior is set, the pool grows only to the lowest recommendation of the scale-up window, and shrinks only to the
// highest of the scale-down window.
func (h *hpaPolicy) normalize(nowMs float64, desired, size int) int {
	lowest, highest := desired, desired
	for _, r := range entriesAfter(h.recommendations, nowMs-h.up.windowMs) {
		lowest = min(lowest, r.n)
	}
	for _, r := range entriesAfter(h.recommendations, nowMs-h.down.windowMs) {
		highest = max(highest, r.n)
	}
	h.recommendations = append(entriesAfter(h.recommendations, nowMs-max(h.up.windowMs, h.down.windowMs)),
		sizeAt{nowMs, desired})

	switch {
	case h.Behavior == nil: // normalizeDesiredReplicas: the highest recent recommendation, but at most a doubling, or 4
		return min(highest, max(2*size, 4))
	case lowest > size:
		return min(lowest, size+h.maxStep(&h.up, nowMs, size))
	case highest < size:
		return max(highest, size-h.maxStep(&h.down, nowMs, size))
	}
	return size
}

// maxStep returns by how many instances the rate limits let the pool move in a direction. Each limit
// counts from the size at the start of its period.
func (h *hpaPolicy) maxStep(d *directionRules, nowMs float64, size int) int {
	var steps []int
	for _, limit := range d.limits {
		// Undo the changes within the period to get the size at its start.
		startSize := size
		for _, c := range entriesAfter(h.changes, nowMs-float64(1000*limit.PeriodSeconds)) {
			startSize -= c.n
		}

		bound := startSize + d.sign*limit.Value
		if scaled := float64(startSize) * (1 + float64(d.sign*limit.Value)/100); limit.Type == "Percent" && d.sign > 0 {
			bound = int(math.Ceil(scaled))
		} else if limit.Type == "Percent" {
			bound = int(scaled)
		}
		steps = append(steps, max(d.sign*(bound-size), 0))
	}

	switch d.selectPolicy {
	case "Disabled":
		return 0
	case "Min":
		return slices.Min(steps)
	}
	return slices.Max(steps)
}

// entriesAfter returns the tail of list that is later than ms. The list must be sorted by time.
func entriesAfter(list []sizeAt, ms float64) []sizeAt {
	for len(list) > 0 && list[0].atMs <= ms {
		list = list[1:]
	}
	return list
}
