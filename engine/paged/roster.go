package paged

import "slices"

// requestTable holds a rank's requests and counts its passes. The scheduler changes it, and the KV cache
// manager reads it.
type requestTable struct {
	requests []*request          // by slot
	slabs    []*[slabLen]request // backing storage, so that growth never copies a request
	unused   []int32             // free slots
	running  list
	orders   int // running-list positions assigned so far

	pass int // next pass to schedule
	done int // completed passes
}

// slabLen is how many requests are allocated at once.
const slabLen = 32

// allocSlot returns the most recently freed slot, or a new one.
func (r *requestTable) allocSlot() (s int32) {
	if n := len(r.unused); n > 0 {
		s = r.unused[n-1]
		r.unused = r.unused[:n-1]
		return s
	}
	n := len(r.requests)
	if n/slabLen == len(r.slabs) {
		r.slabs = append(r.slabs, new([slabLen]request))
	}
	r.requests = append(r.requests, &r.slabs[n/slabLen][n%slabLen])
	return int32(n)
}

// list is the running list, in order of admission.
type list struct {
	head, tail int32
	n          int
}

// none is the null slot.
const none int32 = -1

// append puts a request at the end of the running list, and unlink takes it out.
func (r *requestTable) append(s int32) {
	q := r.requests[s]
	r.orders++
	q.order = r.orders
	q.prev = r.running.tail
	q.next = none
	if r.running.tail == none {
		r.running.head = s
	} else {
		r.requests[r.running.tail].next = s
	}
	r.running.tail = s
	r.running.n++
}

func (r *requestTable) unlink(s int32) {
	q := r.requests[s]
	if q.prev == none {
		r.running.head = q.next
	} else {
		r.requests[q.prev].next = q.next
	}
	if q.next == none {
		r.running.tail = q.prev
	} else {
		r.requests[q.next].prev = q.prev
	}
	q.prev = none
	q.next = none
	r.running.n--
}

// find returns the slot of a request.
func (r *requestTable) find(row int32) (slot int32, ok bool) {
	for s := range r.requests {
		if q := r.requests[s]; q.state != unused && q.row == row {
			return int32(s), true
		}
	}
	return none, false
}

// takeRow removes a request from a list of slots.
func (r *requestTable) takeRow(list *[]int32, row int32) (slot int32, ok bool) {
	i := slices.IndexFunc(*list, func(s int32) bool { return r.requests[s].row == row })
	if i < 0 {
		return none, false
	}
	slot = (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return slot, true
}

// insertInReserveOrder inserts a request before the first one with a later reserveOrder.
func (r *requestTable) insertInReserveOrder(list []int32, s int32) []int32 {
	at := 0
	for at < len(list) && r.requests[list[at]].reserveOrder < r.requests[s].reserveOrder {
		at++
	}
	return slices.Insert(list, at, s)
}

// moreUrgent orders waiting requests under the priority policy.
func (r *requestTable) moreUrgent(a, b int32) bool {
	p := r.requests[a]
	q := r.requests[b]
	if p.priority != q.priority {
		return p.priority < q.priority
	}
	if p.arrival != q.arrival {
		return p.arrival < q.arrival
	}
	return p.id < q.id
}
