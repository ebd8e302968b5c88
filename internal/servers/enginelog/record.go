package enginelog

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
)

// record is a line as a collector stores it, in a JSON object or a row of a table. Its keys are dotted paths.
type record map[string]string

var (
	// envelopes hold further fields in the records of Loki, Grafana, Elasticsearch and Google Cloud.
	envelopes = []string{"_source.", "resource.", "labels.", "fields.", "jsonPayload."}
	// serverKeys may name a server, the most exact first.
	serverKeys = []string{
		"kubernetes.pod_name", "kubernetes.pod.name", "k8s.pod.name", "k8s_pod_name", "pod", "podName", "PodName", "pod_name", "logStreamName", "@logStream",
		"container_name", "CONTAINER_NAME", "container.name", "_HOSTNAME", "host", "host.name", "instance", "container",
	}
)

// set stores a field, unless it is in an envelope and would replace another.
func (r record) set(path, text string) {
	key := path
	for _, envelope := range envelopes {
		key = strings.TrimPrefix(key, envelope)
	}
	if key == path || r[key] == "" {
		r[key] = text
	}
}

// add stores the members of an object below a path.
func (r record) add(path string, object gjson.Result) record {
	const longestPath = 64
	for key, value := range object.ForEach {
		if value.IsObject() && len(path) < longestPath {
			r.add(path+key.Str+".", value)
		} else {
			r.set(path+key.Str, value.Str)
		}
	}
	return r
}

func (r record) first(keys ...string) (text string) {
	for _, key := range keys {
		text = cmp.Or(text, r[key])
	}
	return text
}

// text returns the record's lines or "", and what a plain log would have before each.
func (r record) text() (prefix, text string) {
	prefix = " " + r.first(serverKeys...) + " "
	if pid := r["_PID"]; pid != "" { // of journald
		prefix += "pid[" + pid + "]: "
	}
	message := r["message"]
	switch stored := r.first("log", "MESSAGE", "@message", "textPayload"); {
	case stored != "" || message == "":
		return prefix, cmp.Or(stored, r.first("line", "Line"))
	case r.first("levelname", "level", "severity") != "":
		return prefix + "INFO " + r.first("asctime", "time", "timestamp") + " [] ", message + "\n" + r["exc_info"]
	case isOneLine(message):
		return prefix, message
	}
	return prefix, ""
}

// isOneLine is false for a prompt with a pasted log.
func isOneLine(text string) bool { return !strings.Contains(strings.TrimSpace(text), "\n") }

var ownLine = regexp.MustCompile(strings.ReplaceAll(ownStart, "0", `\d`))

// downloadedText is [record.text] for any names of the fields. It falls back on the longest that is a line of an engine.
func (r record) downloadedText() (prefix, text string) {
	if prefix, text = r.text(); text != "" {
		return prefix, text
	}
	for _, cell := range slices.Sorted(maps.Values(r)) {
		if len(cell) > len(text) && isOneLine(cell) && ownLine.MatchString(cell) {
			text = cell
		}
	}
	return prefix, text
}

// isDownload reports whether a text begins a table or a JSON document whose records are mostly lines of an engine.
// Those of a traceback, which are indented, do not count.
func isDownload(head []byte) bool {
	const clearLead = 200
	lead := 0
	for r := range recordsOf(head) {
		if _, text := r.downloadedText(); ownLine.MatchString(text) || r["levelname"] != "" {
			lead++
		} else if !strings.HasPrefix(text, " ") {
			lead--
		}
		if max(lead, -lead) == clearLead {
			break
		}
	}
	return lead > 0
}

var (
	// tableHeader matches the first line of a table, after any line in which Excel is told the separator.
	tableHeader = regexp.MustCompile(`^(?:sep=.\r?\n)?("?@message"?|"?[@\w][\w." -]*(?:([,;\t])"?[@\w][\w." /-]*)+)\r?\n`)
	startOfJSON = regexp.MustCompile(`^\s*(?:\[\s*)?\{`)
)

// recordsOf yields the records of a table or a JSON document. A text with one on each line is neither.
func recordsOf(text []byte) iter.Seq[record] {
	return func(yield func(record) bool) {
		if header := tableHeader.FindSubmatch(text); header != nil {
			eachRow(text[bytes.Index(text, header[1]):], cmp.Or(string(header[2]), ","), yield)
		} else if start := startOfJSON.Find(text); start != nil && !hasRecordLines(text, len(start)-1) {
			gjson.ForEachLine(string(text), func(value gjson.Result) bool { return eachObject(value, 0, yield) })
		}
	}
}

// hasRecordLines reports whether the first object of a text is a record that begins its line, and is whole in it.
func hasRecordLines(text []byte, first int) bool {
	line, _, _ := bytes.Cut(text[bytes.LastIndexByte(text[:first], '\n')+1:], []byte("\n"))
	prefix, _ := unwrap(string(line))
	return prefix != "" && !bytes.HasPrefix(line, []byte("["))
}

func eachRow(text []byte, separator string, yield func(record) bool) {
	rows := csv.NewReader(bytes.NewReader(text))
	rows.Comma = rune(separator[0])
	rows.LazyQuotes = true // so only the end is an error
	rows.FieldsPerRecord = -1
	names, _ := rows.Read()
	for cells, err := rows.Read(); err == nil; cells, err = rows.Read() {
		r := record{}
		for i, cell := range cells[:min(len(cells), len(names))] {
			r.set(names[i], cell)
			if names[i] == "labels" { // Grafana's inspector has them as JSON
				r.add("labels.", gjson.Parse(cell))
			}
		}
		if !yield(r) {
			return
		}
	}
}

// eachObject yields a value that is a record, or else the elements of the lists in it.
func eachObject(value gjson.Result, depth int, yield func(record) bool) (more bool) {
	const deepest = 4
	if depth == 0 && value.IsObject() {
		if r := (record{}).add("", value); r.first("log", "MESSAGE", "message", "line", "textPayload") != "" {
			return yield(r)
		}
	}
	more = true
	for _, member := range value.ForEach {
		if member.IsObject() && value.IsArray() {
			more = yield(record{}.add("", member))
		} else if member.Type == gjson.JSON && depth < deepest {
			more = eachObject(member, depth+1, yield)
		}
		if !more {
			break
		}
	}
	return more
}
