package formats

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

var traceName = regexp.MustCompile(`(?i)^[^.].*\.(jsonl?|ndjson|traj|csv|tsv|parquet)(\.gz|\.zst)?$`)

// expand replaces each directory by the trace files in and below it, sorted by name.
func expand(paths []string) (files []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() || path == "-" {
			files = append(files, path)
			continue
		}
		before := len(files)
		err := filepath.WalkDir(path+string(filepath.Separator), func(file string, e os.DirEntry, err error) error {
			if err == nil && !e.IsDir() && traceName.MatchString(e.Name()) {
				files = append(files, file)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		if len(files) == before {
			return nil, fmt.Errorf("%s: is a directory without .json, .jsonl, .traj, .csv or .parquet files, expected a trace", path)
		}
	}
	return files, nil
}
