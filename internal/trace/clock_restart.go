package trace

import (
	"cmp"
	"slices"
)

// rowsAroundRestart is the number of rows on each side of a step back that decide whether the clock has restarted.
const rowsAroundRestart = 4

// restartDetector counts the rows of a file at which its clock starts again, as when several loads were written into it.
// At such a row, the clock goes back by over half of the time so far, and the next rows stay before the previous ones.
//
// Other orders have such steps too. In a shuffled file they are frequent. In a file that is sorted by the ends of its
// requests, the ends do not go back. Without its ends, it shows by other steps back of a similar size.
type restartDetector struct {
	numRows     int
	latestMs    float64
	recentMs    [2 * rowsAroundRestart]float64 // the times of the last rows, oldest first
	lastEndMs   float64                        // of the previous row, or 0 if unknown
	numHalvings int                            // rows with under half of the previous row's time
	disorderMs  float64                        // the longest step back that is no such halving

	pendingStepMs float64 // the size of a step back that the next rows must confirm, or 0
	pendingRow    int
	stepsMs       []float64 // the sizes of the confirmed ones
}

// add takes the next row's time, and the measured end of its request or 0.
func (d *restartDetector) add(ms, endMs float64) {
	previousMs := d.recentMs[len(d.recentMs)-1]
	followsEnds := d.lastEndMs > 0 && endMs >= d.lastEndMs
	copy(d.recentMs[:], d.recentMs[1:])
	d.recentMs[len(d.recentMs)-1] = ms
	d.lastEndMs = endMs
	d.latestMs = max(d.latestMs, ms)
	d.numRows++

	switch stepMs := previousMs - ms; {
	case followsEnds:
	case ms >= previousMs/2:
		d.disorderMs = max(d.disorderMs, stepMs)
	default:
		d.numHalvings++
		if stepMs > d.latestMs/2 {
			d.pendingStepMs, d.pendingRow = stepMs, d.numRows
		}
	}

	if d.pendingStepMs > 0 && d.numRows == d.pendingRow+rowsAroundRestart-1 {
		before, after := d.recentMs[:rowsAroundRestart], d.recentMs[rowsAroundRestart:]
		isNewestFirst := after[0] > after[len(after)-1] &&
			slices.IsSortedFunc(d.recentMs[:], func(a, b float64) int { return cmp.Compare(b, a) })
		if slices.Max(after) < slices.Min(before) && !isNewestFirst {
			d.stepsMs = append(d.stepsMs, d.pendingStepMs)
		}
	}
}

// numRestarts returns the count for the whole file. It is 0 if the clock falls to half in a tenth of the rows, and leaves
// out the steps of under a tenth of the file's time, or of under twice its disorder.
func (d *restartDetector) numRestarts() (n int) {
	if 10*d.numHalvings >= d.numRows {
		return 0
	}

	for _, stepMs := range d.stepsMs {
		if 10*stepMs >= d.latestMs && stepMs >= 2*d.disorderMs {
			n++
		}
	}
	return n
}

// recordedEndMs returns the measured end of a task's first call, or 0.
func recordedEndMs(t *Task) float64 {
	if len(t.Nodes) == 0 || t.Nodes[0].Details == nil || t.Nodes[0].Details.Recorded == nil {
		return 0
	}
	if recorded := t.Nodes[0].Details.Recorded; recorded.EndMs > recorded.StartMs {
		return recorded.EndMs
	}
	return 0
}
