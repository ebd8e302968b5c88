package manifest

import (
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// fieldCheck reports whether a run accounts for the value of a field.
type fieldCheck func(value yamlNode) bool

// isTranslated is for a field that is simulated, or that leaves the fleet fixed with a reason.
func isTranslated(yamlNode) bool { return true }

// hasNoEffect is for a field that cannot change the number of servers while Prometheus answers.
func hasNoEffect(yamlNode) bool { return true }

// isWatched is for a field that gets a caution if it would have acted.
func isWatched(yamlNode) bool { return true }

func isCountFrom(minCount int) fieldCheck {
	const maxSeconds = 1e8 // the longest time in cluster.scaling
	return func(value yamlNode) bool {
		count, err := strconv.Atoi(value.text())
		return err == nil && count >= minCount && count <= maxSeconds
	}
}

func isQuantity(value yamlNode) bool {
	_, ok := parseQuantity(value.text(), false)
	return ok
}

// scalerFields has every field in the spec of a ScaledObject (KEDA's scaledobject_types.go and prometheus_scaler.go) and
// of an HPA (autoscaling/v2), by kind and path. Any other field is reported, as is one that fails its check.
var scalerFields = map[string]map[string]fieldCheck{
	kedaKind: {
		"scaleTargetRef":        isTranslated,
		"minReplicaCount":       isCountFrom(0),
		"maxReplicaCount":       isCountFrom(1),
		"idleReplicaCount":      isTranslated,
		"pollingInterval":       isCountFrom(1),
		"cooldownPeriod":        isCountFrom(0),
		"initialCooldownPeriod": isTranslated, // by unreadScalerFields
		"fallback":              isWatched,

		"advanced.horizontalPodAutoscalerConfig.behavior": isTranslated,
		"advanced.horizontalPodAutoscalerConfig.name":     hasNoEffect,
		"advanced.restoreToOriginalReplicaCount":          hasNoEffect,
		"advanced.scalingModifiers.formula":               isTranslated,

		"triggers.type":              isTranslated,
		"triggers.metricType":        isTranslated,
		"triggers.useCachedMetrics":  yamlNode.isFalse,
		"triggers.name":              hasNoEffect,
		"triggers.authenticationRef": hasNoEffect,

		"triggers.metadata.query":               isTranslated,
		"triggers.metadata.threshold":           isTranslated,
		"triggers.metadata.activationThreshold": isQuantity,
		"triggers.metadata.ignoreNullValues":    isWatched,
		"triggers.metadata.serverAddress":       hasNoEffect, // Reprise never contacts it
		"triggers.metadata.metricName":          hasNoEffect,
		"triggers.metadata.namespace":           hasNoEffect,
		"triggers.metadata.customHeaders":       hasNoEffect,
		"triggers.metadata.cortexOrgID":         hasNoEffect,
		"triggers.metadata.authModes":           hasNoEffect,
		"triggers.metadata.unsafeSsl":           hasNoEffect,
		"triggers.metadata.awsRegion":           hasNoEffect,
		"triggers.metadata.identityOwner":       hasNoEffect,
		"triggers.metadata.timeout":             hasNoEffect,
		"triggers.metadata.queryParameters":     func(value yamlNode) bool { return value.text() == "" },
	},
	hpaKind: {
		"scaleTargetRef": isTranslated,
		"minReplicas":    isCountFrom(1),
		"maxReplicas":    isCountFrom(1),
		"behavior":       isTranslated,

		// Like a query's matchers, a metric's selector and its describedObject are taken to select this pool.
		"metrics.type":                   isTranslated,
		"metrics.resource":               isTranslated,
		"metrics.containerResource":      isTranslated,
		"metrics.pods.metric":            isTranslated,
		"metrics.pods.target":            isTranslated,
		"metrics.external.metric":        isTranslated,
		"metrics.external.target":        isTranslated,
		"metrics.object.metric":          isTranslated,
		"metrics.object.target":          isTranslated,
		"metrics.object.describedObject": hasNoEffect,
	},
}

// unreadScalerFields lists the fields of a simulated autoscaler that the run does not follow.
func (o *manifestObject) unreadScalerFields(scalesToZero bool) (paths []string) {
	var visit func(path string, value yamlNode)
	visit = func(path string, value yamlNode) {
		check := scalerFields[o.kind][path]
		if check != nil && check(value) {
			return
		}

		if value.isScalar() {
			paths = lists.AppendMissing(paths, displayName(path))
		}
		for _, item := range value.items() {
			visit(path, item)
		}
		for key, inner := range value.entries() {
			visit(strings.TrimPrefix(path+"."+key, "."), inner)
		}
	}
	visit("", o.get("spec"))

	// These two only keep the last server from being removed.
	if initial := o.get("spec", "initialCooldownPeriod"); scalesToZero && initial.exists() && initial.text() != "0" {
		paths = append(paths, "initialCooldownPeriod")
	}
	const forceActivation = "autoscaling.keda.sh/force-activation"
	if forced := o.get("metadata", "annotations", forceActivation); scalesToZero && forced.exists() && !forced.isFalse() {
		paths = append(paths, forceActivation)
	}
	return paths
}
