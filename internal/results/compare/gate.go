package compare

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/results/stats"
	"github.com/reprise-sim/reprise/internal/text/human"
)

// Gate is a regression check. It fails if the figure is worse by more than Limit, and whenever the
// new side did less work. Simulations have no noise, so their exact change counts. The change of live
// runs must also be significant.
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

// RunsForGates returns how many live runs a side needs before the gates can be checked.
func (o Options) RunsForGates() (n int) {
	for len(o.Gates) > 0 && !enough(n, n, len(o.named())) {
		n++
	}
	return n
}

// NeverLive says why live runs cannot have the gate's figure, or returns "".
func (g Gate) NeverLive(hasTargets bool) string {
	switch {
	case g.Key == gpuHours, g.Key == cost:
		return "only simulations have a cost"
	case (g.Key == attainment || g.Key == goodput) && !hasTargets:
		return "no latency targets: want --slo as well"
	}
	return ""
}

// checkGates lists the gates that fail, and those that could never fail.
func (c *comparison) checkGates() {
	exact := !c.Base.Live && !c.New.Live
	for _, g := range c.options.Gates {
		f := &c.Figures[slices.IndexFunc(c.Figures, func(f Figure) bool { return f.Key == g.Key })]
		switch {
		case f.Verdict == NotMeasured, !exact && (c.NoVerdict != "" || f.Verdict == ""):
			c.Unchecked = append(c.Unchecked, fmt.Sprintf("%s can get no verdict: %s", g.Key, cmp.Or(f.Reason, c.NoVerdict)))
		case !exact && g.exceededBy(f) && f.flattersBase():
			c.Unchecked = append(c.Unchecked, fmt.Sprintf("%s can get no verdict: the base side %s", g.Key, c.Base.LessWork))
		case g.exceededBy(f) && (exact || f.AdjustedP <= stats.Level):
			c.Regressions = append(c.Regressions, fmt.Sprintf("%s is %s, limit %s%s", g.Key, f.worsening(), human.Percent(g.Limit), c.gateBasis()))
		case f.latency == E2E && c.hidesLongerTasks(g):
			c.Unchecked = append(c.Unchecked, fmt.Sprintf("%s can get no verdict: the new tasks make more calls, and spend longer in the model: gate on p90_makespan", g.Key))
		case exact && g.Key == attainment:
			c.checkClasses(g)
		}
	}
	if len(c.options.Gates) > 0 && c.barred(&c.New) {
		c.Regressions = append(c.Regressions, "the new side "+c.New.LessWork)
	} else if len(c.options.Gates) > 0 && c.lacksTasks() {
		c.Regressions = append(c.Regressions, "the trace of the new side has fewer tasks")
	}
}

// hidesLongerTasks reports whether the tasks of another trace divide their work into more calls, and their time in
// the model exceeds a gate's limit. Each call may then be as fast as before.
func (c *comparison) hidesLongerTasks(g Gate) bool {
	tasks := c.meanOfSides("tasks.completed")
	calls := c.meanOfSides("accounting.completed")
	inModel := c.meanOfSides("tasks.mean_in_model_ms")
	hasMoreCalls := !c.hasOneTrace() && calls[1]/tasks[1] > calls[0]/tasks[0]
	return hasMoreCalls && inModel[1] > inModel[0]*(1+g.Limit+rounding)
}

// gateBasis says why a gate can fail although the runs allow no verdict. It is "" if they allow one.
func (c *comparison) gateBasis() string {
	switch {
	case c.NoVerdict != "":
		return " (simulations are gated even without a verdict)"
	case c.barred(&c.Base):
		return " (but the base side " + c.Base.LessWork + ", which favours it)"
	}
	return ""
}

// flattersBase reports whether a latency may be worse only because it leaves out calls that the base did not serve.
func (f *Figure) flattersBase() bool {
	return f.Verdict == Withheld && f.latency != nil && f.Completed == nil
}

func (g Gate) exceededBy(f *Figure) bool {
	if f.higherIsBetter() {
		return f.New < f.Base*Number(1-g.Limit-rounding)
	}
	return f.New > f.Base*Number(1+g.Limit+rounding)
}

// worsening describes a change for the worse.
func (f *Figure) worsening() string {
	change := human.Change(float64(f.Ratio))
	switch {
	case f.New.Infinite():
		change = human.Duration(float64(f.Base)) + " → ∞"
	case !f.Ratio.Known():
		change = "from 0"
	}
	switch {
	case f.higherIsBetter():
		return "lower: " + change
	case f.isCost():
		return "higher: " + change
	}
	return "slower: " + change
}
