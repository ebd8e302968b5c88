package traffic

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/files/textfile"
	"github.com/reprise-sim/reprise/internal/servers/serverinfo"
	"github.com/reprise-sim/reprise/internal/text/human"
	"github.com/reprise-sim/reprise/internal/text/usererr"
	"github.com/reprise-sim/reprise/internal/traces/frommetrics"
	"github.com/reprise-sim/reprise/trace"
)

var (
	answerStart = regexp.MustCompile(`^\{[^\[]*"(resultType"|errorType"|result"\s*:\s*\[\s*\{\s*"(metric|values)")|^\{\s*"status"\s*:\s*"success"\s*,\s*"(warnings|infos)"`)
	pageLine    = regexp.MustCompile(`(?m)^\w*(vllm|sglang)[:_]\w+(\{.*\})? +[-+.\deE]+( \d+)?[ \t\r]*$`)

	errNoMatrix = usererr.New("the answer has no samples over time").
			Remedy(`Query a range selector, such as {__name__=~"(vllm|sglang):.*"}[1h]`)
)

// readSaved streams the answers in a file. If that fails, it reads the file into memory and repairs its JSON, since an
// edited file may have comments.
func readSaved(in *trace.Input, text io.Reader) (model.Matrix, error) {
	matrix, err := readAnswers(text)
	if err == nil {
		return matrix, nil
	}

	reopened, readErr := in.Text()
	if readErr != nil {
		return nil, readErr
	}
	content, readErr := textfile.ReadAll(reopened)
	if readErr != nil {
		return nil, err
	}
	return readAnswers(bytes.NewReader(textfile.RepairJSON(content)))
}

// readAnswers reads the saved answers of /api/v1/query in a text.
func readAnswers(r io.Reader) (matrix model.Matrix, err error) {
	for d := json.NewDecoder(r); ; {
		var answer savedAnswer
		start, err := d.Token()
		if err == io.EOF {
			return matrix, nil
		}
		if start == json.Delim('{') {
			err = answer.readMembers(d)
		}

		switch {
		case err != nil:
			return nil, usererr.New("the file is not a whole answer of Prometheus, because %.200s",
				jsonfield.Explain(err)).
				Remedy("Save the answer again, unchanged.")
		case answer.queryError != "":
			return nil, usererr.New("the file has no samples, because its query failed with %.200q", answer.queryError).
				Remedy("Correct the query, and save its answer again.")
		case len(answer.warnings) > 0:
			return nil, partialAnswerError(fmt.Sprintf("%.200s", answer.warnings[0]))
		case answer.resultType == "streams":
			return nil, usererr.New("this answer of Loki does not begin with the log of vLLM or SGLang").
				Remedy("Query only the containers of the engines.")
		case answer.resultType != "matrix":
			return nil, errNoMatrix
		}
		matrix = append(matrix, answer.series...)
	}
}

// savedAnswer is one response of /api/v1/query. Most of its series have no role, so they are decoded one at a time.
type savedAnswer struct {
	queryError, resultType string
	warnings               []string
	series                 model.Matrix
	hasData                bool
}

// readMembers reads the rest of the answer's object, or of its data.
func (a *savedAnswer) readMembers(d *json.Decoder) error {
	return readUntilEnd(d, func() error {
		key, err := d.Token()
		switch key {
		case nil:
			return err
		case "error":
			return d.Decode(&a.queryError)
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
				return readUntilEnd(d, func() error { return a.readSeries(d) })
			}
			return err
		}

		// Skip the value of any other member.
		return d.Decode(new(json.RawMessage))
	})
}

func (a *savedAnswer) readSeries(d *json.Decoder) error {
	var text json.RawMessage
	if err := d.Decode(&text); err != nil {
		return err
	}
	if key, _ := splitName(gjson.GetBytes(text, "metric.__name__").Str); roleByName[key] == roleUnknown {
		return nil
	}
	if !utf8.Valid(text) {
		return errors.New("a series is not valid UTF-8")
	}

	stream := &model.SampleStream{}
	a.series = append(a.series, stream)
	err := json.Unmarshal(text, stream)
	if number, ok := errors.AsType[*strconv.NumError](err); ok {
		return usererr.New("a sample has %s in place of a number", human.Printable(number.Num))
	}
	return err
}

// readUntilEnd reads each element of an open array or object, and then its end.
func readUntilEnd(d *json.Decoder, read func() error) error {
	for d.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

// observationOfAnswers reads samples in any order. A period without an end counts back from the last sample.
func observationOfAnswers(matrix model.Matrix, selection Selection) (*observation, error) {
	fullSpan := frommetrics.Span{FromMs: math.MaxInt64, ToMs: math.MinInt64}
	for _, stream := range matrix {
		for _, v := range stream.Values {
			fullSpan.FromMs = min(fullSpan.FromMs, int64(v.Timestamp))
			fullSpan.ToMs = max(fullSpan.ToMs, int64(v.Timestamp))
		}
	}

	f := newFleetCollector(selection, selection.span(fullSpan))
	if err := f.add(matrix); err != nil {
		return nil, err
	}
	return f.buildObservation()
}

// samplesOfPage returns the samples of a page of /metrics that have a role, in the order of their names.
func samplesOfPage(text []byte) (samples model.Vector) {
	var lines []byte // without TYPE comments, so that each line is parsed as a metric under its own name
	for line := range bytes.Lines(text) {
		name := line[:max(0, bytes.IndexAny(line, "{ "))]
		if key, _ := splitName(string(name)); roleByName[key] != roleUnknown && pageLine.Match(line) {
			lines = fmt.Appendf(lines, "%s\n", bytes.TrimSpace(line))
		}
	}

	families := serverinfo.ParseMetrics(lines)
	for _, name := range slices.Sorted(maps.Keys(families)) {
		ofFamily, _ := expfmt.ExtractSamples(&expfmt.DecodeOptions{}, families[name]) // fails only for unknown types
		samples = append(samples, ofFamily...)
	}
	return samples
}

// singlePageError returns the error for one page of /metrics, with the means since its server started.
func singlePageError(r io.Reader, selection Selection) error {
	const givePrometheus = "Give the address of a Prometheus that scrapes it"
	pageErr := usererr.New("one page of /metrics has no rate of requests, only totals")

	text, err := textfile.ReadAll(r)
	if err != nil {
		return err
	}

	fleet := newFleetCollector(selection, frommetrics.Span{})
	var sums roleCounts
	for _, sample := range samplesOfPage(text) {
		r := roleOf(sample.Metric)
		if r.isGauge() || !fleet.acceptSeries(sample.Metric) {
			continue
		}
		sums[r] += float64(sample.Value)
		// SGLang has no counter of cache queries, so all prompt tokens count as queried.
		if r == rolePromptSum && isSGLang(sample.Metric) {
			sums[roleQueried] += float64(sample.Value)
		}
	}

	if err := fleet.checkOneService(); err != nil || min(sums[roleFinished], sums[rolePromptSum], sums[roleOutputSum]) < 1 {
		return errors.Join(pageErr.Advise("trace.input", "%s.", givePrometheus), err)
	}

	total := frommetrics.Step{
		Finished: int(sums[roleFinished]),
		Hits:     sums.reusedTokens(),
		Queried:  sums[roleQueried],
	}
	total.Prompts.Sum = sums[rolePromptSum]
	total.Outputs.Sum = sums[roleOutputSum]
	return pageErr.Advise("trace.input", "%s, or your peak --rate with the page's means: %s",
		givePrometheus, meanFlags(total))
}
