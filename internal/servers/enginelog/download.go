package enginelog

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/base/files/input"
	"github.com/reprise-sim/reprise/internal/base/files/laxjson"
	"github.com/reprise-sim/reprise/internal/base/files/table"
	"github.com/reprise-sim/reprise/internal/base/files/textfile"
	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/lists"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

// maxDownloadBytes limits a download, which is a log in the form of a table or a JSON document.
const maxDownloadBytes = 1 << 30

var errLargeDownload = usererr.New("the download is larger than the limit of %d GiB", maxDownloadBytes>>30).
	Remedy("Download a shorter period, or fewer servers.")

// CheckSize rejects a download that is too large, without reading it. The size of a pipe or of a compressed file shows
// only while it is read.
func CheckSize(path string) error {
	info, err := input.Stat(path)
	if err != nil || info.Size() <= maxDownloadBytes { // the file's reader reports the error
		return nil
	}

	head := bytes.TrimPrefix(input.Peek(path), []byte("\ufeff"))
	if isDownload(head[:min(len(head), maxLineBytes)]) {
		return fmt.Errorf("%s: %w", path, errLargeDownload)
	}
	return nil
}

// isDownload reports whether head begins a table or a JSON document whose records are mostly lines of an engine. Other
// lines do not count if they are indented, as in a traceback.
func isDownload(head []byte) bool {
	// lead is the number of engine lines less that of other lines. Reading stops once either side is far ahead.
	const clearLead = 200
	lead := 0
	_ = eachRecord(head, bytes.NewReader(head), func(r logRecord) error { // only the lead matters
		if _, text := r.downloadedText(); engineLine.MatchString(text) || r["levelname"] != "" {
			lead++
		} else if !strings.HasPrefix(text, " ") {
			lead--
		}

		if max(lead, -lead) == clearLead {
			return errors.New("the lead is clear")
		}
		return nil
	})
	return lead > 0
}

// eachDownloadedLine is [eachLine] for a download that begins with head.
func eachDownloadedLine(head []byte, text io.Reader, read func(serverLine) error) error {
	limited := &io.LimitedReader{R: text, N: maxDownloadBytes + 1}
	err := eachRecord(head, limited, func(r logRecord) error {
		prefix, lines := r.downloadedText()
		server := textfile.EscapeNonUTF8(r.serverName())
		return storedText{server: server, prefix: prefix, lines: lines}.emitLines(read)
	})
	if limited.N == 0 {
		return errLargeDownload
	}
	return err
}

var (
	// tableHeader matches the first line of a table, after any line in which Excel is told the separator.
	tableHeader = lazyregexp.New(
		`^(?:sep=.\r?\n)?("?@message"?|"?[@\w][\w." -]*(?:([,;\t])"?[@\w][\w." /-]*)+)\r?\n`)
	// beforeJSON matches the code fences and comments of a pasted document.
	beforeJSON  = lazyregexp.New("^(?:\\s*(?:```|//).*\n)*")
	startOfJSON = lazyregexp.New(`^\s*(?:\[\s*)?\{`)
)

// eachRecord calls read for each record of a table or a JSON document that begins with head. It ignores any other text,
// including JSON with one record on each line.
func eachRecord(head []byte, text io.Reader, read func(logRecord) error) error {
	buffered := bufio.NewReaderSize(text, textfile.HeadSize)
	skipTo := func(restOfHead []byte) {
		_, _ = buffered.Discard(len(head) - len(restOfHead)) // the head has been read without an error
	}

	if document := head[len(beforeJSON.Find(head)):]; startOfJSON.Match(document) {
		if hasRecordLines(document) {
			return nil
		}
		skipTo(document)
		return eachJSONRecord(buffered, read)
	}

	fromHeader, separator := findTable(head)
	if fromHeader == nil {
		return nil
	}
	skipTo(fromHeader)
	return eachRow(buffered, separator, read)
}

// findTable returns the text from a table's header on, with the separator, or nil if there is no table. A header that
// follows a title or has unusual spacing must name a column of log lines,
// since any sentence with a comma could pass for a header.
func findTable(text []byte) (fromHeader []byte, separator byte) {
	if header := tableHeader.FindSubmatch(text); header != nil {
		return text[bytes.Index(text, header[1]):], cmp.Or(string(header[2]), ",")[0]
	}

	holdsLines := func(key string) bool {
		return slices.Contains([]string{"message", "line", "log", "textpayload"}, key)
	}
	header := table.FindHeader(text[:min(len(text), maxLineBytes)], holdsLines)
	if header == nil {
		return nil, 0
	}

	hasOnlyNames := slices.Equal(table.QuotableNames(header.Names), header.Names)
	if named := lists.Filter(header.Keys, func(key string) bool { return key != "" }); len(named) < 2 || !hasOnlyNames {
		return nil, 0
	}

	for range header.Line - 1 {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return text, header.Separator
}

// hasRecordLines reports whether the first line of a JSON text holds a whole record, and does not open a list.
func hasRecordLines(text []byte) bool {
	line, _, _ := bytes.Cut(bytes.TrimSpace(text), []byte("\n"))
	return unwrapRecord(string(line)).prefix != "" && !bytes.HasPrefix(line, []byte("["))
}

// eachRow calls read for each row below the header of a table.
func eachRow(text io.Reader, separator byte, read func(logRecord) error) error {
	const absentField = "-" // as Kibana writes it
	rows := csv.NewReader(text)
	rows.Comma = rune(separator)
	rows.LazyQuotes = true // so that no input causes a parse error
	rows.FieldsPerRecord = -1

	names, _ := rows.Read()
	for i, name := range names {
		spelledAlike := func(key string) bool { return table.Key(key) == table.Key(name) }
		names[i] = strings.TrimSpace(name)
		if k := slices.IndexFunc(serverKeys, spelledAlike); k >= 0 {
			names[i] = serverKeys[k]
		}
	}

	for {
		cells, err := rows.Read()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		r := logRecord{}
		for i, cell := range cells[:min(len(cells), len(names))] {
			if strings.TrimSpace(cell) != absentField {
				r.set(names[i], cell)
			}
			if names[i] == "labels" { // Grafana's inspector has them as JSON
				r.addObject("labels.", laxjson.Parse(cell))
			}
		}
		if err := read(r); err != nil {
			return err
		}
	}
}
