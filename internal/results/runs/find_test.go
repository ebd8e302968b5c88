package runs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAStudyInPlaceOfARunIsRefusedWithTheWayToOne(t *testing.T) {
	for files, want := range map[string]string{
		"recommendation.json config.yaml":    "reprise simulate DIR --out NEW",
		"recommendation.json":                "reprise simulate with that trial's settings",
		"sweep.json results.csv config.yaml": "reprise simulate with that trial's settings",
	} {
		dir := t.TempDir()
		names := strings.Fields(files)
		for _, name := range names {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		for _, path := range []string{dir, filepath.Join(dir, names[0])} {
			_, err := Find(path)
			if err == nil || !strings.Contains(err.Error(), strings.Replace(want, "DIR", dir, 1)) {
				t.Errorf("%s with %s: %v: want %q", path, files, err, want)
			}
		}
	}
}
