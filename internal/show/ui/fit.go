package ui

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"math"
	"net/url"
	"os"
	"path/filepath"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/reprise-sim/reprise/internal/results/page"
)

const fittedName = "fitted.json" // in the commands that are shown

// usesFit reports whether there is a fitted model, and a setup takes it.
func (q *checkedForm) usesFit(setupLetter string) bool {
	return q.files[fittedFile] != nil && q.get(unfittedField.forSetup(setupLetter)) == ""
}

// withFit adds the fitted model. A setup that does without it still serves the model that it names.
func (q *checkedForm) withFit(c command, setupLetter string) command {
	lacksModel := q.takesModel(setupLetter) && q.model == "" && q.files[modelFile] == nil
	if q.usesFit(setupLetter) {
		return c.withFiles("--fitted=", q.files[fittedFile]...)
	} else if lacksModel && q.isCorrected() {
		return c.with(modelField.argument(q.files[fittedFile][0].model))
	}
	return c
}

// scopeOf returns the fields that say which setups take a new fit. One whose description is in doubt may reflect a
// fault of one machine, so it is not carried to other GPUs.
func (v formValues) scopeOf(fitted upload) formValues {
	scope := formValues{}
	for _, setupLetter := range v.letters() {
		scope.set(unfittedField.forSetup(setupLetter), "")
		gpu, measured := gpuNamed(v.get(gpuField.forSetup(setupLetter))), gpuNamed(fitted.gpu)
		isOther := gpu != "" && measured != "" && gpu != measured
		if fitted.isDoubted && isOther {
			scope.set(unfittedField.forSetup(setupLetter), "on")
		}
	}
	return scope
}

// offerFit fits the first setup to benchmarks, and returns the panel that gives the cards that correction.
func (s *Server) offerFit(ctx context.Context, q *checkedForm, benchmarks []upload, loads []measuredLoad) g.Node {
	const title = "The predictions below do not use your measurement yet"
	setupLetter := letters[0]
	c := q.server("fit", setupLetter, except(setupFields, priceField)...).withFiles("", benchmarks...)
	id := fmt.Sprintf("%.16x", sha256.Sum256([]byte(c.key())))
	file, isKept := s.uploads.get(id)
	if !isKept {
		var err error
		file, err = s.fit(ctx, c)
		if err != nil {
			return banner(title, q.renderCommandError(setupLetter, asRefusal(err)), nil, *file.origin)
		}
		s.uploads.put(id, file, leastUploadBytes)
	}
	set := q.scopeOf(file)
	set.set(fittedSlot.formField, id)
	text := "If setup A is the server that you measured, Reprise can fit its speed to the benchmark."
	if filled := q.completeTraffic(set, loads); filled != nil {
		text += " Your traffic has the benchmark’s mean lengths, so this also takes " + page.ListOf(filled) + " from the benchmark."
	}
	return banner(title, paragraph(text), setter("Use the measured speed", url.Values(set), h.Class("primary")), *file.origin)
}

// completeTraffic adds to set what a benchmark knows of the fields that the user has left open, and returns their labels.
// Only a benchmark with the user's mean lengths, within a tenth, says something of the user's traffic.
func (q *checkedForm) completeTraffic(set formValues, loads []measuredLoad) (labels []string) {
	for _, l := range loads {
		measured := l.fields(q.axis())
		isNear := func(f formField) bool { return math.Abs(toNumber(measured.get(f))/toNumber(q.get(f))-1) <= 0.1 }
		if !isNear(inputField) || !isNear(outputField) {
			continue
		}
		for _, f := range []formField{spreadField, burstsField, prefixField, contentField} {
			isOpen := q.get(f) == "" && (f.name != prefixField.name || q.get(cachedField) == "")
			if isOpen && includes(q.trafficFields(), f) && measured.get(f) != "" {
				set.set(f, measured.get(f))
				labels = append(labels, "“"+f.label+"”")
			}
		}
		break
	}
	return labels
}

// fit runs that command, and returns its correction as if it had been uploaded.
func (s *Server) fit(ctx context.Context, c command) (upload, error) {
	file := upload{name: fittedName, path: filepath.Join(s.dir, rand.Text()), origin: new(c.with("--out=" + fittedName))}
	c.out = file.path
	if _, err := s.program.output(ctx, c.with("--out="+c.out, "--json"), nil); err != nil {
		os.Remove(file.path)
		return file, err
	}
	text, err := os.ReadFile(file.path)
	if err == nil { // its findings name the benchmarks
		text = command{files: ofKind(c.files, benchmarkFile)}.named(text)
		err = cmp.Or(os.WriteFile(file.path, text, 0o600), s.identify(ctx, &file))
	}
	return file, err
}
