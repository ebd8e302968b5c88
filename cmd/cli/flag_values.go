package cli

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-sim/reprise/config"
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/servers/servercmd"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/latency/predict"
	"github.com/reprise-sim/reprise/setting"
	"github.com/reprise-sim/reprise/trace/sheet"
)

// assignmentsOf converts a value of a flag, or of its axis in --vary, to the assignments for which it is short.
// An error refers to the flag as [usererr.This].
func assignmentsOf(row tunable.Flag, text string) ([]config.Short, error) {
	value, err := keyValueOf(row, text)
	if err != nil {
		return nil, err
	}

	flag := "--" + row.Name
	assignment := config.Short{Flag: flag, Set: row.Key + "=" + value}
	switch row.Kind {
	case tunable.TasksOrTime, tunable.SLO: // these replace their whole section
		return []config.Short{{Flag: flag, Set: row.Key + "=null"}, assignment}, nil
	case tunable.GammaShape:
		return []config.Short{{Flag: flag, Set: "arrival.process=gamma"}, assignment}, nil
	case tunable.FittedFile:
		return []config.Short{{Flag: flag, Set: "latency.model=fitted"}, assignment}, nil
	}
	return []config.Short{assignment}, nil
}

// keyValueOf converts the value of a flag to the YAML of its key.
func keyValueOf(row tunable.Flag, text string) (string, error) {
	switch row.Kind {
	case tunable.Tokens:
		return expandTokenSuffix(text), nil
	case tunable.Text, tunable.Verbatim, tunable.FittedFile:
		return strconv.Quote(text), nil
	case tunable.Time, tunable.TimeOrSeconds:
		return timeInKeyUnit(row, text)
	case tunable.TimeOrPeak:
		return timeOrPeak(row, text)
	case tunable.TasksOrTime:
		if taskCount, err := strconv.Atoi(text); err == nil {
			return fmt.Sprintf("{tasks: %d}", taskCount), nil
		}
		seconds, err := timeInKeyUnit(row, text)
		return "{seconds: " + seconds + "}", err
	case tunable.Column:
		return columnSection(text)
	case tunable.SLO:
		return sloSection(text)
	}
	return text, nil
}

func timeOrPeak(row tunable.Flag, text string) (string, error) {
	if strings.EqualFold(text, string(setting.Peak)) {
		return string(setting.Peak), nil
	}

	seconds, err := timeInKeyUnit(row, text)
	if err != nil {
		return "", usererr.Invalid(usererr.This, text, "peak, or a time after the log's first request, such as 90s or 14h30m")
	}
	return seconds, nil
}

func timeInKeyUnit(row tunable.Flag, text string) (string, error) {
	duration, err := parseDuration(text, row.Kind == tunable.TimeOrSeconds)
	if err != nil {
		return "", err
	}
	if duration < 0 {
		return "", usererr.Invalid(usererr.This, duration, "at least 0s")
	}

	value := duration.Seconds()
	if row.Unit() == "ms" {
		value = durationMs(duration)
	}
	return strconv.FormatFloat(value, 'f', -1, 64), nil
}

// columnSection converts THING=FIELD to the section trace.column. It passes on a text that is such a section already.
func columnSection(text string) (string, error) {
	if strings.HasPrefix(text, "{") || !strings.Contains(text, "=") {
		return text, nil
	}

	columns := columnFlag{new(sheet.Columns)}
	err := columns.Set(text)
	return columns.String(), err
}

// sloSection converts a value of --slo to the section sla.
func sloSection(text string) (string, error) {
	targetsByClass := map[string][]string{}
	addSLOTargets(targetsByClass, text)
	slo, err := parseSLOTargets(targetsByClass)
	if err != nil {
		return "", err
	}

	section, err := json.Marshal(slo)
	return string(section), err
}

// tokensWithSuffix matches the forms of vLLM's human_readable_int, in which only a decimal suffix follows a fraction.
var tokensWithSuffix = regexp.MustCompile(`^\d{1,9}((\.\d{1,3})?[km]|[KM])$`)

var tokensBySuffix = map[byte]float64{'k': 1e3, 'm': 1e6, 'K': 1 << 10, 'M': 1 << 20}

// expandTokenSuffix turns 8k into 8000 and 8K into 8192. It passes any other text on.
func expandTokenSuffix(text string) string {
	if !tokensWithSuffix.MatchString(text) {
		return text
	}

	last := len(text) - 1
	number, _ := strconv.ParseFloat(text[:last], 64) // the pattern has checked it
	return strconv.FormatFloat(number*tokensBySuffix[text[last]], 'f', 0, 64)
}

// tokenCountValue lets a flag of any type take the suffixes of token counts.
type tokenCountValue struct{ pflag.Value }

func (v tokenCountValue) Set(text string) error { return v.Value.Set(expandTokenSuffix(text)) }

// acceptTokenSuffixes wraps the flags of cmd that count tokens, including those that it has defined itself.
func acceptTokenSuffixes(cmd *cobra.Command) {
	for _, row := range tunable.AllFlags() {
		if flag := cmd.Flags().Lookup(row.Name); flag != nil && row.Kind == tunable.Tokens {
			flag.Value = tokenCountValue{flag.Value}
		}
	}
}

// weightsOfFlag returns latency.weights for --weights, in the commands that read no configuration.
func weightsOfFlag(weights, modelName string) string {
	if model, err := new(predict.Loader).Model(modelName); err == nil && servercmd.RestatesFP8(weights, model) {
		return ""
	}
	return weights
}
