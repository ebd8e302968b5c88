package mingpus

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/capacity"
	"github.com/reprise-sim/reprise/latency/precision"
)

// WithRemedies extends an error that wraps a [deploy.Retry] with settings that make the server start. It tests each
// setting, so call it once, on an error that is about to be shown.
func WithRemedies(err error) error {
	retry, ok := errors.AsType[*deploy.Retry](err)
	if !ok {
		return err
	}

	sentences := Remedies(retry)
	if sentences == nil {
		return err
	}

	plainText := err.Error()
	plain := usererr.Of(err)
	amended := retry.Amend(func(message *usererr.Error) *usererr.Error { return appendRemedies(message, sentences) })
	if err.Error() != plainText {
		return err
	}

	// The text is unchanged because an outer error holds a copy of the old message, so build a new error.
	lines := amended.Remedies()
	earlierLines := slices.DeleteFunc(plain.Remedies(), func(line string) bool { return line == deploy.UntriedRemedy })
	statement := usererr.New("%s", plain.Statement()).OfFlag(plain.Flag()).Wrap(err)
	return appendRemedies(statement, slices.Concat(earlierLines, lines[len(lines)-len(sentences):]))
}

func appendRemedies[S any](message *usererr.Error, sentences []S) *usererr.Error {
	for _, sentence := range sentences {
		message = message.Remedy("%v", sentence)
	}
	return message
}

// Remedies describes the changes with which a refused server starts, or says why there are none.
func Remedies(retry *deploy.Retry) (sentences []fmt.Stringer) {
	search := &remedySearch{Retry: retry}
	if sizes := search.startingSizes(); sizes != nil {
		return []fmt.Stringer{usererr.Words("Use %s.", usererr.Or(sizes))}
	}

	offer := func(r *remedy, purpose string) (isOffered bool) {
		if r == nil || r.err != nil {
			return false
		}
		verb := "Or use"
		if sentences == nil {
			verb = "Use"
		}
		sentences = append(sentences, usererr.Words("%s %s%s.", verb, r.assignments(), purpose))
		return true
	}

	shortage, lacksMemory := errors.AsType[*capacity.Shortage](search.Cause)
	if lacksMemory && shortage.Utilization > 0 {
		offer(search.tryStrategy(singleValueStrategy(tunable.GPUMemoryUtilization, shortage.Utilization, true)), "")
	}

	withSameLimits := search.tryStrategy(remedyStrategy{candidates: search.otherLayouts})
	withLowerLimits := search.tryStrategy(remedyStrategy{candidates: search.otherLayouts, lowersLimits: true})
	reason := search.lastReason
	if !offer(withSameLimits, "") {
		offer(withLowerLimits, "")
	} else if withLowerLimits != nil && withLowerLimits.numGPUs < withSameLimits.numGPUs {
		offer(withLowerLimits, ", which takes fewer GPUs")
	}

	for _, format := range []precision.Format{precision.FP8, precision.INT4} {
		if lacksMemory && offer(search.tryStrategy(singleValueStrategy(tunable.Weights, format.Name, true)),
			", for a quantized checkpoint") {
			break
		}
	}

	switch {
	case sentences != nil:
		return sentences
	case withSameLimits != nil && search.OwnedGPUs == 0:
		return search.explainNoRemedy(withSameLimits, reason)
	}
	return search.explainNoRemedy(withLowerLimits, reason)
}

// explainNoRemedy says why the smallest layout that starts cannot be offered.
// If smallest is nil, it says why no layout starts.
func (s *remedySearch) explainNoRemedy(smallest *remedy, reason string) []fmt.Stringer {
	switch {
	case smallest == nil && reason == "":
		return nil
	case smallest == nil:
		return []fmt.Stringer{
			usererr.Words("None of the usual layouts starts either: %s.", reason),
			usererr.Words("Choose another GPU, engine or checkpoint."),
		}
	case s.OwnedGPUs > 0 && smallest.numGPUs > s.OwnedGPUs:
		return []fmt.Stringer{usererr.Words("It starts on %d GPUs with %s, but you have %d.",
			smallest.numGPUs, smallest.assignments(), s.OwnedGPUs)}
	}
	return []fmt.Stringer{
		usererr.Words("It fits with %s, but then %s", smallest.assignments(), usererr.Of(smallest.err).OneLine()),
	}
}

// startingSizes handles a parallel size that cannot shard the model. It lists the powers of two, up to one node, that
// make the server start when they replace that size.
func (s *remedySearch) startingSizes() (sizes []int) {
	layoutErr, ok := errors.AsType[*invalid.LayoutError](s.Cause)
	if !ok {
		return nil
	}

	for size := 1; size <= gpusInNode; size *= 2 {
		if r := s.tryStrategy(singleValueStrategy(layoutErr.Key, size, false)); r != nil &&
			r.err == nil && len(r.changes) == 1 {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

func singleValueStrategy(key string, value any, lowersLimits bool) remedyStrategy {
	candidates := func(*deploy.Deployment) []settingChanges { return []settingChanges{{key: value}} }
	return remedyStrategy{candidates: candidates, lowersLimits: lowersLimits}
}

// assignments returns the arguments that make the changes, with the lowered limits last.
func (r *remedy) assignments() fmt.Stringer {
	var main, limits []any
	for _, key := range slices.Sorted(maps.Keys(r.changes)) {
		assignment := usererr.Key(key).To(r.changes[key])
		if strings.HasSuffix(key, tunable.MaxModelLen) || strings.HasSuffix(key, tunable.MaxNumSeqs) {
			limits = append(limits, assignment)
		} else {
			main = append(main, assignment)
		}
	}

	format := strings.TrimSpace(strings.Repeat("%s ", len(r.changes)))
	return usererr.Words(format, slices.Concat(main, limits)...)
}
