package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/models/releases"
	"github.com/reprise-sim/reprise/internal/servers/manifest"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/simulate"
	"github.com/reprise-sim/reprise/internal/simulate/deploy"
)

// If neither an image nor a log gives the engine's version, the run assumes one. The note that says so is under
// [rulesKey].

// assumeVersion notes what the run assumes for a pool whose source, an image or a log, gives no version. It returns the
// version of KServe's preset or of llm-d's nearest release if that applies. Otherwise it returns "", and the pool has the
// stated rules, or those of a correction, or else the newest.
func (r *fleetReader) assumeVersion(poolIndex int, source string) (version string) {
	const format = "The %s does not give the version of %s, so the run assumes the rules and defaults of %s%s."
	command := r.fleet.Pools[poolIndex].Command()
	backend := command.Engine()
	card := r.finalConfig.loader.CorrectionOf(r.finalConfig.Latency)
	newestRules, _ := releases.RulesFor(backend, "9999.0")

	site := &manifest.Site{Image: command.Image}
	if r.sites != nil {
		site = r.sites[poolIndex]
	}
	llmdVersion, isOfLLMD := servercmd.LikelyLLMDVersion(site.Image)

	switch {
	case r.finalConfig.isSet(rulesKey):
	case card != nil && card.Server != nil && card.Deployment.Backend == backend:
		measured, _ := parseDescription(card.Description) // readCorrection reports an error
		rules := cmp.Or(gjson.ParseBytes(measured.valuesByKey[rulesKey]).Str, card.Deployment.Rules)
		r.addRoutineNote("", format, source, backend, rules+" for the measured model", versionAdvice.Tail())
	case site.PresetVersion != "":
		r.assumedVersion = site.PresetVersion
		rules, _ := releases.RulesFor(backend, r.assumedVersion)
		r.addRoutineNote(rulesKey,
			"The LLMInferenceService names no image, so the run assumes vLLM %s, as in KServe 0.21, and follows the rules of %s%s.",
			r.assumedVersion, rules, imageAdvice.Tail())
		return r.assumedVersion
	case llmdVersion != "" && backend == "vllm":
		r.assumedVersion = llmdVersion
		rules, _ := releases.RulesFor(backend, r.assumedVersion)
		r.addNote(rulesKey,
			"The version of vLLM in this image is unknown. The run assumes %s, as in llm-d's nearest release, and follows the rules of %s.",
			r.assumedVersion, rules)
		return r.assumedVersion
	case isOfLLMD:
		r.addNote(rulesKey,
			"The version of %s in this image of llm-d is unknown. The run assumes the rules and defaults of %s, but it is probably older%s.",
			backend, newestRules, versionAdvice.Tail())
	default:
		r.addRoutineNote(rulesKey, format, source, backend, newestRules, versionAdvice.Tail())
	}
	return ""
}

// noteEarlierCaching says that an old version turns prefix caching off. That is a caution if the version is a guess.
func (r *fleetReader) noteEarlierCaching(isAssumed bool) {
	const fact = "Prefix caching is off, as it is by default for models with Mamba layers before vLLM 0.28"
	if isAssumed {
		r.addNote(tunable.PrefixCaching, fact+", because the run assumes vLLM %s%s.", r.assumedVersion, imageAdvice.Tail())
	} else {
		r.addRoutineNote(tunable.PrefixCaching, fact+".")
	}
}

// yieldAssumedVersion takes back an assumed version, with its keys and notes, if a description of the
// servers has their version.
func (s serverKeySync) yieldAssumedVersion(description *serverDescription) {
	if !s.hasAssumedVersion || description.servers.Version == "" {
		return
	}

	record := *s.commandRecord
	record.Notes = maps.Clone(record.Notes)

	// Only the keys that follow from the version have a note under their name.
	followsFromVersion := func(key string) bool {
		common := toCommonKey(key)
		return (common == rulesKey || common == tunable.PrefixCaching) && record.Notes[common] != nil
	}
	for _, key := range record.Keys {
		if followsFromVersion(key) && !s.isOverridden(key) {
			s.config.unsetKey(key)
		}
	}
	record.Keys = slices.DeleteFunc(slices.Clone(record.Keys), followsFromVersion)
	delete(record.Notes, rulesKey)
	delete(record.Notes, tunable.PrefixCaching)

	s.commandRecord = &record
	s.Version = ""
	s.hasAssumedVersion = false
}

// WeighAssumedVersion returns the findings of a run of c, in which the note on an assumed version has become a caution
// if that version decides whether the servers start. where names that run among others, or is "".
//
// It resolves c once for each other version, so a search calls it only for its answer.
func (c *Config) WeighAssumedVersion(findings metrics.Findings, where string) metrics.Findings {
	if c.userServers.commandRecord == nil {
		return findings
	}

	notes := c.serverSync().effectiveRecord().Notes[rulesKey]
	i := slices.IndexFunc(findings, func(f metrics.Finding) bool {
		return slices.ContainsFunc(notes, func(note string) bool { return strings.HasSuffix(f.Text, note) })
	})
	if i < 0 {
		return findings
	}

	consequence := c.describeStartByVersion()
	if consequence == "" {
		return findings
	}

	findings = slices.Clone(findings)
	findings[i].Weight = metrics.Caution
	findings[i].Text = human.Join(": ", where, consequence) + " " + notes[0]
	return findings
}

// describeStartByVersion returns a sentence if the engine's version decides whether the servers start, and otherwise "".
func (c *Config) describeStartByVersion() string {
	if c.serverSync().startupFindings(c.pools()) != nil { // these failures hold in every version
		return ""
	}

	starts := !slices.ContainsFunc(c.planWithoutFindings().Pools, func(p simulate.Pool) bool {
		return p.Refusals() != nil
	})

	retry := c.retrier()
	var oppositeRules []string
	for _, rules := range releases.RuleSetsOf(c.Engine.Backend) {
		if rules == c.Engine.Rules {
			continue
		}

		// An error other than a shortage of memory says only that Reprise lacks a setting for those rules.
		pools, err := retry(map[string]any{rulesKey: rules})
		isRefused := slices.ContainsFunc(pools, func(p deploy.RetriedPool) bool {
			return p.Shortage != nil || (err == nil && p.Refusals() != nil)
		})
		if (starts && isRefused) || (!starts && !isRefused && err == nil) {
			oppositeRules = append(oppositeRules, rules)
		}
	}

	if oppositeRules == nil {
		return ""
	}
	return fmt.Sprintf("Under the rules of %s, the server would %sstart.",
		strings.Join(oppositeRules, " or "), textIf(starts, "not "))
}
