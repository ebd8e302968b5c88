package study

import (
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/internal/text/shell"
)

// HowToRun tells the user how to get a single run out of a study, given the study's folder or result file. It returns
// "" for any other path.
func HowToRun(path string) string {
	if name := filepath.Base(path); name == SweepFile || name == RecommendationFile {
		path = filepath.Dir(path)
	}
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(path, name))
		return err == nil
	}
	switch {
	case has(RecommendationFile) && has(ConfigFile):
		return "Make a run of its best fleet: reprise simulate " + shell.Quote(filepath.Join(path, ConfigFile)) + " --out NEW"
	case has(RecommendationFile), has(SweepFile):
		return "To get a run of one trial, use reprise simulate with that trial's settings and --out NEW."
	}
	return ""
}
