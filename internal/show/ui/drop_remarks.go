package ui

import (
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// describeReplaced returns sentences on the inputs of the user that the uploads with some ids have replaced or removed.
// Example values are not mentioned.
func (d *fileDrop) describeReplaced(ids []string) (sentences []string) {
	subject := "Your change"
	if len(ids) == 1 {
		file, _ := d.server.uploads.get(ids[0])
		subject = file.name
	} else if len(ids) > 1 {
		subject = "Your files"
	}
	say := func(place string, inputs []string) {
		if inputs != nil {
			sentences = append(sentences, subject+" replaced "+strings.Join(inputs, ", ")+place+".")
		}
	}

	for _, setupLetter := range d.before.setupLetters() {
		inputs := d.replacedFiles(serverSlot.forSetup(setupLetter), settingsSlot.forSetup(setupLetter))
		if d.before.launchLine(setupLetter) != "" && d.launchLine(setupLetter) == "" {
			inputs = append(inputs, "the launch line")
		}
		for _, f := range setupFields {
			inputs = append(inputs, d.replacedValues(f.forSetup(setupLetter))...)
		}
		say(" in setup "+strings.ToUpper(setupLetter), inputs)
	}

	sharedFields := append(d.before.trafficFields(), modelField)
	say("", slices.Concat(d.replacedFiles(modelSlot), d.replacedValues(sharedFields...)))

	for _, name := range d.replacedFiles(fittedSlot) {
		if d.get(fittedSlot.formField) == "" {
			sentences = append(sentences, name+" is no longer used, because your measurements have changed.")
		} else {
			say("", []string{name})
		}
	}
	return sentences
}

// replacedFiles names the files that have left some slots. It omits pasted text, which the user has replaced by hand.
func (d *fileDrop) replacedFiles(slots ...uploadSlot) (names []string) {
	for _, slot := range slots {
		for _, id := range d.before.uploadIDs(slot) {
			file, isHere := d.server.uploads.get(id)
			if isHere && file.pasteID == "" && !slices.Contains(d.uploadIDs(slot), id) {
				names = append(names, file.name)
			}
		}
	}
	return names
}

// replacedValues quotes the fields whose values have changed, with their old values.
func (d *fileDrop) replacedValues(fields ...formField) (phrases []string) {
	isReplaced := func(f formField) bool {
		old := d.before.get(f)
		wasEntered := old != "" && (old != f.example || slices.Contains(d.typedFields, f.name))
		return wasEntered && old != d.get(f)
	}

	for _, f := range lists.Filter(fields, isReplaced) {
		phrases = append(phrases, f.quotedLabel()+" ("+f.valueLabel(d.before.get(f))+")")
	}
	return phrases
}
