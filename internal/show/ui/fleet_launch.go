package ui

import (
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/page"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// renderLaunch shows the command of one replica of a fleet, and the script that starts the whole fleet. launch may be nil.
func renderLaunch(launch *study.Launch) g.Node {
	if launch == nil {
		return nil
	}
	copyable := func(text string) g.Node {
		return h.Div(h.Class("command"), h.Code(g.Text(strings.TrimSpace(text))), button("Copy", h.Class("copy")))
	}

	return h.Div(h.Class("launch"),
		g.If(launch.Command != "", g.Group{paragraph("A single replica starts with:"), copyable(launch.Command)}),
		g.If(launch.Script != "", h.Details(
			h.Summary(g.Text(study.LaunchFile+", the script for the fleet")),
			hint("Save this text as "+study.LaunchFile+", and run that file. Its first lines say how."),
			copyable(launch.Script),
		)),
	)
}

// renderEdit lists what turns the user's deployment into the best fleet. edit may be nil.
func renderEdit(edit *study.Edit) g.Node {
	if edit == nil {
		return nil
	}
	list := func(lead string, items []string) g.Node {
		return g.If(len(items) > 0, g.Group{
			paragraph(lead),
			h.Ul(g.Map(items, func(item string) g.Node { return h.Li(g.Text(item)) })),
		})
	}

	return h.Div(h.Class("edit"),
		list("Change these values of "+page.ListOf(edit.Files)+":", edit.Changes),
		list("Do this by hand:", edit.ByHand),
	)
}
