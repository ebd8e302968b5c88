package measurement

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// readAdjacentSettings reads the JSON or YAML file in which a tool keeps the settings of a result.
// A missing file is not an error.
func readAdjacentSettings(resultPath, name string) (gjson.Result, error) {
	text, err := textfile.ReadFile(filepath.Join(filepath.Dir(resultPath), name))
	if errors.Is(err, fs.ErrNotExist) {
		return gjson.Result{}, nil
	}
	if err == nil && strings.HasSuffix(name, ".yaml") {
		text, err = yaml.YAMLToJSON(text)
	}

	text = textfile.RepairJSON(text)
	settings := laxjson.Parse(text)
	isComplete := settings.IsObject() && strings.HasSuffix(strings.TrimSpace(string(text)), "}")
	if err != nil || !isComplete { // The parser's message would quote the file, which may hold an API key.
		return settings, usererr.New("the %s beside it cannot be read as a JSON object", name).
			Remedy("Restore that file as the benchmark wrote it.")
	}
	return settings, nil
}

// enabledOptions returns those of the options that are on, in JSON or as Python prints them.
func enabledOptions(v gjson.Result, options ...string) []string {
	return slices.DeleteFunc(options, func(option string) bool {
		return slices.Contains([]string{"", "0", "[]", "false", "False", "None"}, v.Get(option).String())
	})
}

// otherMedia returns those of "video" and "audio" for which a summary has a metric above 0.
func otherMedia(v gjson.Result, metric string) []string {
	return slices.DeleteFunc(
		[]string{"video", "audio"},
		func(medium string) bool { return positiveNumber(v, medium+"."+metric) == 0 },
	)
}

// warnOfUnmodelled adds findings for the settings of a benchmark that its simulated requests do not follow. reuse is
// the result's reuse after --shared-prefix has been applied.
func (l *Load) warnOfUnmodelled(r *benchmarkResult, reuse prefixReuse) {
	if len(reuse.unmodelledSharing) > 0 && reuse.cachedFraction == 0 {
		l.Findings.Add("reuse_differs",
			"%s was measured with %s, whose cache hits are not simulated and count as speed: have the server report its cached tokens.",
			l.Name, strings.Join(reuse.unmodelledSharing, ", "))
	}
	if len(r.unmodelledSettings) > 0 {
		l.Findings.Add("description_in_doubt",
			"%s was measured with %s, which the simulated requests lack: measure without that.",
			l.Name, strings.Join(r.unmodelledSettings, ", "))
	}
}
