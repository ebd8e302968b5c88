package sweep

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/reprise-sim/reprise/trace/experts"
)

// Digest returns the name of a trial. It covers all that decides the outcome: the program, the resolved
// configuration, the content of the files that it reads, and the rules for scoring and aborting.
func (l *Lab) Digest(p *Point, abort bool) (string, error) {
	identity, err := p.resolved.Identity(l.content)
	if err != nil {
		return "", err
	}
	parts := []any{l.Build, json.RawMessage(identity), digestOf(p.trace), l.Target.WindowMs}
	policy, err := p.resolved.PolicyDigest() // anew for each trial, which starts the program as it is then
	if err != nil {
		return "", err
	}
	if policy != "" {
		parts = append(parts, policy)
	}
	if abort {
		parts = append(parts, l.Target.Attain)
	}
	for _, f := range p.trace.Report().Files {
		table, _ := l.content(experts.Find(f.Path)) // most traces have none
		parts = append(parts, table)
	}
	for i := range p.Plan.Pools { // a name may come from the user's catalogue
		s := &p.Plan.Pools[i].Latency
		gpu, _ := p.Base.Loader().GPU(s.GPU) // a pool need not name either
		model, _ := p.Base.Loader().Model(s.ModelName)
		if model != nil {
			parts = append(parts, model.Hidden, model.Vocab, model.TiedHead, model.Layers, model.Weights, model.Others, model.Positions, model.Cache)
		}
		parts = append(parts, fmt.Sprint(gpu))
	}
	return Digest(parts...)
}

// Digest hashes values that JSON can hold.
func Digest(parts ...any) (string, error) {
	text, err := json.Marshal(parts)
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16]), err
}

// content returns the digest of a file or a folder. It reads each once.
func (l *Lab) content(path string) (string, error) {
	read, _ := l.contents.LoadOrStore(path, sync.OnceValues(func() (string, error) { return Content(path) }))
	return read.(func() (string, error))()
}

// weightBytes is the size from which a file in a folder counts by its size alone. Such files are the
// weights in a model's folder, which no run reads.
const weightBytes = 256 << 20

// Content returns the digest of a file, or of the files in a folder and their names.
func Content(path string) (string, error) {
	root, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	sum := xxh3.New() // fast enough for the program itself
	err = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := os.Stat(name) // a model's folder may hold links
		if err != nil || !info.Mode().IsRegular() {
			if entry.IsDir() && name != root && entry.Name()[0] == '.' {
				return fs.SkipDir
			}
			return nil
		}
		relative, _ := filepath.Rel(root, name) // name lies below root
		fmt.Fprintln(sum, filepath.ToSlash(relative), info.Size())
		if name != root && info.Size() >= weightBytes {
			return nil
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(sum, f)
		return err
	})
	digest := sum.Sum128().Bytes()
	return hex.EncodeToString(digest[:]), err
}
