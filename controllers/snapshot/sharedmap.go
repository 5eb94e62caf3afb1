package snapshot

import (
	"maps"
	"sync"
)

// sharedMap is a map whose readers share one immutable copy, made on the first read after a change.
// It is safe for concurrent use, and its zero value is empty.
type sharedMap[V any] struct {
	mu           sync.Mutex
	items, clone map[string]V
}

func (m *sharedMap[V]) get(name string) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, ok := m.items[name]
	return value, ok
}

func (m *sharedMap[V]) update(name string, value V, exists bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.items == nil {
		m.items = map[string]V{}
	}
	setOrDelete(m.items, name, value, exists)
	m.clone = nil
}

func (m *sharedMap[V]) all() map[string]V {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.clone == nil {
		m.clone = maps.Clone(m.items)
	}
	return m.clone
}

func setOrDelete[V any](items map[string]V, name string, value V, exists bool) {
	if exists {
		items[name] = value
	} else {
		delete(items, name)
	}
}
