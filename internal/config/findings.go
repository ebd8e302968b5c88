package config

import (
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
)

// findings returns the findings about a resolved configuration, most of which depend on which keys the user set.
func (c *Config) findings() (findings metrics.Findings) {
	pools := c.pools()
	for _, p := range pools {
		findings.Join(c.derivedEngines[p.engineKey()].notes.Findings...)
	}

	if c.policyProgram != nil && len(c.policies().programUses()) == 0 {
		unused := metrics.NoEffect(policyFlag, "the run uses the program neither for routing nor for scaling")
		unused.Setting = policyFlag
		findings.Join(unused)
	}

	findings.Join(c.serverSync().findings(pools)...)
	findings.Join(c.adapterSlotFindings(pools)...)
	findings.Join(c.draftFindings(pools)...)
	findings.Join(c.servedModelFindings(pools)...)
	if r := c.descriptions.report; r != nil && !c.isSet(tunable.Blocks) {
		findings.Join(r.cacheWarnings...)
	}
	findings.Join(c.modelAndGPUFindings(pools)...)
	findings.Join(c.flagFindings...)
	findings.Join(c.trafficFindings()...)
	findings.Join(c.noEffectFindings(pools)...)
	return findings
}

// The advice in the notes on a deployment.
var (
	checkOrDescribeAdvice = advice.On("latency.gpu",
		"check the GPU, --tp and the number formats, or give --server-command")
	checkLayoutAdvice      = advice.On("latency.gpu", "check the GPU, --tp and the number formats")
	describeScalingAdvice  = advice.On("cluster.scaling", "describe it with cluster.scaling")
	followAutoscalerAdvice = advice.On("cluster.num_instances",
		"without --instances and cluster.scaling it follows the autoscaler")
	timeoutAdvice = advice.On("sla.ttft_ms",
		"To count slower requests as missed, put it into --slo, as e2e or, for a wait between bytes, as ttft")
	pickerAdvice    = advice.On("cluster.router.mode", "set them under cluster.router, or name the nearest --router")
	leftOutAdvice   = advice.On("", "check the figures against a replay")
	usePickerAdvice = advice.On("cluster.router.mode", "add the InferencePool as another --deployment, or give --router llm_d")
	imageAdvice     = advice.On("", "for another version, give the container its image")
	versionAdvice   = advice.On("engine.rules", "for an older one, set engine.rules")
	optionsAdvice   = advice.On("", "Give yours with --set")
	routerAdvice    = advice.On("cluster.router.mode",
		"name yours with --router, or for recommend in a configuration file")
)
