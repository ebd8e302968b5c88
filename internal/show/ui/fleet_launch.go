package ui

import (
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/study"
)

// renderLaunch shows the command of one replica of the search's best fleet, and the script that starts the whole fleet.
func (s *fleetSearch) renderLaunch() g.Node {
	copyable := func(text string) g.Node {
		return h.Div(h.Class("command"), h.Code(g.Text(strings.TrimSpace(text))), button("Copy", h.Class("copy")))
	}

	serverCommand := s.recommendation.Command
	return h.Div(h.Class("launch"),
		g.If(serverCommand != "", g.Group{paragraph("A single replica starts with:"), copyable(serverCommand)}),
		g.If(s.launchScript != "", h.Details(
			h.Summary(g.Text(study.LaunchFile+", the script for the fleet")),
			copyable(s.launchScript),
		)),
	)
}
