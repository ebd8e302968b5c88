// Page predicts every bundled measurement and writes docs/accuracy.md, accuracy/errors.md and the plots.
//
//	go run ./accuracy/internal/page docs            writes them
//	go run ./accuracy/internal/page -check docs     fails if they are not up to date
//
// Two recorded runs come from REPRISE_DATA. Without it, the check is skipped and writing fails.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"github.com/reprise-sim/reprise/accuracy"
	"github.com/reprise-sim/reprise/internal/outside"
)

func main() {
	check := flag.Bool("check", false, "compare, write nothing")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: page [-check] DIR")
		os.Exit(2)
	}
	if err := run(flag.Arg(0), *check); err != nil {
		fmt.Fprintln(os.Stderr, "page:", err)
		os.Exit(1)
	}
}

func run(dir string, check bool) error {
	if outside.Folder(outside.DataVariable) == "" {
		const why = "the page needs two recorded runs: set " + outside.DataVariable + " to the folder that holds them"
		if !check {
			return errors.New(why)
		}
		fmt.Println("accuracy: skipped:", why)
		return nil
	}
	files, err := files(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		path := f.name
		if !check {
			if err := os.WriteFile(path, f.text, 0o666); err != nil {
				return err
			}
			continue
		}
		if old, err := os.ReadFile(path); err != nil || !bytes.Equal(old, f.text) {
			return fmt.Errorf("%s is not up to date: make accuracy", path)
		}
	}
	return nil
}

// file is a generated file.
type file struct {
	name string
	text []byte
}

// files generates the pages and plots.
func files(docs string) ([]file, error) {
	cases, err := accuracy.Bundled()
	if err != nil {
		return nil, err
	}
	outcomes, err := accuracy.Predict(context.Background(), cases, accuracy.Options{Calibrated: true})
	if err != nil {
		return nil, err
	}
	p, err := parts(accuracy.Summarize(outcomes))
	if err != nil {
		return nil, err
	}
	summary, err := fill("accuracy.md", p)
	if err != nil {
		return nil, err
	}
	details, err := fill("errors.md", p)
	return []file{
		{filepath.Join(docs, "accuracy.md"), summary},
		{"accuracy/errors.md", details},
		{"accuracy/dense.svg", figure(outcomes, false)},
		{"accuracy/experts.svg", figure(outcomes, true)},
	}, err
}
