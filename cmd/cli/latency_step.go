package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/screen"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency"
	"github.com/reprise-sim/reprise/latency/roofline"
)

// shownRank is one rank of a step that `latency show` explains.
type shownRank struct {
	Work    string `json:"work"`
	Tokens  int64  `json:"tokens"`
	Padded  int64  `json:"padded_tokens"`
	Slowest bool   `json:"slowest"`
}

// addChunks parses N@M and adds it to p as prefill or decode work.
func (f *showFlags) addChunks(p *latency.Pass, kind, text string) error {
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
		p.AddVerify(1+int64(f.drafts), m)
	}
	p.Sampled += n
	return nil
}

// step prices the step that --rank describes. Ranks that are not described are idle.
func (f *showFlags) step(m *roofline.Model) ([]pass, error) {
	ranks := make([]latency.Pass, f.deployment.DataParallel)
	shown := pass{Name: fmt.Sprintf("step of %d DP ranks", len(ranks)), Ranks: make([]shownRank, len(ranks))}
	var largest int64
	for i := range ranks {
		p, r := &ranks[i], &shown.Ranks[i]
		p.Window, r.Work = m.Window(), "idle"
		if i >= len(f.ranks) || f.ranks[i] == "idle" {
			continue
		}
		for part := range strings.SplitSeq(f.ranks[i], ",") {
			kind, size, _ := strings.Cut(strings.TrimSpace(part), "=")
			if kind != "prefill" && kind != "decodes" || f.addChunks(p, kind, size) != nil {
				return nil, usererr.Invalid("--rank", f.ranks[i], "idle, or prefill=N@BEFORE and decodes=N@CONTEXT joined by commas").
					Remedy("Write it like --rank prefill=512@0,decodes=32@4096.")
			}
		}
		r.Work, r.Tokens = f.ranks[i], p.PrefillNew+p.DecodeNew
		largest = max(largest, r.Tokens)
	}
	for i := range ranks {
		if !f.unpadded {
			ranks[i].Padded = largest
		}
	}
	for i, tokens := range m.PaddedTokens(ranks) {
		shown.Ranks[i].Padded = tokens
	}
	d, err := m.Step(ranks)
	slowest, lines := m.ExplainStep(ranks)
	shown.Ms = d.Ms()
	shown.Lines = lines
	shown.Ranks[slowest].Slowest = true
	shown.sums = ranks[slowest]
	return []pass{shown}, err
}

// printRanks prints the ranks of a step; nothing for a single pass.
func printRanks(w io.Writer, ranks []shownRank) error {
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
