package announce

import "container/list"

// lruMap is a map of bounded size that evicts the least recently set key.
type lruMap[K comparable, V any] struct {
	limit   int
	order   *list.List // of lruEntry[K, V], oldest first
	entries map[K]*list.Element
}

type lruEntry[K comparable, V any] struct {
	key   K
	value V
}

func newLRUMap[K comparable, V any](limit int) *lruMap[K, V] {
	return &lruMap[K, V]{limit: limit, order: list.New(), entries: map[K]*list.Element{}}
}

// get returns the value of a key without affecting the eviction order.
func (m *lruMap[K, V]) get(key K) (V, bool) {
	if e, ok := m.entries[key]; ok {
		return e.Value.(lruEntry[K, V]).value, true
	}
	var zero V
	return zero, false
}

func (m *lruMap[K, V]) set(key K, value V) {
	if e, ok := m.entries[key]; ok {
		e.Value = lruEntry[K, V]{key, value}
		m.order.MoveToBack(e)
		return
	}
	if len(m.entries) >= m.limit {
		m.remove(m.order.Front())
	}
	m.entries[key] = m.order.PushBack(lruEntry[K, V]{key, value})
}

func (m *lruMap[K, V]) removeFunc(match func(K) bool) {
	for e := m.order.Front(); e != nil; {
		next := e.Next()
		if match(e.Value.(lruEntry[K, V]).key) {
			m.remove(e)
		}
		e = next
	}
}

// all iterates over the entries, oldest first.
func (m *lruMap[K, V]) all(f func(K, V) bool) {
	for e := m.order.Front(); e != nil; e = e.Next() {
		if v := e.Value.(lruEntry[K, V]); !f(v.key, v.value) {
			return
		}
	}
}

func (m *lruMap[K, V]) remove(e *list.Element) {
	m.order.Remove(e)
	delete(m.entries, e.Value.(lruEntry[K, V]).key)
}
