package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/text/screen"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/latency"
	"github.com/reprise-sim/reprise/internal/models/roofline"
)

// stepRank is one rank of a step that `latency show` explains.
type stepRank struct {
	Work    string `json:"work"`
	Tokens  int64  `json:"tokens"`
	Padded  int64  `json:"padded_tokens"`
	Slowest bool   `json:"slowest"`
}

// addChunks parses N@M and adds it to p as prefill or decode work.
func (f *latencyShowFlags) addChunks(p *latency.Pass, kind, text string) error {
	n, m, err := parseCounts("--"+kind, text)
	if err != nil {
		return err
	}

	if kind == "prefill" {
		p.AddPrefill(n, m)
		p.Sampled++
		return nil
	}

	for range n {
		p.AddVerify(1+int64(f.draftTokens), m)
	}
	p.Sampled += n
	return nil
}

// predictStep times the step that --rank describes. Ranks that are not described are idle.
func (f *latencyShowFlags) predictStep(model *roofline.Model) ([]predictedPass, error) {
	ranks := make([]latency.Pass, f.deployment.DataParallel)
	step := predictedPass{
		Name:  fmt.Sprintf("step of %d DP ranks", len(ranks)),
		Ranks: make([]stepRank, len(ranks)),
	}
	var maxTokens int64
	for i := range ranks {
		p, r := &ranks[i], &step.Ranks[i]
		p.Window, r.Work = model.Window(), "idle"
		if i >= len(f.ranks) || f.ranks[i] == "idle" {
			continue
		}

		for part := range strings.SplitSeq(f.ranks[i], ",") {
			kind, size, _ := strings.Cut(strings.TrimSpace(part), "=")
			if (kind != "prefill" && kind != "decodes") || f.addChunks(p, kind, size) != nil {
				return nil, usererr.Invalid("--rank", f.ranks[i],
					"idle, or prefill=N@BEFORE and decodes=N@CONTEXT joined by commas").
					Remedy("Write it like --rank prefill=512@0,decodes=32@4096.")
			}
		}
		r.Work, r.Tokens = f.ranks[i], p.PrefillNew+p.DecodeNew
		maxTokens = max(maxTokens, r.Tokens)
	}

	for i := range ranks {
		if !f.noPadding {
			ranks[i].Padded = maxTokens
		}
	}
	for i, tokens := range model.PaddedTokens(ranks) {
		step.Ranks[i].Padded = tokens
	}

	duration, err := model.Step(ranks)
	slowest, lines := model.ExplainStep(ranks)
	step.Ms, step.Parts = f.withSpeedup(duration, model.ScaledParts(ranks))
	step.Lines = lines
	step.Ranks[slowest].Slowest = true
	step.sums = ranks[slowest]
	return []predictedPass{step}, err
}

// printRanks prints the ranks of a step; nothing for a single pass.
func printRanks(w io.Writer, ranks []stepRank) error {
	if ranks == nil {
		return nil
	}

	t := screen.NewTable("DP rank", "tokens", "with padding", "<work")
	t.Numbered = true
	for i, r := range ranks {
		if r.Slowest {
			r.Work += " (slowest)"
		}
		t.Addf("%d\t%d\t%d\t%s", i, r.Tokens, r.Padded, r.Work)
	}
	t.Write(w)
	_, err := fmt.Fprint(w, "\nOperators of the slowest DP rank; experts run once, over the tokens of all ranks:\n\n")
	return err
}
