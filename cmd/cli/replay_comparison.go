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

// comparedPrediction is a replay's prediction, as the base side, beside its measurement.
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

// printReplayJSON prints a result, with the member "prediction" unless that is nil.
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
	return printJSON(w,
		json.RawMessage(slices.Concat(openResult, []byte(`,"prediction":`), comparison, []byte("}"))))
}

// fitAdvice says how to correct the prediction by the measurement in dir, which is "" if that was not kept.
func (f *replayFlags) fitAdvice(dir string) string {
	switch {
	case dir == "":
		return `with --out DIR, "reprise fit --requests" corrects the prediction`
	case f.policyCommand.Command != "": // the prediction's configuration loads only with its program
		return `"reprise fit --requests" corrects the prediction`
	}

	command := "reprise fit --requests " + shell.Quote(dir) + " --config " + shell.Quote(f.predictedDir)
	if pools := f.config.Plan().Pools; len(pools) == 1 && pools[0].Instances > len(f.settings.Targets) {
		command += fmt.Sprint(" --instances ", pools[0].Instances) // fit asks what a single target stood for
	}
	return command + " --out " + shell.Quote(fittedFileBeside(dir))
}

// fittedFileBeside names the file for a run's correction. Inside the run's folder, it would make --overwrite refuse that folder.
func fittedFileBeside(dir string) string {
	dir = filepath.Clean(dir)
	if name := filepath.Base(dir); name == "." || name == ".." {
		return filepath.Join(dir, "..", defaultFitFile)
	}
	return dir + "-" + defaultFitFile
}
