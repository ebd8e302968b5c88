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

	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/files/table"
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
	prefix, text = r.text()
	if text != "" {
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
	// beforeJSON matches the code fences and comments of a pasted document.
	beforeJSON  = regexp.MustCompile("^(?:\\s*(?:```|//).*\n)*")
	startOfJSON = regexp.MustCompile(`^\s*(?:\[\s*)?\{`)
)

// recordsOf yields the records of a table or a JSON document. A text with one on each line is neither.
func recordsOf(text []byte) iter.Seq[record] {
	return func(yield func(record) bool) {
		document := text[len(beforeJSON.Find(text)):]
		if !startOfJSON.Match(document) {
			eachRow(text, yield)
		} else if !hasRecordLines(document) {
			gjson.ForEachLine(string(document), func(value gjson.Result) bool { return eachObject(value, 0, yield) })
		}
	}
}

// findTable returns a text from its header on, with the separator, or nil if it is no table. A header below a title,
// or with other spacing, must name the column of the lines, since any sentence with a comma could pass for one.
func findTable(text []byte) (fromHeader []byte, separator byte) {
	if header := tableHeader.FindSubmatch(text); header != nil {
		return text[bytes.Index(text, header[1]):], cmp.Or(string(header[2]), ",")[0]
	}
	holdsLines := func(key string) bool { return slices.Contains([]string{"message", "line", "log", "textpayload"}, key) }
	h := table.FindHeader(text[:min(len(text), longestLine)], holdsLines)
	if h == nil {
		return nil, 0
	}
	hasOnlyNames := slices.Equal(table.Shown(h.Names), h.Names)
	if named := lists.Where(h.Keys, func(key string) bool { return key != "" }); len(named) < 2 || !hasOnlyNames {
		return nil, 0
	}
	for range h.Line - 1 {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return text, h.Separator
}

// hasRecordLines reports whether a JSON text begins with a record that is whole in its line, and not with a list.
func hasRecordLines(text []byte) bool {
	line, _, _ := bytes.Cut(bytes.TrimSpace(text), []byte("\n"))
	prefix, _ := unwrap(string(line))
	return prefix != "" && !bytes.HasPrefix(line, []byte("["))
}

// eachRow yields the rows of a text, if it is a table.
func eachRow(text []byte, yield func(record) bool) {
	text, separator := findTable(text)
	if text == nil {
		return
	}
	rows := csv.NewReader(bytes.NewReader(text))
	rows.Comma = rune(separator)
	rows.LazyQuotes = true // so only the end is an error
	rows.FieldsPerRecord = -1
	names, _ := rows.Read()
	for i, name := range names {
		spelledAlike := func(key string) bool { return table.Key(key) == table.Key(name) }
		names[i] = strings.TrimSpace(name)
		if k := slices.IndexFunc(serverKeys, spelledAlike); k >= 0 {
			names[i] = serverKeys[k]
		}
	}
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
