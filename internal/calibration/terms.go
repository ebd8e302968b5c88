// Package calibration holds the joint fit of the roofline to measured serving runs: the terms whose
// product scales each part of a pass, and the expected errors. accuracy/internal/calibrate writes
// both tables; docs/design/latency.md describes the method.
package calibration

import (
	"bytes"
	_ "embed"
	"strings"

	"github.com/reprise-sim/reprise/internal/files/table"
)

// Scope describes a deployment, or the deployments that a term applies to. In a term an
// empty field matches everything.
type Scope struct {
	Engine          string // preset; in a term vllm also matches vllm-0.12
	Generation, GPU string
	Format          string // of most weights
	Kind            string // Dense or Mixture
	Source          string // data source; "" for a user's server
}

// Kinds of models.
const (
	Dense   = "dense"
	Mixture = "moe"
)

// Kind returns Mixture or Dense.
func Kind(experts bool) string {
	if experts {
		return Mixture
	}
	return Dense
}

// Family returns the engine without its variant.
func (s Scope) Family() string {
	family, _, _ := strings.Cut(s.Engine, "-")
	return family
}

// Covers reports whether a term of this scope applies to a deployment.
func (s Scope) Covers(d Scope) bool {
	is := func(want, have string) bool { return want == "" || want == have }
	return (is(s.Engine, d.Engine) || s.Engine == d.Family()) && is(s.Generation, d.Generation) && is(s.GPU, d.GPU) &&
		is(s.Format, d.Format) && is(s.Kind, d.Kind) && is(s.Source, d.Source)
}

// Front is the group for front-end time (HTTP and tokenizing).
const Front = "front"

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
func ReadTerms(file string, text []byte) (list []Term, err error) {
	t, err := table.Read(file, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	for r := range t.Rows() {
		list = append(list, Term{r.Text("group"), ReadScope(r), r.Number("factor")})
	}
	return list, t.Err()
}

// ReadScope reads the columns of a scope; missing ones are empty.
func ReadScope(r *table.Row) Scope {
	return Scope{r.Word("engine"), r.Word("generation"), r.Word("gpu"), r.Word("format"), r.Word("kind"), r.Word("source")}
}

// Factor returns the product of the terms of a group that apply to a deployment.
func Factor(terms []Term, group string, d Scope) float64 {
	product := 1.0
	for i := range terms {
		if t := &terms[i]; t.Group == group && t.Covers(d) {
			product *= t.Factor
		}
	}
	return product
}
