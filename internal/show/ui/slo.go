package ui

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/keys"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/metrics"
	"github.com/reprise-sim/reprise/internal/results/study"
)

// sloRow is a limit on a latency, and the statistic to which it applies. The limit's field is named after the latency.
type sloRow struct{ limit, statistic formField }

var itlField = formField{
	name:  "itl",
	label: "Single gaps (ITL)",
	unit:  "ms",
	help:  "Inter-token latency: how long an answer may stall between two tokens",
}

var sloRows = []sloRow{
	{limit: ttftField, statistic: statisticField(ttftField, "")},
	{limit: tpotField, statistic: statisticField(tpotField, "")},
	{limit: itlField, statistic: statisticField(itlField, "p99")},
}

// statisticField returns the menu beside a limit. Without an example, it also offers a plain limit.
func statisticField(limit formField, example string) formField {
	options := plainOptions("mean", "median", "p90", "p95", "p99", "p99.9", "max")
	if example == "" {
		options = slices.Insert(options, 0, menuOption{text: "each request"})
	}
	return formField{
		name:            limit.name + "_statistic",
		label:           strings.ToUpper(limit.name) + " limit is for",
		example:         example,
		required:        example != "",
		options:         options,
		allowsAnyNumber: true,
		pattern:         statisticPattern,
		help:            "A statistic is the mean, the median, the max or a percentile such as p95",
	}
}

var statisticPattern = lazyregexp.New(`^(mean|median|max|p100|p[1-9]\d?(\.\d{1,6})?)$`)

func sloFields() (fields []formField) {
	for _, row := range sloRows {
		fields = append(fields, row.limit, row.statistic)
	}
	return fields
}

// plainLimit returns the value of a limit's field, or "" if that applies to a statistic.
func (v formValues) plainLimit(limit formField) string {
	for _, row := range sloRows {
		if row.limit.name == limit.name && v.get(row.statistic) != "" {
			return ""
		}
	}
	return v.get(limit)
}

// limitOnPercentile returns the plain limit of a field if it judges the percentile that the trials report, and otherwise "".
func (v formValues) limitOnPercentile(limit formField) string {
	target := study.Target{SLA: &metrics.SLA{}, Attain: toNumber(v.get(attainField)) / 100}
	if !target.JudgesPercentile() {
		return ""
	}
	return v.plainLimit(limit)
}

func (v formValues) hasPlainLimits() bool {
	return v.plainLimit(ttftField)+v.plainLimit(tpotField) != ""
}

const objectivesKey = "sla.objectives"

// sloTargets returns the value of --slo: the form's limits, and the objectives of a setup's file that have no field.
func (cf *checkedForm) sloTargets(setupLetter string) (targets string) {
	add := func(statistic, metric, limitMs string) {
		targets = human.Join(",", targets, human.Join("_", statistic, metric)+"<="+limitMs+"ms")
	}
	for _, row := range sloRows {
		if limitMs := cf.get(row.limit); limitMs != "" {
			add(cf.get(row.statistic), row.limit.name, limitMs)
		}
	}

	for _, file := range cf.filesBySlot[settingsSlot.forSetup(setupLetter).name] {
		for _, setting := range file.settings {
			for _, o := range objectivesIn(setting) {
				add(o.Statistic, o.Metric, formatDecimal(o.LimitMs))
			}
		}
	}
	return targets
}

// objectivesIn returns the objectives that a setting lists. It returns nil for any other key, and for an invalid list,
// which is left for the program to refuse.
func objectivesIn(setting study.Member) (objectives []metrics.Objective) {
	if setting.Key != objectivesKey {
		return nil
	}
	decoder := json.NewDecoder(strings.NewReader(string(setting.Value)))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&objectives) != nil || new(metrics.SLA{Objectives: &objectives}).Validate() != nil {
		return nil
	}
	return objectives
}

// importObjectives moves each objective of a file into the row of its latency, if that row is free. It returns the
// settings without those objectives.
func (v formValues) importObjectives(settings study.Object) (remaining study.Object) {
	isFree := func(row sloRow) bool {
		return v.get(row.limit) == "" && !slices.ContainsFunc(settings, func(s study.Member) bool {
			return row.limit.setsKey(s.Key)
		})
	}

	// An unset limit would otherwise take a row.
	settings = slices.DeleteFunc(settings, func(s study.Member) bool {
		return keys.Within(s.Key, "sla") && gjson.ParseBytes(s.Value).Type == gjson.Null
	})
	for _, setting := range settings {
		objectives := objectivesIn(setting)
		if objectives == nil {
			remaining = append(remaining, setting)
			continue
		}

		var withoutRow []metrics.Objective
		for _, o := range objectives {
			i := slices.IndexFunc(sloRows, func(row sloRow) bool { return row.limit.name == o.Metric && isFree(row) })
			if i < 0 || v.isBatch() {
				withoutRow = append(withoutRow, o)
				continue
			}
			v.set(sloRows[i].limit, formatDecimal(o.LimitMs))
			v.set(sloRows[i].statistic, o.Statistic)
		}
		if withoutRow != nil {
			remaining.Add(objectivesKey, withoutRow)
		}
	}
	return remaining
}
