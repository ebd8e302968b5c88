package manifest

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
	"go.yaml.in/yaml/v3"

	"github.com/reprise-sim/reprise/fleet"
	"github.com/reprise-sim/reprise/internal/base/optional"
	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
)

// Dynamo's default limits. A deployment states them, because the run's SLO would take their place otherwise.
const (
	PlannerTTFTMs = 500
	PlannerITLMs  = 50
)

// fixedSettings holds the keys of Dynamo 1.6.1's PlannerConfig of which only the default is simulated, with it as JSON.
var fixedSettings = strings.Fields(`min_gpu_budget=-1 enable_power_awareness=false total_gpu_power_limit=null
	scheduling.external_plugins=[] scheduling.gateway.enabled=false plugin_registration.in_process_plugins=[]
	load_predictor_warmup_trace=null load_predictor_log1p=false kalman_q_level=1 kalman_q_trend=0.1 kalman_r=10 kalman_min_points=5
	max_num_fpm_samples=64 fpm_sample_bucket_size=16 load_min_observations=5`)

// plannerConfig returns the JSON, or the file of JSON or YAML, that a Planner gets with --config.
func (c *container) plannerConfig() (config gjson.Result, err error) {
	words, _ := c.command()
	calls, _ := script.Run(words, c.variables.Environment) // a command that cannot be read has no flags
	var args []string
	for _, call := range calls {
		for _, w := range call.Words {
			if value, isJoined := strings.CutPrefix(w.String(), "--config="); isJoined {
				args = append(args, "--config", value)
			} else {
				args = append(args, w.String())
			}
		}
	}
	args = args[slices.IndexFunc(args, PlannerProgram.MatchString)+1:]
	flag := slices.Index(args, "--config")
	if flag < 0 || flag+1 == len(args) {
		return config, errors.New("it has no --config, and the flags of older versions are not read")
	}
	text := []byte(args[flag+1])
	if !strings.HasPrefix(strings.TrimSpace(args[flag+1]), "{") {
		text, err = c.mounted(args[flag+1])
		if err != nil {
			return config, errors.New("the files do not hold its --config")
		}
	}
	var all map[string]any
	if json.Unmarshal(text, &all) != nil && yaml.Unmarshal(text, &all) != nil {
		all = nil
	}
	for old, unit := range map[string]string{"ttft": "_ms", "itl": "_ms", "load_adjustment_interval": "_seconds", "throughput_adjustment_interval": "_seconds"} {
		if all[old] != nil && all[old+unit] == nil {
			all[old+unit] = all[old]
		}
	}
	text, err = json.Marshal(all)
	if err != nil || all == nil {
		return config, errors.New("its --config is no mapping of JSON or YAML")
	}
	return gjson.ParseBytes(text), nil
}

// translatePlanner finds the keys of cluster.scaling for a Planner's configuration, or says what they cannot express. It
// refuses no value of a key, since an argument may replace it. Generated configurations list every key, so it leaves out
// the defaults.
func (a *Autoscaler) translatePlanner(config gjson.Result, numPools int) error {
	for _, fixed := range fixedSettings {
		key, value, _ := strings.Cut(fixed, "=")
		if given := config.Get(key); given.Exists() && given.Raw != value {
			return fmt.Errorf("its %s is not simulated", key)
		}
	}
	mode := map[int]string{1: "agg", 2: "disagg"}[numPools]
	if given := config.Get("mode"); given.Exists() && given.Str != mode {
		return fmt.Errorf("its mode is not %s, the only one that is simulated for these servers", mode)
	}
	if config.Get("environment").Str == "global-planner" {
		return errors.New("its environment global-planner is not simulated")
	}

	scaling := fleet.Defaults()
	p := &scaling.Planner
	defaults, _ := json.Marshal(p)
	p.TTFTMs, p.ITLMs = new(float64(PlannerTTFTMs)), new(float64(PlannerITLMs))
	if e, ok := errors.AsType[*json.UnmarshalTypeError](json.Unmarshal([]byte(config.Raw), p)); ok {
		return fmt.Errorf("its %s has a value of the wrong type", e.Field)
	}
	if p.OptimizationTarget != "sla" { // Dynamo overwrites both
		p.EnableThroughputScaling, p.EnableLoadScaling = true, false
	}
	forecasts := p.OptimizationTarget == "sla" && p.EnableThroughputScaling
	if predictor := optional.Or(p.LoadPredictor, "arima"); forecasts {
		p.LoadPredictor = &predictor
	} else if IsUnsimulatedPredictor(predictor) {
		p.LoadPredictor = nil
	}

	a.NeedsOverrides = scaling.Validate("planner") != nil
	a.Settings = []servercmd.Setting{{Flag: "Planner", Key: "cluster.scaling.policy", Value: "planner"}}
	stated, _ := json.Marshal(p) // all numbers are finite
	for key, value := range gjson.ParseBytes(stated).ForEach {
		if value.Raw != gjson.GetBytes(defaults, key.Str).Raw {
			a.Settings = append(a.Settings, servercmd.Setting{Flag: "Planner", Key: "cluster.scaling.planner." + key.Str, Value: value.Raw})
		}
	}
	return nil
}

// IsUnsimulatedPredictor reports whether Dynamo has a load_predictor that Reprise lacks.
func IsUnsimulatedPredictor(name string) bool { return name == "arima" || name == "prophet" }
