package fitting

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/engine"
	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/run"
	"github.com/reprise-sim/reprise/internal/servers/measurement"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/metrics"
)

const describeDrafts = "describe it with --server-command, or with --set engine.speculative.method and engine.speculative.num_speculative_tokens"

// speculation returns the speculative decoding of the servers, or nil.
func (s *measuredFleet) speculation() *engine.Speculative {
	for i := range s.plan.Pools {
		if p := &s.plan.Pools[i]; p.Role != metrics.PrefillPool && p.Engine.Speculative != nil {
			return p.Engine.Speculative
		}
	}
	return nil
}

// streamInterval returns the largest stream interval in the servers' commands, or 0.
func (s *measuredFleet) streamInterval() (tokens int) {
	if written := s.base.Fleet(); written != nil {
		for _, pool := range written.Pools {
			stated, _ := strconv.Atoi(pool.Command().Value("stream-interval")) // 0 without the flag
			tokens = max(tokens, stated)
		}
	}
	return tokens
}

// checkDrafts refuses a load that was measured with speculative decoding if the description has none, or too few
// drafts for the measured acceptance.
func (s *measuredFleet) checkDrafts(l *measurement.Load) error {
	described := s.speculation()
	switch {
	case described == nil && l.Drafts.Used:
		return usererr.New("%s was measured with speculative decoding, which would be mistaken for faster forward passes", l.Name).
			Remedy("Give the server's command with --server-command, or add " +
				"--set engine.speculative.method=METHOD --set engine.speculative.num_speculative_tokens=N")
	case described != nil && l.Drafts.AcceptanceLength > float64(1+described.NumTokens):
		return usererr.New("%s got %.2f tokens from each forward pass, more than %s can give",
			l.Name, l.Drafts.AcceptanceLength, human.Plural(described.NumTokens, "draft token")).
			Remedy("Give the server's real number with --set engine.speculative.num_speculative_tokens=N")
	}
	return nil
}

// judgeDrafts adds a finding where the factor may hold the effect of drafts.
func (s *measuredFleet) judgeDrafts(l *measurement.Load, found *metrics.Findings) {
	described := s.speculation()
	switch {
	case described == nil && l.Drafts.ChunkTokens > measurement.SeveralTokens:
		found.Add("description_in_doubt", "The tokens of %s came %.1f at a time. If its server used speculative decoding, the fit mistakes that for speed: %s.", l.Name, l.Drafts.ChunkTokens, describeDrafts)
	case described != nil && acceptanceLength(described, l.Drafts) == 0 && described.Acceptance.Rates == nil:
		found.Add("description_in_doubt", "%s does not say how many draft tokens were accepted, so a wrong guess distorts the fitted speed: set engine.speculative.acceptance.", l.Name)
	case described != nil && described.Acceptance.Rates == nil:
		found.AddAtMost(metrics.Note, "assumed_acceptance", "%s got %.2f tokens from each forward pass. Later runs take the mean of the measured loads: set engine.speculative.acceptance for other prompts.",
			l.Name, acceptanceLength(described, l.Drafts))
	}
}

// keepAcceptance adds the mean acceptance of the loads to a description that states none, since the factor rests on it.
func (f *fitter) keepAcceptance() (err error) {
	described := f.speculation()
	if described == nil || described.Acceptance.Rates != nil || described.Acceptance.Recorded {
		return nil
	}
	var lengths []float64
	for _, l := range f.loads {
		if length := acceptanceLength(described, l.Drafts); length > 0 {
			lengths = append(lengths, length)
		}
	}
	if lengths == nil {
		return nil
	}
	rate := fmt.Sprintf("%.3f", acceptanceRate(stats.Mean(lengths), described.NumTokens))
	var set []keys.Assignment
	for _, l := range f.base.Leaves() { // each pool may have its own
		if section, ok := strings.CutSuffix(l.Path, ".num_speculative_tokens"); ok {
			tokens, _ := strconv.Atoi(string(l.Value)) // it has been validated
			set = append(set, keys.Assign("the fit", section+".acceptance", "["+strings.Join(slices.Repeat([]string{rate}, tokens), ",")+"]"))
		}
	}
	f.base, err = f.base.With(set...)
	return err
}

// acceptanceLength returns the mean number of tokens that a pass gave a request, or 0 to keep the described
// acceptance. A length that the file states replaces the described one. If neither states any, the number of
// tokens in a chunk of the stream stands in for it.
func acceptanceLength(described *engine.Speculative, d measurement.Drafts) float64 {
	if described.Acceptance.Rates != nil || d.ChunkTokens <= measurement.SeveralTokens {
		return d.AcceptanceLength
	}
	return cmp.Or(d.AcceptanceLength, d.ChunkTokens)
}

// withAcceptance returns pools that accept as many drafts as a load's servers did.
func withAcceptance(pools []run.Pool, d measurement.Drafts) []run.Pool {
	pools = slices.Clone(pools)
	for i := range pools {
		described := pools[i].Engine.Speculative
		if described == nil || acceptanceLength(described, d) == 0 {
			continue
		}
		s := *described
		rate := acceptanceRate(acceptanceLength(described, d), s.NumTokens)
		s.Acceptance = engine.AcceptanceRates{Rates: slices.Repeat([]float64{rate}, s.NumTokens)}
		s.Fallback = nil
		pools[i].Engine.Speculative = &s
	}
	return pools
}

// acceptanceRate returns the rate p for which 1 + p + … + p^drafts is length, by bisection.
func acceptanceRate(length float64, drafts int) float64 {
	const rounds = 20
	low, high := 0.0, 1.0
	for range rounds {
		p, sum := (low+high)/2, 1.0
		for range drafts {
			sum = 1 + float64(p*sum)
		}
		if sum < length {
			low = p
		} else {
			high = p
		}
	}
	return low
}
