package enginelog

import (
	"bufio"
	"cmp"
	"io"
)

// maxJSONDepth is the depth of nesting beyond which a document's values are skipped.
const maxJSONDepth = 16

// jsonDocument finds the records of a JSON download while it streams by. A record is one of these:
//   - an object in a list, or an outermost object that has a line;
//   - a list of objects with a "field" and a "value", as from CloudWatch's GetQueryResults;
//   - one of the "values" of a "stream", as from Loki's query_range.
type jsonDocument struct {
	jsonTokens
	onRecord func(logRecord) error
	loki     lokiStreams
	insights insightsAnswer // of the current outermost object
}

// eachJSONRecord calls read for each record of one or more JSON documents. The text may be cut off anywhere. After
// the last record, it returns a [partialDownload] if a document says that it lacks some.
func eachJSONRecord(text *bufio.Reader, read func(logRecord) error) error {
	d := jsonDocument{jsonTokens: jsonTokens{source: text}, onRecord: read}
	var partial error
	for d.err == nil {
		switch d.next() {
		case '[':
			d.readList(0)
		case '{':
			outermost := logRecord{}
			d.readObject(outermost, "", 0, false)
			if outermost.hasLine() {
				d.emitRecord(outermost)
			}

			d.insights.status = outermost["status"]
			partial = cmp.Or(partial, d.insights.check())
			d.insights = insightsAnswer{}
		}
	}

	if d.err != io.EOF {
		return d.err
	}
	return cmp.Or(d.loki.eachRecord(read), partial)
}

func (r logRecord) hasLine() bool {
	return r.firstValue("log", "MESSAGE", "message", "line", "textPayload") != ""
}

// emitRecord calls onRecord, unless an error has occurred or the text has ended within the record.
func (d *jsonDocument) emitRecord(r logRecord) {
	if d.err == nil {
		d.err = d.onRecord(r)
	}
}

// readList emits the records in the list that has just been opened.
func (d *jsonDocument) readList(depth int) {
	namedFields := logRecord{}
	for token := range d.untilClosed {
		switch {
		case depth >= maxJSONDepth:
			d.skipValue(token)
		case token == '[':
			d.readList(depth + 1)
		case token == '{':
			d.readElement(namedFields, depth+1)
		}
	}

	if len(namedFields) > 0 {
		d.insights.numRows++
		d.emitRecord(namedFields)
	}
}

// readElement reads an object in a list. It adds an object that is only one field of a record to namedFields.
func (d *jsonDocument) readElement(namedFields logRecord, depth int) {
	element := logRecord{}
	d.readObject(element, "", depth, true)

	switch {
	case d.loki.hasOpenStream:
		d.loki.closeStream(element.serverName())
	case element["field"] != "" && !element.hasLine():
		namedFields.set(element["field"], element["value"])
	default:
		d.emitRecord(element)
	}
}

// readObject reads the object that has just been opened, and stores its strings in record, with path before their keys.
// The object's lists may hold records, unless the object is itself part of a record.
func (d *jsonDocument) readObject(record logRecord, path string, depth int, inList bool) {
	for token := range d.untilClosed {
		if token != '"' {
			d.skipValue(token)
			continue
		}

		key := path + d.stringValue()
		value := d.next()
		if key == "statistics.recordsMatched" {
			d.insights.matchedRecords = d.skippedNumber()
		}

		switch {
		case value == '}' || value == ']': // the last value was no token, such as a number
			return
		case value == '"':
			record.set(key, d.stringValue())
		case depth >= maxJSONDepth:
			d.skipValue(value)
		case value == '{':
			d.readObject(record, key+".", depth+1, inList)
		case value == '[' && inList && key == "values":
			d.loki.readValues(&d.jsonTokens)
		case value == '[' && !inList && !record.hasLine():
			d.readList(depth + 1)
		default:
			d.skipValue(value)
		}
	}
}
