package calibration

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
)

// Vendors with measured runs.
const (
	NVIDIA = "nvidia"
	AMD    = "amd"
)

// Kinds of layouts.
const (
	Tensor   = "tensor"   // one GPU, or tensor and expert parallelism in a node
	Nodes    = "nodes"    // the same over more than a node's GPUs
	Ranks    = "ranks"    // attention data parallelism in a node
	Wide     = "wide"     // the same over more than a node's GPUs
	Pipeline = "pipeline" // any layout with stages
)

// words holds the names of vendors, kinds and layouts in a sentence.
var words = map[string]string{
	NVIDIA: "NVIDIA GPUs", AMD: "AMD GPUs", Dense: "dense models", Mixture: "MoE models",
	Tensor: "tensor parallelism", Nodes: "tensor parallelism across nodes", Ranks: "attention data parallelism",
	Wide: "wide expert parallelism", Pipeline: "pipeline parallelism",
}

// Traits is a set of features of a deployment or its model.
type Traits uint8

const (
	Disaggregated Traits = 1 << iota
	Speculative
	Offload
	DividedContext
	Linear // this and the following are kinds of attention
	Sparse
	Compressed
	Images // in the prompts; no run of the fit has any
)

// NewerAttention holds the kinds of attention for which each family of models has its own kernels.
const NewerAttention = Linear | Sparse | Compressed

// ThinlyMeasuredModels names the models of [Deployment.IsThinlyMeasured] in a sentence.
const ThinlyMeasuredModels = "MoE models with linear, sparse or compressed attention"

// traitWords has the name of each trait in a table and in a sentence.
var traitWords = [...][2]string{
	{"disaggregated", "P/D disaggregation"}, {"speculative", "speculative decoding"}, {"offload", "KV offload"},
	{"dcp", "decode context parallelism"},
	{"linear", "linear attention"}, {"sparse", "sparse attention"}, {"compressed", "compressed attention"},
	{"images", "images, other than those that set their host time"},
}

// String joins the traits' names with +.
func (t Traits) String() string {
	var names []string
	for i, w := range traitWords {
		if t&(1<<i) != 0 {
			names = append(names, w[0])
		}
	}
	return strings.Join(names, "+")
}

// Deployment describes a run, or the largest of similar measured ones.
type Deployment struct {
	Scope
	Traits Traits
	GPUs   int   // GPUs that work on one pass
	Prompt int64 // tokens
}

// DeploymentColumns is the header of [Deployment.Cells].
const DeploymentColumns = ScopeColumns + ",traits,gpus,prompt"

// Cells returns the deployment as part of a row.
func (d Deployment) Cells() string {
	return fmt.Sprintf("%s,%s,%d,%d", d.Scope.Cells(), d.Traits, d.GPUs, d.Prompt)
}

// ReadDeployment reads the columns of a deployment.
func ReadDeployment(r *table.Row) Deployment {
	d := Deployment{Scope: ReadScope(r), GPUs: r.OptionalInt("gpus"), Prompt: int64(r.OptionalInt("prompt"))}
	names := strings.Split(r.Word("traits"), "+")
	for i, w := range traitWords {
		if slices.Contains(names, w[0]) {
			d.Traits |= 1 << i
		}
	}
	return d
}

//go:embed region.csv
var regionRows []byte

// Region lists measured deployments.
type Region []Deployment

var region = table.Embedded("region.csv", regionRows, readRows(ReadDeployment))

// extent returns the most GPUs and the longest prompt of the measured deployments in a scope that have
// all the traits. Both are 0 if there are none.
func (all Region) extent(s Scope, traits Traits) (gpus int, prompt int64) {
	for _, r := range all {
		if r.Traits&traits == traits && s.Covers(r.Scope) {
			gpus, prompt = max(gpus, r.GPUs), max(prompt, r.Prompt)
		}
	}
	return gpus, prompt
}

func (all Region) measured(s Scope, traits Traits) bool {
	gpus, _ := all.extent(s, traits)
	return gpus > 0
}

// Unmeasured names what sets d apart from all runs of the built-in fit, or returns "".
func (d Deployment) Unmeasured() string { return Region(region()).Lacks(d) }

// IsThinlyMeasured reports whether d has a MoE model with [NewerAttention]. Their kernels change quickly, so the few
// measured runs say little about another family or engine version, even inside the region.
func (d Deployment) IsThinlyMeasured() bool { return d.Kind == Mixture && d.Traits&NewerAttention != 0 }

// Gaps lists the ways of [Deployment.Unmeasured] one by one.
func (d Deployment) Gaps() []string { return Region(region()).gaps(d) }

// Lacks names what sets d apart from all runs of the region, or returns "".
func (all Region) Lacks(d Deployment) string { return strings.Join(all.gaps(d), " or of ") }

// gaps lists the ways in which d lies outside the region. Layouts and lengths must
// have been measured for its kind of model on its GPU generation, and features on its vendor's GPUs.
// A prompt may exceed the longest measured one by 25 %.
func (all Region) gaps(d Deployment) []string {
	models, generation := words[d.Kind], Scope{Generation: d.Generation, Kind: d.Kind}
	on := fmt.Sprintf("%s on %s GPUs", models, d.Generation)
	switch {
	case !all.measured(Scope{GPU: d.GPU, Generation: d.Generation}, 0):
		return []string{"the GPU " + d.GPU}
	case !all.measured(Scope{Engine: d.Family(), Vendor: d.Vendor}, 0):
		return []string{d.Family() + " on " + words[d.Vendor]}
	case !all.measured(generation, 0):
		return []string{on}
	}
	var missing []string
	if most, _ := all.extent(Scope{Generation: d.Generation, Kind: d.Kind, Layout: d.Layout}, 0); most == 0 {
		missing = append(missing, words[d.Layout]+" for "+on)
	} else if d.GPUs > most {
		missing = append(missing, fmt.Sprintf("%s over %d GPUs (measured only up to %d for %s)", words[d.Layout], d.GPUs, most, on))
	}
	for i, w := range traitWords {
		switch trait := d.Traits & (1 << i); {
		case trait == Images:
			missing = append(missing, w[1])
		case trait >= Linear && !all.measured(Scope{Vendor: d.Vendor}, trait):
			missing = append(missing, fmt.Sprintf("models with %s on %s", w[1], words[d.Vendor]))
		case trait != 0 && trait < Linear && !all.measured(Scope{Vendor: d.Vendor, Kind: d.Kind}, trait):
			missing = append(missing, fmt.Sprintf("%s for %s on %s", w[1], models, words[d.Vendor]))
		}
	}
	if _, longest := all.extent(generation, 0); d.Prompt > longest+longest/4 {
		missing = append(missing, fmt.Sprintf("prompts of %d tokens (measured only up to %d for %s)", d.Prompt, longest, on))
	}
	return missing
}
