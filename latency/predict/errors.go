package predict

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/setting"
)

// settingError attributes err to a setting. An error with several lines gives a [setting.Error] for each.
func settingError(field string, value any, err error) error {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return &setting.Error{Field: field, Value: value, Want: fmt.Sprintf("a file that can be read: %v", path.Err), Cause: err}
	}
	if unknown, ok := errors.AsType[*invalid.Name](err); ok && unknown.Name == value {
		return &setting.Error{Field: field, Value: value, Want: unknown.Want, Cause: err}
	}
	if size, ok := errors.AsType[*invalid.Layout](err); ok { // its key may lie in another section, so the caller needs the type
		_, name, _ := strings.Cut(size.Key, ".")
		return &setting.Error{Field: name, Cause: err}
	}
	var p setting.Problems
	for line := range strings.SplitSeq(err.Error(), "\n") {
		p.Add(&setting.Error{Field: field, Value: value, Cause: errors.New(line)})
	}
	return p.Err()
}
