package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/reprise-sim/reprise/internal/files/draft"
	"github.com/reprise-sim/reprise/internal/recommend"
)

// editedFile is the file of --deployment-out.
type editedFile struct{ path string }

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
	var want string
	switch {
	case len(f.keys.deployments) == 0:
		return errors.New(`--deployment-out: want --deployment as well; "reprise init" writes examples/deployments to start from`)
	case e.path == "" || e.path == "-":
		want = "want a file, because the text keeps your secrets"
	case f.out != "" && isWithin(e.path, f.out):
		want = "is inside --out: want another place, because the file keeps your secrets and results are passed on"
	case err != nil || !folder.IsDir():
		want = "its folder does not exist: want one that does"
	case exists && !info.Mode().IsRegular():
		want = "is not a regular file: want another name"
	case exists && !f.overwrite:
		want = "exists: want another name, or --overwrite"
	default:
		return nil
	}
	return fmt.Errorf("--deployment-out: %q: %s", e.path, want)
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
		return fmt.Errorf("--deployment-out: %s was not written: %w; make the listed changes by hand", e.path, a.NotEdited)
	}
	set, err := draft.New(e.path)
	if err != nil {
		return err
	}
	defer set.Discard()
	if err := os.WriteFile(set.Path(), a.Edited, 0o600); err != nil {
		return fmt.Errorf("--deployment-out: %s: %w", e.path, errors.Unwrap(err))
	}
	if err := set.Publish(e.path); err != nil {
		return err
	}
	a.Deployment.Written = e.path
	return nil
}
