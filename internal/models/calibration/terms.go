// Package calibration holds the joint fit of the roofline to measured serving runs: the terms whose
// product scales each part of a pass, the region that the runs cover, and the errors to expect there.
// internal/accuracy/internal/calibrate writes the tables; docs/design/latency.md describes the method.
package calibration

import (
	"bytes"
	_ "embed"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/models/releases"
)

// Scope describes a deployment, or the deployments that a term applies to. In a term an
// empty field matches everything.
type Scope struct {
	Engine          string // preset; in a term, vllm matches all variants, and vllm-0.12 versions up to 0.12
	Vendor          string
	Generation, GPU string
	Format          string // number format of most weights
	Kind            string // Dense or MoE
	Layout          string // Tensor, AttentionDP, WideEP, MultiNode or Pipeline
	Source          string // publisher; "" for a user's server
}

// Kinds of models.
const (
	Dense = "dense"
	MoE   = "moe"
)

// Kind returns MoE or Dense.
func Kind(hasExperts bool) string {
	if hasExperts {
		return MoE
	}
	return Dense
}

// Family returns the engine without its variant.
func (s Scope) Family() string {
	family, _, _ := strings.Cut(s.Engine, "-")
	return family
}

// Version returns the engine's version as 1000 × major + minor, or 0 if the preset names none.
func (s Scope) Version() int {
	_, version, _ := strings.Cut(s.Engine, "-")
	return releases.Parse(version).Ordinal()
}

// Covers reports whether a deployment lies in the scope.
func (s Scope) Covers(d Scope) bool {
	matches := func(want, have string) bool { return want == "" || want == have }
	return matches(s.Source, d.Source) &&
		matches(s.Vendor, d.Vendor) &&
		matches(s.Generation, d.Generation) &&
		matches(s.GPU, d.GPU) &&
		matches(s.Format, d.Format) &&
		matches(s.Kind, d.Kind) &&
		matches(s.Layout, d.Layout) &&
		s.coversEngine(d)
}

// coversEngine reports whether s.Engine is empty, is d's engine or engine family, or is a later version of d's engine.
func (s Scope) coversEngine(d Scope) bool {
	if s.Engine == "" || s.Engine == d.Engine || s.Engine == d.Family() {
		return true
	}
	return s.Family() == d.Family() && 0 < d.Version() && d.Version() < s.Version()
}

// H20 is a generation that consists of the H20 GPU alone. That GPU runs Hopper's kernels, so Hopper's terms apply too.
const H20 = "h20"

// Scales reports whether a term of this scope multiplies the times of a deployment.
func (s Scope) Scales(d Scope) bool {
	if s.Generation == "hopper" && d.Generation == H20 {
		s.Generation = H20
	}
	return s.Covers(d)
}

// promptHostGroups are the groups for the CPU time spent on prompts, which differs between engines on any GPU.
var promptHostGroups = []string{"eager", "launches", FrontEnd}

// Pooled returns the scope under which to look up s's terms for a group of operators. On Ampere, Ada and consumer
// Blackwell, SGLang uses vLLM's terms for dense models, except for the CPU time spent on prompts. Too few runs
// distinguish the engines there, and separate terms gave a ranking that contradicted every direct comparison.
func (s Scope) Pooled(group string) Scope {
	fewRuns := s.Generation == "ampere" || s.Generation == "ada" || s.Generation == "blackwell-consumer"
	if fewRuns && s.Family() == "sglang" && s.Kind != MoE && !slices.Contains(promptHostGroups, group) {
		s.Engine = "vllm"
	}
	return s
}

// FrontEnd is the group for front-end time (HTTP and tokenizing).
const FrontEnd = "front"

// Term multiplies the time of a group of operators.
type Term struct {
	Group string
	Scope
	Factor float64
}

//go:embed terms.csv
var termRows []byte

// Terms returns the built-in terms.
var Terms = table.Embedded("terms.csv", termRows, ReadTerms)

// ReadTerms reads a file in the format of terms.csv.
var ReadTerms = readRows(func(r *table.Row) Term {
	return Term{r.Text("group"), ReadScope(r), r.Number("factor")}
})

// ScopeColumns is the header of [Scope.Cells].
const ScopeColumns = "engine,vendor,generation,gpu,format,kind,layout,source"

// Cells returns the scope as part of a row.
func (s Scope) Cells() string {
	return strings.Join([]string{s.Engine, s.Vendor, s.Generation, s.GPU, s.Format, s.Kind, s.Layout, s.Source}, ",")
}

// ReadScope reads the columns of a scope; missing ones are empty.
func ReadScope(r *table.Row) Scope {
	return Scope{
		r.Word("engine"),
		r.Word("vendor"),
		r.Word("generation"),
		r.Word("gpu"),
		r.Word("format"),
		r.Word("kind"),
		r.Word("layout"),
		r.Word("source"),
	}
}

func readRows[T any](parseRow func(*table.Row) T) func(file string, text []byte) ([]T, error) {
	return func(file string, text []byte) (list []T, err error) {
		t, err := table.Read(file, bytes.NewReader(text))
		if err != nil {
			return nil, err
		}
		for r := range t.Rows() {
			list = append(list, parseRow(r))
		}
		return list, t.Err()
	}
}

// Factor returns the product of the terms of a group that apply to a deployment.
func Factor(terms []Term, group string, d Scope) float64 {
	d = d.Pooled(group)
	product := 1.0
	for i := range terms {
		if t := &terms[i]; t.Group == group && t.Scales(d) {
			product *= t.Factor
		}
	}
	return product
}
