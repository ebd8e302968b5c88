package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/reprise-sim/reprise/internal/questions/logruns"
	"github.com/reprise-sim/reprise/internal/results/compare"
	reports "github.com/reprise-sim/reprise/internal/show/report"
	"github.com/reprise-sim/reprise/internal/text/shell"
	"github.com/reprise-sim/reprise/live"
	"github.com/reprise-sim/reprise/metrics"
)

// comparedPrediction compares a replay's prediction (the base side) with its measurement (the new side).
type comparedPrediction struct {
	comparison *compare.Result
	expected   *metrics.Expected // the ranges for real servers, or nil
}

// comparePrediction returns nil if the replay has no prediction, or no complete repetition.
func (f *replayFlags) comparePrediction(r *live.Result) (*comparedPrediction, error) {
	var measuredDirs []string
	for _, repetition := range r.Repetitions {
		if repetition.Dir != "" && !repetition.Info.Interrupted {
			measuredDirs = append(measuredDirs, repetition.Dir)
		}
	}
	if f.predictedDir == "" || measuredDirs == nil {
		return nil, nil
	}

	logs := logruns.Set{Tool: toolInfo()}
	defer logs.Close()
	sides, err := logs.Open([][]string{{f.predictedDir}, measuredDirs}, compare.Columns)
	if err != nil {
		return nil, err
	}
	compared, err := reports.Compare(sides[0], sides[1], compare.Options{SameWorkload: true})
	if err != nil {
		return nil, err
	}

	prediction := &comparedPrediction{comparison: compared.Results[0]}
	if summary := sides[0][0].Decode(); summary != nil {
		prediction.expected = summary.Expected
	}
	return prediction, nil
}

// printReplayJSON prints a result. A prediction that is not nil is added as the member "prediction".
func printReplayJSON(w io.Writer, r *live.Result, prediction *comparedPrediction) error {
	if prediction == nil {
		return printJSON(w, r)
	}

	result, err := json.Marshal(r)
	if err != nil {
		return err
	}
	comparison, err := json.Marshal(prediction.comparison)
	if err != nil {
		return err
	}

	openResult := result[:len(result)-len("}")]
	return printJSON(w, json.RawMessage(slices.Concat(openResult, []byte(`,"prediction":`), comparison, []byte("}"))))
}

// fitAdvice says how to correct the prediction with the measurement in dir. dir is "" if the run was not saved.
func (f *replayFlags) fitAdvice(dir string) string {
	switch {
	case dir == "":
		return `with --out DIR, "reprise fit --requests" corrects the prediction`
	case f.policyCommand.Command != "": // the prediction's configuration loads only with its program
		return `"reprise fit --requests" corrects the prediction`
	}

	command := "reprise fit --requests " + shell.Quote(dir) + " --config " + shell.Quote(f.predictedDir)
	if pools := f.config.Plan().Pools; len(pools) == 1 && pools[0].Instances > len(f.settings.Targets) {
		command += fmt.Sprint(" --instances ", pools[0].Instances) // fit needs the count behind a single target
	}
	return command + " --out " + shell.Quote(fittedFileBeside(dir))
}

// fittedFileBeside names the file for a run's correction. It lies outside the run's folder, because an extra file there
// would make --overwrite refuse the folder.
func fittedFileBeside(dir string) string {
	dir = filepath.Clean(dir)
	if name := filepath.Base(dir); name == "." || name == ".." {
		return filepath.Join(dir, "..", defaultFitFile)
	}
	return dir + "-" + defaultFitFile
}
