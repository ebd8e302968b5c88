// Package retokenize converts the text of a trace to a model's tokens.
//
// A [Target] turns a task with messages into a task with the token ids that a server for that model
// would see. Nodes, dependencies and times are unchanged. [Trace] converts a whole trace and reports
// the token counts. The package is independent of file formats and servers.
package retokenize

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"strings"
	"time"

	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
	"github.com/reprise-sim/reprise/internal/models/hub"
	"github.com/reprise-sim/reprise/internal/trace/tokenize"
)

// Target is the model to tokenize for.
type Target struct {
	Name    string // for the header of the trace; may be empty
	Context int    // maximum tokens of prompt plus output, or 0 for no limit
	Reject  bool   // skip tasks with a rejected call instead of failing

	model        *tokenize.Model
	memo         *tokenize.Memo // for all tasks, since a log has each turn of a conversation in a task of its own
	transcript   *tokenize.Transcript
	templateGaps templateGaps
	endOfTurn    string // what the template writes after a reply
	convertsLog  bool   // the source is a request log
}

// Open reads a model's folder. template is the path of a Jinja file that replaces the model's chat template, or "". day
// is the date for templates that print today's date.
func Open(dir, template string, day time.Time) (*Target, error) {
	var source []byte
	if template != "" {
		var err error
		source, err = textfile.ReadFile(template)
		if err != nil {
			return nil, err
		}
		if len(source) == 0 {
			return nil, usererr.New("the template %s is empty", template).
				Remedy("Name a file that holds a Jinja chat template.")
		}
	}

	if filepath.Base(dir) == "tokenizer.json" {
		dir = filepath.Dir(dir)
	}
	dir = hub.TokenizerFolder(dir)
	model, err := tokenize.OpenWithTemplate(dir, string(source))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, usererr.New("there is no tokenizer.json in %s", dir).
			Remedy("Name the local folder of a downloaded Hugging Face model, or a model in your Hugging Face cache.")
	}
	if err != nil {
		return nil, err
	}

	context := cmp.Or(
		readContextLength(dir, "config.json",
			"max_position_embeddings", "text_config.max_position_embeddings", "n_positions"),
		readContextLength(dir, "tokenizer_config.json", "model_max_length"))
	transcript := model.Transcript(day)
	return &Target{
		Context:      context,
		model:        model,
		memo:         new(tokenize.Memo),
		transcript:   transcript,
		templateGaps: probeTemplate(transcript),
		endOfTurn:    endOfTurn(transcript),
	}, nil
}

func endOfTurn(t *tokenize.Transcript) string {
	// The error of a broken template is reported later, when a call is converted.
	text, _ := t.Output([]byte(`{"role":"assistant","content":"probe"}`), nil)
	_, end, _ := strings.Cut(text, "probe")
	return end
}

// readContextLength returns the first context length that a file defines, or 0. transformers writes 1e30 for an
// unknown length.
func readContextLength(dir, file string, keys ...string) int {
	text, err := textfile.ReadFile(filepath.Join(dir, file))
	if err != nil {
		return 0
	}
	for _, key := range keys {
		if v := laxjson.Get(text, key); v.Num >= 1 && v.Num <= math.MaxInt32 {
			return int(v.Num)
		}
	}
	return 0
}

// TemplateDate returns the first of texts that parses as YYYY-MM-DD. It falls back to a fixed date, which keeps
// runs reproducible.
func TemplateDate(texts ...string) time.Time {
	for _, text := range texts {
		if day, err := time.Parse(time.DateOnly, text); err == nil {
			return day
		}
	}
	return time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
}
