package formats

import (
	"github.com/reprise-sim/reprise/internal/trace"
	"github.com/reprise-sim/reprise/internal/trace/mooncake"
	"github.com/reprise-sim/reprise/internal/trace/sheet"
)

// tryClientFile reads the layouts of load tests that detection misses, or takes for Mooncake's rows or for a log of a
// single request. It returns nil, and no error, for other files. detected is nil if detection has failed.
func (o Options) tryClientFile(inputs []*trace.Input, detected *Format) (trace.Trace, error) {
	isMooncake := detected != nil && detected.Name == mooncake.Name
	isLog := detected != nil && (detected.Name == sheet.Name || detected.Name == sheet.JSONName)
	if (detected != nil && !isMooncake && !isLog) || (isMooncake && withoutAuto(o.Format) != "") {
		return nil, nil
	}
	if logOptions.validate(sheet.JSONName, o) != nil { // the usual reader refuses these options, or needs them
		return nil, nil
	}

	head, _, _ := sheet.HeadOf(inputs[0]) // format detection has reported any error
	if len(head) == 0 {
		return nil, nil
	}
	if detected == nil || sheet.WrapsRequests(head, o.Columns) {
		if t, err := sheet.OpenLists(inputs, o.forLog()); t != nil || err != nil {
			return t, err
		}
	}
	if isLog || (detected == nil && !o.Measurement) {
		return nil, nil
	}

	// Most Mooncake files can be ruled out by their first rows.
	const maxSniffedBytes = 1 << 16
	isMeasured, statesLoad := sheet.SniffMeasured(head[:min(len(head), maxSniffedBytes)], o.Columns)
	switch {
	case !isMeasured:
		return nil, nil
	// Several files may have different formats, and a single JSON object is a tool's summary.
	case detected == nil && (len(inputs) > 1 || isSingleValue(head)):
		return nil, nil
	case detected == nil:
		return sheet.OpenWith(inputs, o.forLog())
	case !statesLoad && !o.Measurement:
		return nil, nil
	}

	// Rows with Mooncake's names remain Mooncake's unless only the reader of logs can use them.
	o.timesInMs = true
	t, err := sheet.OpenWith(inputs, o.forLog())
	if err != nil && statesLoad {
		return nil, err
	}
	if err != nil || (t.Report().LoadTest == nil && t.Report().Untimed == 0 && !t.Report().LacksPrompts) {
		return nil, nil
	}
	return t, nil
}

// isSingleValue reports whether head holds just one JSON object, or the beginning of one.
func isSingleValue(head []byte) bool {
	numRows := 0
	for range trace.HeadRows(head) {
		numRows++
		if numRows > 1 {
			return false
		}
	}
	return head[0] == '{'
}
