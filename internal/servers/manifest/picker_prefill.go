package manifest

import (
	"cmp"
	"strings"
)

const prefixDecider = "prefix-based-pd-decider"

// readPrefillDecider finds out whether the configuration keeps all or some requests from a prefill pool. It follows
// pickDecodeFirst and computeNeedsRemotePrefill in the package profilehandler/disagg of llm-d-router 1.0. Versions up
// to 0.10 also have pd-profile-handler, and the older names of the parameter for the decider.
func (r *pickerReader) readPrefillDecider() {
	for _, handler := range r.plugins {
		deciderName := cmp.Or(
			handler.parameters["deciders"].get("prefill").text(),
			handler.parameters["prefillDeciderPluginName"].text(),
			handler.parameters["deciderPluginName"].text(),
		)
		beginsWithPrefill := strings.HasPrefix(strings.ToLower(handler.parameters["stageOrder"].text()), "prefill")

		switch {
		case handler.pluginType == "pd-profile-handler":
			deciderName = cmp.Or(deciderName, prefixDecider)
			r.SkipsSomePrefills = handler.parameters["threshold"].quantity() > 0
		case handler.pluginType != "disagg-profile-handler", beginsWithPrefill:
			continue
		case deciderName == "":
			r.SkipsPrefill = "its disagg-profile-handler names no decider under deciders.prefill"
			return
		}

		switch decider := r.pluginByName[deciderName]; {
		case decider == nil:
		case decider.isTurnedOff():
			r.SkipsPrefill = "its " + prefixDecider + " has no nonCachedTokens above 0"
			return
		case !strings.HasPrefix(decider.pluginType, "always-"):
			r.SkipsSomePrefills = true
		}
	}
}

// isTurnedOff reports whether the plugin is a decider whose nonCachedTokens is 0, which is also the default.
func (p *pickerPlugin) isTurnedOff() bool {
	tokens := p.parameters["nonCachedTokens"]
	return p.pluginType == prefixDecider && tokens.quantity() == 0 && !isPlaceholder(tokens.text())
}
