package ui

import (
	"slices"
	"sync"
)

// lruCache holds values up to a total size. The least recently used ones make room for new ones.
type lruCache[V any] struct {
	capacity int
	onEvict  func(V) // frees an evicted value; may be nil

	mu    sync.Mutex
	items []lruEntry[V] // from least to most recently used
	size  int
}

type lruEntry[V any] struct {
	key   string
	value V
	size  int
}

func newLRUCache[V any](capacity int, onEvict func(V)) *lruCache[V] {
	return &lruCache[V]{capacity: capacity, onEvict: onEvict}
}

func (c *lruCache[V]) get(key string) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	i := slices.IndexFunc(c.items, func(item lruEntry[V]) bool { return item.key == key })
	if i < 0 {
		return value, false
	}

	item := c.items[i]
	c.items = append(slices.Delete(c.items, i, i+1), item)
	return item.value, true
}

func (c *lruCache[V]) put(key string, value V, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.items = append(c.items, lruEntry[V]{key, value, size})
	c.size += size

	for c.size > c.capacity {
		oldest := c.items[0]
		c.items = slices.Delete(c.items, 0, 1)
		c.size -= oldest.size
		if c.onEvict != nil {
			c.onEvict(oldest.value)
		}
	}
}
