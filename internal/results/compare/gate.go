package compare

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/human"
)

// Gate is a regression check. It fails if the figure is significantly worse and the change exceeds Limit.
type Gate struct {
	Key   string
	Limit float64 // relative
}

// ParseGate reads a gate such as p90_ttft=5%.
func ParseGate(text string) (g Gate, err error) {
	name, limit, ok := strings.Cut(text, "=")
	if !ok {
		return g, fmt.Errorf("%q: want FIGURE=PERCENT, such as p90_ttft=5%%", text)
	}
	if g.Key, err = Key(name); err == nil {
		g.Limit, err = ParsePercent(limit)
	}
	return g, err
}

// ParsePercent reads 5% as 0.05. The percent sign is required, because a bare 0.05 could mean either.
func ParsePercent(text string) (float64, error) {
	number, signed := strings.CutSuffix(strings.TrimSpace(text), "%")
	v, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if !signed || err != nil || !(v >= 0) || math.IsInf(v, 0) {
		return 0, fmt.Errorf("%q: want a percentage from 0, such as 5%%", text)
	}
	return v / 100, nil
}

// checkGates lists the failed gates. A gate that could never fail is an error.
func (c *comparison) checkGates() error {
	for _, g := range c.options.Gates {
		f := &c.Figures[slices.IndexFunc(c.Figures, func(f Figure) bool { return f.Key == g.Key })]
		switch {
		case c.NoVerdict != "", f.Verdict == "", f.Verdict == NotMeasured:
			why := cmp.Or(f.Reason, c.NoVerdict, "its intervals are unreliable; use a percentile")
			return fmt.Errorf("--fail-on-regression: %s can get no verdict: %s", g.Key, why)
		case g.fails(&f.Estimate):
			c.Regressions = append(c.Regressions, fmt.Sprintf("%s is %s: %s, limit %s", g.Key, f.Verdict, human.Change(float64(f.Ratio)), human.Percent(g.Limit)))
		case f.Infinite != nil && g.fails(f.Infinite):
			c.Regressions = append(c.Regressions, g.Key+" is slower with failures counted as infinitely slow")
		}
	}
	return nil
}

func (g Gate) fails(e *Estimate) bool {
	return e.Verdict.Worse() && (!e.Ratio.Known() || math.Abs(float64(e.Ratio)-1) > g.Limit)
}
