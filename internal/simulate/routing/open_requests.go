package routing

import "slices"

// countingView is a view that can count open requests faster than it gives whole loads, as that of a simulated pool can.
type countingView interface {
	OpenRequests() []int32
}

// openRequestCounter counts the requests that were sent to each candidate and have not ended.
type openRequestCounter struct {
	countsByTarget []int32 // scratch space for one decision
}

// count returns counts that are valid until its next call.
func (c *openRequestCounter) count(v View) (byTarget []int32) {
	if counting, ok := v.(countingView); ok {
		return counting.OpenRequests()
	}

	c.countsByTarget = slices.Grow(c.countsByTarget[:0], v.Len())[:v.Len()]
	for i := range Candidates(v) {
		load := v.Load(i)
		c.countsByTarget[i] = int32(load.Waiting + load.Running)
	}
	return c.countsByTarget
}
