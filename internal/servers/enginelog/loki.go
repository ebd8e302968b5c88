package enginelog

import "strconv"

// lokiStreams merges the streams of Loki's answer by time. Each set of labels has its own stream, so one server's
// lines are spread over several if a label holds their level, or tells stdout from stderr.
type lokiStreams struct {
	lines         lineSorter[lokiLine]
	servers       []string // by stream
	hasOpenStream bool     // a stream's lines have been read, but its labels may still follow
	knowsOrder    bool
}

type lokiLine struct {
	Stream int
	TimeNs int64
	Text   string
}

// readValues reads a stream's list of lines, which has just been opened.
func (s *lokiStreams) readValues(tokens *jsonTokens) {
	var previousNs int64
	for token := range tokens.untilClosed {
		if token != '[' {
			tokens.skipValue(token)
			continue
		}
		timeNs, text, isLine := readLokiValue(tokens)
		if !isLine {
			continue
		}

		// All streams have the direction of the query.
		if !s.knowsOrder && s.hasOpenStream && timeNs != previousNs {
			s.lines.isReversed = timeNs < previousNs
			s.knowsOrder = true
		}
		previousNs = timeNs

		s.hasOpenStream = true
		s.lines.add(timeNs, lokiLine{Stream: len(s.servers), TimeNs: timeNs, Text: text}, len(text))
	}
}

// readLokiValue reads the rest of a list that has a time, a line, and perhaps metadata.
func readLokiValue(tokens *jsonTokens) (timeNs int64, text string, isLine bool) {
	var texts []string
	for token := range tokens.untilClosed {
		if token == '"' {
			texts = append(texts, tokens.stringValue())
		}
		tokens.skipValue(token)
	}
	if len(texts) != 2 {
		return 0, "", false
	}

	timeNs, err := strconv.ParseInt(texts[0], 10, 64)
	return timeNs, texts[1], err == nil
}

// closeStream names the server of the lines that were read last.
func (s *lokiStreams) closeStream(server string) {
	s.servers = append(s.servers, server)
	s.hasOpenStream = false
}

// eachRecord calls read for the lines of all streams, the oldest first. Pages of an answer may overlap, so it drops a
// line that repeats another's server, time and text.
func (s *lokiStreams) eachRecord(read func(logRecord) error) error {
	var nowNs int64
	seenNow := map[serverLine]bool{}
	return s.lines.each(func(line lokiLine) error {
		if line.TimeNs != nowNs {
			nowNs = line.TimeNs
			clear(seenNow)
		}

		key := serverLine{Server: s.servers[line.Stream], Text: line.Text}
		if seenNow[key] {
			return nil
		}
		seenNow[key] = true
		return read(logRecord{"pod": key.Server, "line": key.Text})
	})
}
