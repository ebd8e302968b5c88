package cli

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// checkoutCommit returns HEAD of the checkout that this file was compiled in, or "" if it no longer
// exists. It is the fallback for "go run" and builds without VCS stamping, and ignores uncommitted
// changes.
func checkoutCommit() string {
	_, file, _, _ := runtime.Caller(0)
	return checkoutCommitOf(file)
}

// checkoutCommitOf returns HEAD of the checkout that holds a file. With -trimpath the compiler records
// no absolute path, and the result is "".
func checkoutCommitOf(file string) string {
	if !filepath.IsAbs(file) {
		return ""
	}
	for dir := filepath.Dir(file); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if git := gitDir(dir); git != "" {
			return resolveGitHead(git)
		}
	}
	return ""
}

// gitDir returns the git directory of dir, or "" if dir is not a checkout. In a linked worktree,
// .git is a file that holds the path.
func gitDir(dir string) string {
	path := filepath.Join(dir, ".git")
	if info, err := os.Stat(path); err != nil || info.IsDir() {
		if err != nil {
			return ""
		}
		return path
	}

	linkedDir, ok := strings.CutPrefix(firstLine(path), "gitdir: ")
	if ok && !filepath.IsAbs(linkedDir) {
		linkedDir = filepath.Join(dir, linkedDir)
	}
	return linkedDir
}

// resolveGitHead returns the commit of HEAD in the git directory dir, or "" if it cannot be found.
func resolveGitHead(dir string) string {
	head := firstLine(filepath.Join(dir, "HEAD"))
	ref, isSymbolic := strings.CutPrefix(head, "ref: ")
	if !isSymbolic {
		return head
	}

	// Only a linked worktree has the file commondir, which leads to the shared refs.
	if common := firstLine(filepath.Join(dir, "commondir")); common != "" {
		dir = filepath.Join(dir, common)
	}
	if commit := firstLine(filepath.Join(dir, filepath.FromSlash(ref))); commit != "" {
		return commit
	}

	// A ref without a file of its own is a line of packed-refs.
	packed, err := os.ReadFile(filepath.Join(dir, "packed-refs"))
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(packed)) {
		if commit, ok := strings.CutSuffix(strings.TrimSpace(line), " "+ref); ok {
			return commit
		}
	}
	return ""
}

// firstLine returns the first line of a file, or "" if it cannot be read.
func firstLine(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(string(text), "\n")
	return strings.TrimSpace(line)
}
