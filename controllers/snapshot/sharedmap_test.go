package snapshot

import (
	"fmt"
	"testing"
)

func TestSharedMapDoesNotModifyEarlierCopies(t *testing.T) {
	var m sharedMap[int]
	m.update("a", 1, true)
	first := m.all()
	m.update("b", 2, true)
	m.update("a", 0, false)
	if got, want := fmt.Sprint(first, m.all()), "map[a:1] map[b:2]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
