package paged

import "slices"

// requestTable holds a rank's requests and counts its passes. The scheduler changes it, and the KV cache
// manager reads it.
type requestTable struct {
	requests  []*request          // by slot
	slabs     []*[slabLen]request // backing storage, so that growth never copies a request
	freeSlots []int32
	running   runningList
	lastOrder int // the latest runningOrder or reserveOrder that was assigned

	nextPass   int // next pass to schedule
	passesDone int
}

// slabLen is how many requests are allocated at once.
const slabLen = 32

// allocSlot returns the most recently freed slot, or a new one.
func (r *requestTable) allocSlot() (slot int32) {
	if n := len(r.freeSlots); n > 0 {
		slot = r.freeSlots[n-1]
		r.freeSlots = r.freeSlots[:n-1]
		return slot
	}

	n := len(r.requests)
	if n/slabLen == len(r.slabs) {
		r.slabs = append(r.slabs, new([slabLen]request))
	}
	r.requests = append(r.requests, &r.slabs[n/slabLen][n%slabLen])
	return int32(n)
}

// runningList links the running requests in order of admission.
type runningList struct {
	head, tail int32
	count      int
}

// noSlot stands for no request, as at the end of a list.
const noSlot int32 = -1

// appendRunning puts a request at the end of the running list, and removeRunning takes it out.
func (r *requestTable) appendRunning(slot int32) {
	req := r.requests[slot]
	r.lastOrder++
	req.runningOrder = r.lastOrder

	req.prev = r.running.tail
	req.next = noSlot
	if r.running.tail == noSlot {
		r.running.head = slot
	} else {
		r.requests[r.running.tail].next = slot
	}
	r.running.tail = slot
	r.running.count++
}

func (r *requestTable) removeRunning(slot int32) {
	req := r.requests[slot]
	if req.prev == noSlot {
		r.running.head = req.next
	} else {
		r.requests[req.prev].next = req.next
	}
	if req.next == noSlot {
		r.running.tail = req.prev
	} else {
		r.requests[req.next].prev = req.prev
	}

	req.prev = noSlot
	req.next = noSlot
	r.running.count--
}

// findSlot returns the slot of a request.
func (r *requestTable) findSlot(row int32) (slot int32, ok bool) {
	for s := range r.requests {
		if req := r.requests[s]; req.state != stateUnused && req.row == row {
			return int32(s), true
		}
	}
	return noSlot, false
}

// removeRow removes a request from a list of slots.
func (r *requestTable) removeRow(list *[]int32, row int32) (slot int32, ok bool) {
	i := slices.IndexFunc(*list, func(slot int32) bool { return r.requests[slot].row == row })
	if i < 0 {
		return noSlot, false
	}
	slot = (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return slot, true
}

// insertInReserveOrder inserts a request before the first one with a later reserveOrder.
func (r *requestTable) insertInReserveOrder(list []int32, slot int32) []int32 {
	index := 0
	for index < len(list) && r.requests[list[index]].reserveOrder < r.requests[slot].reserveOrder {
		index++
	}
	return slices.Insert(list, index, slot)
}

// moreUrgent orders waiting requests under the priority policy.
func (r *requestTable) moreUrgent(a, b int32) bool {
	reqA := r.requests[a]
	reqB := r.requests[b]
	if reqA.priority != reqB.priority {
		return reqA.priority < reqB.priority
	}
	if reqA.arrival != reqB.arrival {
		return reqA.arrival < reqB.arrival
	}
	return reqA.id < reqB.id
}
