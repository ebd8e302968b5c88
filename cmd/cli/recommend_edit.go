package cli

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/files/atomicfile"
	"github.com/reprise-sim/reprise/internal/files/input"
	"github.com/reprise-sim/reprise/internal/questions/recommend"
	"github.com/reprise-sim/reprise/internal/questions/sweep"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// editedFile is the file of --deployment-out. A hidden file beside it holds the checksum of the text that
// a search may replace unasked: its own earlier output, or the text that --overwrite has given to a search
// that was then stopped.
type editedFile struct {
	path    string
	inPlace bool        // it is the one file of --deployment
	before  input.Stamp // its state before the deployment was read
}

func (e *editedFile) checksumPath() string {
	return filepath.Join(filepath.Dir(e.path), "."+filepath.Base(e.path)+".sha256")
}

// checksum returns the line that sha256sum prints for the file as it is now.
func (e *editedFile) checksum() []byte {
	text, _ := os.ReadFile(e.path) // a file that cannot be read has the checksum of no output
	return []byte(sweep.ChecksumLine(filepath.Base(e.path), text))
}

func (e *editedFile) isOwn() bool {
	stored, _ := os.ReadFile(e.checksumPath()) // without it, the file is the user's
	return bytes.Equal(stored, e.checksum())
}

func (e *editedFile) add(cmd *cobra.Command) {
	defer beginGroup(cmd, resultGroup)()
	cmd.Flags().StringVar(&e.path, "deployment-out", "", "write the file of --deployment, with the best fleet's values, to `FILE`")
}

// check refuses a path that cannot or must not be written, before the search begins.
func (e *editedFile) check(cmd *cobra.Command, f *runFlags) error {
	if !cmd.Flags().Changed("deployment-out") {
		return nil
	}
	info, err := os.Lstat(e.path)
	exists := err == nil
	folder, err := os.Stat(filepath.Dir(e.path))
	switch {
	case len(f.keys.deployments) == 0:
		return usererr.Needs("--deployment-out", "a deployment to edit").
			Remedy(`Add --deployment FILE. "reprise init" writes examples/deployments to start from.`)
	case e.path == "" || e.path == "-":
		return usererr.Invalid("--deployment-out", e.path, "a file").
			Remedy("Name a file. The edited deployment keeps your secrets, so it is never printed.")
	case f.out != "" && isWithin(e.path, f.out):
		return usererr.New("--deployment-out %s cannot be inside --out", e.path).
			Because("the file keeps your secrets, and results are passed on").
			Remedy("Name a file outside %s.", f.out)
	case err != nil || !folder.IsDir():
		return usererr.New("the folder of --deployment-out %s does not exist", e.path).
			Remedy("Create the folder %s, or name a file in another one.", filepath.Dir(e.path))
	case exists && !info.Mode().IsRegular():
		return usererr.New("--deployment-out %s is not a regular file", e.path).Remedy("Choose another name.")
	case exists && !f.overwrite && !e.isOwn():
		return usererr.New("the file %s already exists, and was edited or is not from reprise recommend", e.path).
			Remedy("Choose another --deployment-out, or add --overwrite.")
	}

	e.before = input.StampOf(e.path)
	e.inPlace = len(f.keys.deployments) == 1 && resolved(f.keys.deployments[0]) == resolved(e.path)
	return nil
}

// claim refuses a file that the search has read, unless it is edited in place. Otherwise it notes that an
// existing file may be replaced, so that a stopped search can go on without --overwrite.
func (e *editedFile) claim(cmd *cobra.Command, traces []string) error {
	if e.path == "" || !exists(e.path) {
		return nil
	}
	if slices.ContainsFunc(traces, func(trace string) bool { return isWithin(e.path, trace) }) {
		return isInput("deployment-out", e.path)
	}
	if !e.inPlace {
		if err := checkNoInput(cmd, "deployment-out", e.path); err != nil {
			return err
		}
	}
	if !cmd.Flags().Changed("out") { // no trials are kept
		return nil
	}
	return atomicfile.WriteFile(e.checksumPath(), e.checksum())
}

// isWithin reports whether a path is a folder or lies below it. Neither need exist.
func isWithin(path, folder string) bool {
	relative, err := filepath.Rel(resolved(folder), resolved(path))
	return err == nil && filepath.IsLocal(relative)
}

// resolved returns an absolute path without the links in its existing part.
func resolved(path string) string {
	path, _ = filepath.Abs(path) // without a working directory, nothing can be written either
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolved(parent), filepath.Base(path))
	}
	return path
}

// write stores the edited text for its owner alone, and records that in the answer.
func (e *editedFile) write(a *recommend.Answer) error {
	if e.path == "" || a.Best == nil {
		return nil
	}
	if a.NotEdited != nil {
		return usererr.New("--deployment-out %s was not written: %w", e.path, a.NotEdited).
			Remedy("Make the listed changes by hand.")
	}
	if e.before.Changed() {
		return usererr.New("--deployment-out %s was not written, because it has changed during the search", e.path).
			Remedy("Make the listed changes by hand, or search again.")
	}
	set, err := atomicfile.New(e.path)
	if err != nil {
		return err
	}
	defer set.Discard()
	if err := os.WriteFile(set.Path(), a.Edited, 0o600); err != nil {
		return usererr.New("--deployment-out %s cannot be written: %w", e.path, errors.Unwrap(err))
	}
	if err := set.Publish(e.path); err != nil {
		return err
	}
	a.Deployment.Written = e.path
	if e.inPlace { // the file is the user's again
		_ = os.Remove(e.checksumPath()) // it need not exist
		return nil
	}
	return atomicfile.WriteFile(e.checksumPath(), e.checksum())
}
