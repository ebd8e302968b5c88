package space

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/models/arch"
	"github.com/reprise-sim/reprise/internal/models/checkpoint"
	"github.com/reprise-sim/reprise/internal/models/drafting"
	"github.com/reprise-sim/reprise/internal/simulate"
)

const (
	// usualDrafts is the number of draft tokens of the lever mtp if the user gives no acceptance length.
	usualDrafts = 2
	// draftingSequences replaces SGLang's default limit of 48 to 128 running requests under speculative decoding.
	draftingSequences = 256
)

// enableMTP turns on multi-token prediction for a model that has MTP layers. With an acceptance length, it may also
// replace the number of draft tokens of a server's command.
func (in *leverInput) enableMTP() ([]keys.Assignment, string) {
	if obstacle := cmp.Or(in.whyDraftsStayAsGiven(), in.whyModelLacksMTP()); obstacle != "" {
		return nil, obstacle
	}
	if in.numDrafts == 0 {
		return []keys.Assignment{Assign(tunable.DraftTokens, 0)}, ""
	}

	assignments := []keys.Assignment{
		Assign(tunable.DraftMethod, tunable.MTP.Name),
		Assign(tunable.DraftTokens, in.numDrafts),
	}

	// A model with linear attention keeps the default limit, because the states of more sequences may not fit.
	hasStates := slices.ContainsFunc(in.model.Model.Layers, func(l arch.Layer) bool { return l.Attention.Linear != nil })
	if in.config.Engine.Backend == "sglang" && !in.keepsSequences && !hasStates {
		assignments = append(assignments, Assign(tunable.MaxNumSeqs, draftingSequences))
	}
	return assignments, ""
}

// whyDraftsStayAsGiven says why the lever mtp may not change the user's speculative decoding, or returns "".
func (in *leverInput) whyDraftsStayAsGiven() string {
	given := in.config.Engine.Speculative
	if given == nil {
		return ""
	}

	hasLength := given.AcceptanceLength != nil
	keepsNumDrafts := given.NumTokens > 0 && !in.isAdmitted
	hasOtherMethod := given.Method != "" && given.Method != tunable.MTP.Name
	_, lengthHasDrafts := simulate.GivenLength(given)

	switch {
	case !hasLength, keepsNumDrafts:
		return "the engine already uses speculative decoding"
	case hasOtherMethod:
		return "the engine drafts with " + given.Method + ", whose numbers --also drafts=A,B tries"
	case !lengthHasDrafts && !in.isAdmitted:
		return "the acceptance length lacks its number of draft tokens"
	}
	return ""
}

// whyModelLacksMTP says why the checkpoint cannot draft with MTP, or returns "". A user who names the method is believed.
func (in *leverInput) whyModelLacksMTP() string {
	if given := in.config.Engine.Speculative; given != nil && given.Method != "" {
		return ""
	}

	name, model := in.config.Latency.ModelName, in.model.Model
	if drafter := checkpoint.DrafterOf(name, model); drafter.LacksMTP() {
		return fmt.Sprintf("%s %s (%s, and --also drafts=3,5)",
			checkpoint.Title(name, model), drafter.Lack(), drafter.Alternative())
	}
	if !checkpoint.DraftsWithMTP(name, model, in.config.Engine.Backend) {
		return model.Name + " is not known to have MTP layers"
	}
	return ""
}

// AcceptanceLength returns the user's acceptance length, and whether there is one.
func (s *Scope) AcceptanceLength() (drafting.Length, bool) {
	return simulate.GivenLength(s.Fixed.Written().Engine.Speculative)
}

// ChoosesDrafts reports whether the search chooses the number of draft tokens of the lever mtp.
func (s *Scope) ChoosesDrafts() bool {
	_, hasLength := s.AcceptanceLength()
	return hasLength && slices.Contains(s.Levers, tunable.MTP.Name) && !s.Fixed.Fixes(tunable.DraftTokens)
}

// NumDrafts returns the number of draft tokens of the lever mtp.
func (s *Scope) NumDrafts() int {
	if s.chosenDrafts != nil {
		return *s.chosenDrafts
	}
	if length, hasLength := s.AcceptanceLength(); hasLength {
		return s.runnableDrafts(length.Drafts)
	}
	return usualDrafts
}

// MaxDrafts returns the largest number of draft tokens that the acceptance length covers and the checkpoint takes.
func (s *Scope) MaxDrafts() int {
	length, _ := s.AcceptanceLength()
	return s.runnableDrafts(length.MaxReliableDrafts())
}

// runnableDrafts lowers a number of draft tokens until the engine runs it on the checkpoint's MTP layers.
func (s *Scope) runnableDrafts(numDrafts int) int {
	c := s.Fixed.Written()
	model, err := s.Fixed.Loader().Model(c.Latency.ModelName)
	if err != nil { // the search varies the model
		return numDrafts
	}

	drafter := checkpoint.DrafterOf(c.Latency.ModelName, model)
	for !drafter.TakesDrafts(numDrafts, c.Engine.Backend) {
		numDrafts--
	}
	return numDrafts
}

// WithDrafts returns the scope in which the lever mtp has another number of draft tokens. 0 turns speculation off.
func (s *Scope) WithDrafts(numDrafts int) *Scope {
	other := *s
	other.chosenDrafts = &numDrafts
	return &other
}

// UsesMTP reports whether the shape has the lever mtp.
func (s *Shape) UsesMTP() bool { return slices.Contains(s.levers, tunable.MTP.Name) }

// WithDrafts lists a shape of the lever mtp anew with another number of draft tokens, since each number takes other
// memory. It returns a small space and the shape in it, which is nil if its servers do not start.
func (sp *Space) WithDrafts(ctx context.Context, shape *Shape, numDrafts int) (*Space, *Shape, error) {
	other, err := sp.scope.WithDrafts(numDrafts).newSpace(ctx, [][]*leverRule{leversNamed(shape.levers)}, shape.labels)
	if err != nil {
		return nil, nil, err
	}
	return other, other.Counterpart(shape), nil
}

// withTodaysDrafts adds the configuration's own number to the values of --also drafts.
func (s *Scope) withTodaysDrafts(axis keys.Axis) keys.Axis {
	label := "0"
	if spec := s.Fixed.Written().Engine.Speculative; spec != nil && spec.NumTokens > 0 {
		label = strconv.Itoa(spec.NumTokens)
	} else if setsAnywhere(s.Fixed, tunable.DraftTokens) {
		label = DefaultValue
	}

	axis.Values = slices.Clone(axis.Values)
	axis = withTodaysValue(axis, label)

	// A method or rates without a number are refused, so today's server needs its 0 written out.
	if spec := s.Fixed.Written().Engine.Speculative; label == "0" && spec != nil && spec.AcceptanceLength == nil {
		axis.Values[0].Set = []keys.Assignment{Assign(tunable.DraftTokens, 0)}
	}
	return axis
}
