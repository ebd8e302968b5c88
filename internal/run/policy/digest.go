package policy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/reprise-sim/reprise/internal/files/input"
)

// Digest identifies the command, and the present content of the files that it names or finds on PATH.
// Files that the program opens by itself, such as imported modules, are not covered.
func (p *Program) Digest() (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%q\n", p.command)
	for _, file := range p.files {
		f, err := os.Open(file.Path)
		if err != nil {
			return "", err
		}
		n, err := io.Copy(h, f)
		f.Close()
		if err != nil {
			return "", err
		}
		fmt.Fprintf(h, "\n%d\n", n)
	}
	return fmt.Sprintf("sha256:%x", h.Sum(nil)), nil
}

// filesOf returns the present state of the files of a command. A log is taken to be its output.
func filesOf(command string) (files []input.Stamp) {
	for _, path := range append(namedFiles(command), programsOnPath(command)...) {
		if filepath.Ext(path) != ".log" {
			files = append(files, input.StampOf(path))
		}
	}
	return files
}

// launcher matches the programs that only start another. They differ between machines on which a policy
// is the same.
var launcher = regexp.MustCompile(`^(python[0-9.]*|pypy[0-9.]*|uvx?|poetry|pipx|conda|node|npx|deno|bun|ruby|perl|java|julia|Rscript|go|cargo|(ba|da|z)?sh|env|exec|nice|nohup|stdbuf|taskset|time|timeout|tee)$`)

// programsOnPath returns for each simple command the first of its words that PATH finds, other than a launcher.
func programsOnPath(command string) (files []string) {
	file, err := syntax.NewParser().Parse(strings.NewReader(command), "")
	if err != nil {
		return nil
	}
	config := expansion()
	search := os.Getenv("PATH")
	syntax.Walk(file, func(n syntax.Node) bool {
		call, ok := n.(*syntax.CallExpr)
		if !ok {
			return true
		}
		for _, a := range call.Assigns {
			if a.Name.Value == "PATH" {
				search, _ = expand.Literal(config, a.Value) // a substitution cannot be followed
			}
		}
		arguments, _ := expand.Fields(config, call.Args...)
		if path := firstOnPath(arguments, search); path != "" {
			files = append(files, path)
		}
		return true
	})
	return files
}

func firstOnPath(arguments []string, search string) string {
	for _, word := range arguments {
		if launcher.MatchString(filepath.Base(word)) {
			continue
		}
		if word == "cd" || word == "-m" || filepath.Base(word) != word {
			break // the rest are the arguments of a named file
		}
		for _, dir := range filepath.SplitList(search) {
			if path, err := exec.LookPath(cmp.Or(dir, ".") + string(filepath.Separator) + word); err == nil {
				return path
			}
		}
		if info, err := os.Stat(word); err == nil && info.Mode().IsRegular() {
			break
		}
	}
	return ""
}

func expansion() *expand.Config {
	return &expand.Config{Env: expand.ListEnviron(os.Environ()...), ReadDir2: os.ReadDir}
}

// namedFiles lists the regular files that the arguments and variables of a shell command name: as a whole,
// after "=", or as a Python module after -m. It looks in the working directory and in those of cd.
func namedFiles(command string) (files []string) {
	dirs, previous := []string{""}, ""
	for _, w := range words(command) {
		_, value, _ := strings.Cut(w, "=")
		names := []string{w, value}
		switch module := strings.ReplaceAll(w, ".", "/"); previous {
		case "-m":
			names = append(names, module+".py", module+"/__main__.py", module+"/__init__.py")
		case "cd":
			dirs = append(dirs, w)
		}
		previous = w
		for _, name := range names {
			for _, dir := range dirs {
				path := filepath.Join(dir, name)
				if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
					files = append(files, path)
				}
			}
		}
	}
	return files
}

// words expands the words of a shell command without running any part of it. It omits the targets of
// output redirections.
func words(command string) (all []string) {
	file, err := syntax.NewParser().Parse(strings.NewReader(command), "")
	if err != nil {
		return strings.Fields(command)
	}
	config := expansion()
	syntax.Walk(file, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Redirect:
			return n.Op == syntax.RdrIn
		case *syntax.Word:
			fields, _ := expand.Fields(config, n) // a substitution is an error, and its words follow
			all = append(all, fields...)
		}
		return true
	})
	return all
}
