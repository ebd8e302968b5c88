package regression

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/advice"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/latency"
)

// CardSchema and CardVersion identify the format of a new model file. Version 1 lacks [Card.Revision], and is read too.
const (
	CardSchema  = "reprise.latency"
	CardVersion = 2
)

// RooflineRevision is the [Card.Revision] of a new file. [Card.References] carry a fit over a change of the built-in
// times, so it is raised only for a change that they cannot show.
const RooflineRevision = 4

// Card is the file format of a fitted model: its weights, data source and errors.
type Card struct {
	Schema  string `json:"schema"`
	Version int    `json:"version"`
	// Base names the features that the weights apply to: "sums" of a pass, "roofline", or [BaseFactor].
	Base string `json:"base"`
	// Revision is the revision of the roofline that the weights are relative to.
	Revision int `json:"roofline_revision,omitempty"`
	// Settings and Deployment configure a roofline base.
	Settings   *latency.Settings   `json:"settings,omitempty"`
	Deployment *latency.Deployment `json:"deployment,omitempty"`
	// Hardware describes the model and the GPUs that were measured, if they are known and Settings is nil.
	Hardware string `json:"hardware,omitempty"`
	// Server is set in a correction whose runs adopt the measured server's scheduler rules and kernels.
	// Older files lack it.
	Server *ServerCard `json:"server,omitempty"`
	// Description holds the configuration keys and command lines of a correction's servers, for package config. Files
	// from Reprise up to 0.7 lack it, and get one when package predict loads them.
	Description json.RawMessage `json:"description,omitempty"`
	// References are passes of the measured loads. A fit of sums needs none, and files up to Reprise 0.18.0 lack them.
	References []ReferencePass `json:"reference_passes,omitempty"`
	// ModelDigest is "sha256:…" of the config.json for which References were timed, if Settings names such a file.
	ModelDigest string `json:"model_digest,omitempty"`

	Parts   []string  `json:"parts"`
	Weights []float64 `json:"weights"`
	Priors  []float64 `json:"priors"`

	Data     string  `json:"data"`   // names of the files
	Digest   string  `json:"digest"` // "sha256:…" of their bytes
	Passes   int     `json:"passes"` // used in the fit
	Dropped  Dropped `json:"dropped"`
	Domain   Domain  `json:"domain"`
	HeldOut  Held    `json:"held_out"`  // cross-validation errors
	InSample Errors  `json:"in_sample"` // errors on the fitted passes
	// Condition is the ratio of the largest to the smallest time fraction of any part. A large value
	// means that some part is barely exercised.
	Condition float64 `json:"condition"`

	// Requests is set only if the model was fitted to requests instead of passes.
	Requests *RequestCard `json:"requests,omitempty"`

	// Total is the ratio of predicted to logged time over all passes after the warm-up.
	Total float64 `json:"total_ratio,omitempty"`
	// Front is the front-end time, if requests were logged along with the passes.
	Front *latency.Front `json:"front,omitempty"`

	// Findings say what the user should check before relying on the model.
	Findings []Finding `json:"findings,omitempty"`
}

// ServerCard holds the KV cache size on one GPU of a measured server, and the settings that determined that size. A
// field is zero if it is unknown.
type ServerCard struct {
	MemoryShare    float64 `json:"gpu_memory_utilization,omitempty"`
	Sequences      int     `json:"max_num_seqs,omitempty"`
	BatchedTokens  int     `json:"max_num_batched_tokens,omitempty"`
	Context        *int    `json:"max_model_len,omitempty"`
	CacheBytes     float64 `json:"kv_cache_bytes,omitempty"`           // as the server reported
	EstimatedBytes float64 `json:"estimated_kv_cache_bytes,omitempty"` // as estimated from its settings
	// HadOtherSettings is set if the server reported its cache under settings that differ from [Card.Description], so
	// that the estimate cannot be made again.
	HadOtherSettings bool `json:"had_other_settings,omitempty"`
}

// BaseFactor is the base of a correction: one factor on the passes of whichever roofline a run has.
const BaseFactor = "factor"

// Finding is a remark on a fit, with a code for programs.
type Finding struct {
	Code string `json:"code"`
	Text string `json:"text"`
	// Advice is the part of Text that names a flag or a key to set, with that key.
	Advice advice.Advice `json:"advice,omitzero"`
}

// Domain is the range of the measured passes.
type Domain struct {
	Tokens  [2]int64 `json:"tokens"`  // new tokens of a pass, smallest and largest
	Decodes [2]int64 `json:"decodes"` // decoding requests
	Context [2]int64 `json:"context"` // tokens that decodes attend to
}

// Held holds the held-out errors by kind of pass.
type Held struct {
	All     Errors `json:"all"`
	Decode  Errors `json:"decode"`
	Prefill Errors `json:"prefill"`
	Mixed   Errors `json:"mixed"`
}

// ReadCard reads a model file.
func ReadCard(file string, text []byte) (*Card, error) {
	var card Card
	if err := jsonfield.UnmarshalFile(file, textfile.RepairJSON(text), &card); err != nil {
		return nil, usererr.Of(err).Remedy("Give the file that reprise fit wrote.")
	}

	switch {
	case strings.Contains(gjson.GetBytes(textfile.RepairJSON(text), "weights").Raw, "null"):
		// A null would silently decode as a weight of 0.
		return nil, usererr.New("weights must hold only numbers, but holds null").At(file)
	case card.Schema != CardSchema || card.Version < 1 || card.Version > CardVersion:
		return nil, usererr.New("the schema must be %q in version 1 to %d, but is %q in version %d",
			CardSchema, CardVersion, card.Schema, card.Version).
			At(file).Remedy("Give a file that this version of reprise fit wrote.")
	case card.Revision < 0 || card.Revision > RooflineRevision:
		return nil, usererr.Invalid("roofline_revision", card.Revision, fmt.Sprint("from 0 to ", RooflineRevision)).
			At(file).Remedy("Fit again with this version of Reprise.")
	case len(card.Weights) == 0 || len(card.Weights) != len(card.Parts):
		return nil, usererr.New("a fit needs a weight for each part, but has %d weights for %d parts",
			len(card.Weights), len(card.Parts)).At(file)
	}

	for i, w := range card.Weights {
		if !(w >= 0) {
			return nil, usererr.Invalid("the weight of "+card.Parts[i], w, "at least 0").At(file)
		}
	}
	if err := validateReferences(file, &card); err != nil {
		return nil, err
	}
	return &card, nil
}

func domainOf(log []Logged) Domain {
	var d Domain
	extend := func(bounds *[2]int64, first bool, v int64) {
		if first || v < bounds[0] {
			bounds[0] = v
		}
		if first || v > bounds[1] {
			bounds[1] = v
		}
	}

	for i := range log {
		p := &log[i].Pass
		extend(&d.Tokens, i == 0, p.PrefillNew+p.DecodeNew)
		extend(&d.Decodes, i == 0, p.DecodeSeqs)
		extend(&d.Context, i == 0, p.DecodeContext)
	}
	return d
}
