package predict

import "fmt"

// Speed sums up the scales of a fit by what they do to its reference passes.
type Speed struct {
	// Factor is the corrected time of those passes, divided by their built-in time.
	Factor float64
	// DecodeFactor is the same for the passes without prompts, which have little of that time.
	DecodeFactor float64
	Terms        Terms // multiply Factor
}

// speedOfFactor returns the speed of a fit that has only a factor.
func speedOfFactor(factor float64) Speed {
	return Speed{Factor: factor, DecodeFactor: factor, Terms: NoTerms}
}

// Terms are ratios of corrected to built-in times.
type Terms struct {
	Base    float64 // of the lightest pass
	Decodes float64 // of what passes without prompts take beyond that
	Prompts float64 // of what passes with prompts take beyond it
}

// NoTerms are the terms of a fit that has only a factor.
var NoTerms = Terms{Base: 1, Decodes: 1, Prompts: 1}

// Times returns the terms multiplied by a factor.
func (t Terms) Times(factor float64) Terms {
	return Terms{Base: factor * t.Base, Decodes: factor * t.Decodes, Prompts: factor * t.Prompts}
}

// List returns the terms in the order of their fields.
func (t Terms) List() [3]float64 { return [3]float64{t.Base, t.Decodes, t.Prompts} }

// String returns a clause that names the terms.
func (t Terms) String() string {
	return fmt.Sprintf("the lightest forward pass takes %.2f times as long as predicted, further decode work %.2f times, and prefill %.2f times",
		t.Base, t.Decodes, t.Prompts)
}
