package traffic

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
	"github.com/reprise-sim/reprise/trace"
)

var (
	answerStart = regexp.MustCompile(`^\{[^\[]*"(resultType"|errorType"|result"\s*:\s*\[\s*\{\s*"(metric|values)")|^\{\s*"status"\s*:\s*"success"\s*,\s*"(warnings|infos)"`)
	pageLine    = regexp.MustCompile(`(?m)^\w*(vllm|sglang)[:_]\w+(\{.*\})? +[-+.\deE]+( \d+)?\r?$`)

	errNoMatrix = usererr.New("the answer has no samples over time").
			Remedy(`Query a range selector, such as {__name__=~"(vllm|sglang):.*"}[1h]`)
)

// readSaved streams the answers in a file. Only one that is no strict JSON, such as an edited one with comments, is
// held as a whole.
func readSaved(in *trace.Input, text io.Reader) (model.Matrix, error) {
	all, err := readAnswers(text)
	if err == nil {
		return all, nil
	}
	again, failure := in.Text()
	if failure != nil {
		return nil, failure
	}
	whole, failure := textfile.ReadAll(again)
	if failure != nil {
		return nil, err
	}
	return readAnswers(bytes.NewReader(textfile.JSON(whole)))
}

// readAnswers reads the saved answers of /api/v1/query in a text.
func readAnswers(r io.Reader) (all model.Matrix, err error) {
	for d := json.NewDecoder(r); ; {
		var a answer
		start, err := d.Token()
		if err == io.EOF {
			return all, nil
		}
		if start == json.Delim('{') {
			err = a.readMembers(d)
		}
		switch {
		case err != nil:
			return nil, usererr.New("the file is not a whole answer of Prometheus, because %.200s", jsonfield.Explain(err)).
				Remedy("Save the answer again, unchanged.")
		case a.failure != "":
			return nil, usererr.New("the file has no samples, because its query failed with %.200q", a.failure).
				Remedy("Correct the query, and save its answer again.")
		case len(a.warnings) > 0:
			return nil, refuseWarning(fmt.Sprintf("%.200s", a.warnings[0]))
		case a.resultType == "streams":
			return nil, usererr.New("this answer of Loki does not begin with the log of vLLM or SGLang").
				Remedy("Query only the containers of the engines.")
		case a.resultType != "matrix":
			return nil, errNoMatrix
		}
		all = append(all, a.used...)
	}
}

// answer is one saved answer. Most of its series have no role, so they are decoded one at a time.
type answer struct {
	failure, resultType string
	warnings            []string
	used                model.Matrix
	hasData             bool
}

// readMembers reads the rest of the answer's object, or of its data.
func (a *answer) readMembers(d *json.Decoder) error {
	return untilEnd(d, func() error {
		key, err := d.Token()
		switch key {
		case nil:
			return err
		case "error":
			return d.Decode(&a.failure)
		case "warnings":
			return d.Decode(&a.warnings)
		case "resultType":
			return d.Decode(&a.resultType)
		case "data", "result":
			start, err := d.Token()
			switch {
			case start == json.Delim('{') && !a.hasData:
				a.hasData = true
				return a.readMembers(d)
			case start == json.Delim('['):
				return untilEnd(d, func() error { return a.readSeries(d) })
			}
			return err
		}
		return d.Decode(new(json.RawMessage))
	})
}

func (a *answer) readSeries(d *json.Decoder) error {
	var text json.RawMessage
	if err := d.Decode(&text); err != nil {
		return err
	}
	if key, _ := splitName(gjson.GetBytes(text, "metric.__name__").Str); roles[key] == unknown {
		return nil
	}
	if !utf8.Valid(text) {
		return errors.New("a series is not valid UTF-8")
	}
	stream := &model.SampleStream{}
	a.used = append(a.used, stream)
	err := json.Unmarshal(text, stream)
	if number, ok := errors.AsType[*strconv.NumError](err); ok {
		return usererr.New("a sample has %s in place of a number", human.Printable(number.Num))
	}
	return err
}

// untilEnd reads each element of an open array or object, and then its end.
func untilEnd(d *json.Decoder, read func() error) error {
	for d.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

// ofAnswers reads samples in any order. A period without an end counts back from the last one.
func ofAnswers(matrix model.Matrix, s Selection) (*observation, error) {
	whole := frommetrics.Span{FromMs: math.MaxInt64, ToMs: math.MinInt64}
	for _, stream := range matrix {
		for _, v := range stream.Values {
			whole.FromMs = min(whole.FromMs, int64(v.Timestamp))
			whole.ToMs = max(whole.ToMs, int64(v.Timestamp))
		}
	}
	f := newFleet(s, s.span(whole))
	if err := f.add(matrix); err != nil {
		return nil, err
	}
	return f.observation()
}

// refusePage returns the error for one page of /metrics, with the means since its server started.
func refusePage(r io.Reader, s Selection) error {
	const givePrometheus = "Give the address of a Prometheus that scrapes it"
	refusal := usererr.New("one page of /metrics has no rate of requests, only totals")

	text, err := textfile.ReadAll(r)
	if err != nil {
		return err
	}
	var lines []byte // without types, so that each line is a metric of its own name
	for _, line := range pageLine.FindAll(text, -1) {
		lines = fmt.Appendf(lines, "%s\n", bytes.TrimSpace(line))
	}
	d := expfmt.SampleDecoder{Dec: expfmt.NewDecoder(bytes.NewReader(lines), expfmt.NewFormat(expfmt.TypeTextPlain)), Opts: &expfmt.DecodeOptions{}}
	f := newFleet(s, frommetrics.Span{})
	var sums counts
	for samples := (model.Vector{}); d.Decode(&samples) == nil; {
		for _, one := range samples {
			r := roleOf(one.Metric)
			if r.isGauge() || !f.selects(one.Metric) {
				continue
			}
			sums[r] += float64(one.Value)
			if r == promptSum && isSGLang(one.Metric) {
				sums[queried] += float64(one.Value)
			}
		}
	}
	if err := f.checkOneService(); err != nil || min(sums[finished], sums[promptSum], sums[outputSum]) < 1 {
		return errors.Join(refusal.Advise("trace.input", "%s.", givePrometheus), err)
	}
	all := frommetrics.Step{Finished: int(sums[finished]), Hits: sums.reused(), Queried: sums[queried]}
	all.Prompts.Sum = sums[promptSum]
	all.Outputs.Sum = sums[outputSum]
	return refusal.Advise("trace.input", "%s, or your peak --rate with the page's means: %s", givePrometheus, meanFlags(all))
}
