package servercmd

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-sim/reprise/internal/run/deploy"
	"github.com/reprise-sim/reprise/internal/servers/script"
)

// Meets reports whether the command, or its environment, has what a feature needs. A variable whose value
// is not known is taken to be right.
func (c *Command) Meets(n deploy.Need) bool {
	if n.Flag != "" {
		return c.Argument(n.Flag).Name != ""
	}
	value := c.Variables()[n.Variable].Text()
	least, notANumber := strconv.Atoi(n.Value)
	has, _ := strconv.Atoi(value) // any other text counts as 0
	reachesMinimum := notANumber == nil && has >= least
	return value == n.Value || script.IsUnknown(value) || reachesMinimum
}

// supply adds the variables and flags that the features need, in place of the user's if those fall short.
func (l *Line) supply(needs []deploy.Need, c *Command) {
	for _, n := range needs {
		switch {
		case n.Flag != "" && !l.has(n.Flag):
			l.arguments = append(l.arguments, lineArgument{n.Flag, []string{"--" + n.Flag}})
		case n.Variable != "" && !(c.Meets(n) && l.sets(n.Variable)):
			l.setVariable(n.Variable, n.Value)
		}
	}
}

func (l *Line) sets(variable string) bool {
	return slices.ContainsFunc(l.environment, func(e [2]string) bool { return e[0] == variable })
}

func (l *Line) setVariable(name, value string) {
	l.environment = slices.DeleteFunc(l.environment, func(e [2]string) bool { return e[0] == name })
	l.environment = append(l.environment, [2]string{name, value})
}

// Refusal says why the engine refuses flags of the command that no key stands for, or returns "". Source:
// SGLang's handle_pd_disaggregation and handle_cache_compatibility.
func (c *Command) Refusal() string {
	const ownCache = "disaggregation-decode-enable-radix-cache"
	if c.Role() == Decode && c.values["enable-hierarchical-cache"] == "true" && c.Argument(ownCache).Name == "" {
		return "SGLang refuses --enable-hierarchical-cache on a decode server without --" + ownCache
	}
	isKnown := len(c.Gaps()) == 0 && c.Argument("").Words == nil // a variable may hold the layout
	for _, rule := range c.layoutRules() {
		if name := strings.Fields(rule.flags)[0]; isKnown && rule.needs != "" && c.breaks(rule) {
			return strings.TrimSpace("--"+name+" "+c.Argument(name).Value.Text()) + " needs " + rule.needs
		}
	}
	return ""
}
