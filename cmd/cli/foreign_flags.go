package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// foreignFlags pairs our flags with their names in the benchmarks of vLLM and SGLang, in AIPerf, in Kubernetes
// and in NVIDIA Dynamo's replay.
var foreignFlags = []struct{ ours, theirs string }{
	{"rate", "request-rate qps rps arrival-interval-ms"},
	{"concurrency", "max-concurrency replay-concurrency max-in-flight"},
	{"limit", "num-prompts num-requests request-count"},
	{"input", "isl input-len random-input-len input-tokens synthetic-input-tokens-mean"},
	{"output", "osl output-len random-output-len output-tokens output-tokens-mean"},
	{"instances", "replicas num-replicas num-instances num-workers"},
	{"slo", "goodput sla ttft tpot sla-ttft-ms sla-itl-ms sla-e2e-ms"},
	{"tp", "tp-size"},
	{"model", "model-path"},
	{"engine", "backend"},
	{"trace", "dataset-path"},
	{"max-gpus", "gpus num-gpus total-gpus"},
	{"gpu", "gpus num-gpus gpu-type"},
	{"speedup", "arrival-speedup-ratio"},
	{"router", "router-mode"},
	{"format", "trace-format"},
	{"block-size", "trace-block-size"},
	{"out", "report-json report-jsonl"},
}

// replayKeys holds the assignments for the flags of Dynamo's replay for which Reprise has only keys.
var replayKeys = map[string]string{
	"num-prefill-workers": "cluster.prefill.num_instances=N", "num-decode-workers": "cluster.decode.num_instances=N",
	"prefill-engine-args": "cluster.prefill.engine.KEY=VALUE", "decode-engine-args": "cluster.decode.engine.KEY=VALUE",
	"extra-engine-args": "engine.KEY=VALUE", "router-config": "cluster.router.KEY=VALUE",
	"planner-config": "cluster.scaling.policy=planner --set cluster.scaling.planner.KEY=VALUE", "max-sim-time-seconds": "limits.max_sim_time_ms=MS",
	"aic-system": routerEstimate, "aic-model-path": routerEstimate, "aic-backend": routerEstimate, "aic-tp-size": routerEstimate,
}

// routerEstimate stands for the flags --aic-*, which configure only the KV router's estimate of prefill times.
const routerEstimate = "cluster.router.prefill_load_model=latency for the KV router's estimate; --gpu, --model, --engine and --tp describe the workers"

// ourFlag returns the command's flag for the unknown one of an error, or nil.
func ourFlag(cmd *cobra.Command, err error) *pflag.Flag {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return nil
	}
	name := strings.ReplaceAll(unknown.GetSpecifiedName(), "_", "-")
	for _, f := range foreignFlags {
		if flag := cmd.Flags().Lookup(f.ours); flag != nil && slices.Contains(strings.Fields(f.theirs), name) {
			return flag
		}
	}
	return nil
}

// explainFlagError adds our name for another tool's flag, and the way to the help.
func explainFlagError(cmd *cobra.Command, err error) error {
	if flag := ourFlag(cmd, err); flag != nil {
		value, usage := pflag.UnquoteUsage(flag)
		err = fmt.Errorf("%w: want --%s %s: %s", err, flag.Name, value, usage)
	}
	return fmt.Errorf("%w\nSee: %s --help", err, cmd.CommandPath())
}
