package ui

import (
	"slices"
	"sync"
)

// shelf holds values up to a total size. Those that were used longest ago make room for new ones.
type shelf[V any] struct {
	capacity int
	drop     func(V) // frees a value that leaves; may be nil

	mu    sync.Mutex
	items []shelved[V] // the last used last
	size  int
}

type shelved[V any] struct {
	key   string
	value V
	size  int
}

func newShelf[V any](capacity int, drop func(V)) *shelf[V] {
	return &shelf[V]{capacity: capacity, drop: drop}
}

func (s *shelf[V]) get(key string) (value V, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.items, func(item shelved[V]) bool { return item.key == key })
	if i < 0 {
		return value, false
	}
	item := s.items[i]
	s.items = append(slices.Delete(s.items, i, i+1), item)
	return item.value, true
}

func (s *shelf[V]) put(key string, value V, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.items = append(s.items, shelved[V]{key, value, size})
	s.size += size
	for s.size > s.capacity {
		oldest := s.items[0]
		s.items = slices.Delete(s.items, 0, 1)
		s.size -= oldest.size
		if s.drop != nil {
			s.drop(oldest.value)
		}
	}
}
