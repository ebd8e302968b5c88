package record

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/trace/experts"
)

// Total time to wait for route tables. A server writes a call's table on its next scheduling step,
// which can take a while under load.
const (
	firstTable = time.Second      // the server may not write any
	moreTables = 15 * time.Second // once one has been found
)

// tables reads the expert ids that the vLLM plug-in saves, one file per call (integrations/vllm,
// REPRISE_RECORD_ROUTES=all).
type tables struct {
	dir     string // "" if there is none
	began   time.Time
	cancel  <-chan struct{} // closed to stop waiting
	read    []string        // files used in the trace
	missed  int             // finished calls without a file
	hurried bool            // cancel ended the wait for a file
	// impossible counts, for each response, the rows that were dropped because they named an expert twice.
	impossible map[string]int
}

// of returns the table for a response id. It polls for the file, and returns nil if that does not come in time.
func (t *tables) of(response string) (*experts.Table, error) {
	if t.dir == "" || response == "" {
		return nil, nil
	}
	for {
		for _, prompt := range []string{"", "-0", "_0"} { // how vLLM numbers prompts of one request
			path := filepath.Join(t.dir, tableName(response+prompt)+".npy")
			file, err := os.ReadFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return nil, err
			}
			table, err := experts.DecodeNPY(file)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			t.impossible[response] = dropImpossible(table, 0)
			t.read = append(t.read, path)
			return table, nil
		}
		patience := firstTable
		if t.read != nil {
			patience = moreTables
		}
		if time.Since(t.began) > patience {
			return nil, nil
		}
		select {
		case <-t.cancel:
			t.hurried = true
			return nil, nil
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// tableName turns a request id into a file name, replacing unsafe characters with _.
func tableName(request string) string {
	name := []rune(request)
	for i, c := range name {
		isDigit := '0' <= c && c <= '9'
		isLetter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !isDigit && !isLetter && !strings.ContainsRune("_.-", c) {
			name[i] = '_'
		}
	}
	return string(name[:min(len(name), 200)])
}
