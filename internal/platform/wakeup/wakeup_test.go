package wakeup

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestSignalCoalescesNotifications(t *testing.T) {
	signal := NewSignal()
	for range 3 {
		signal.Notify()
	}
	if len(signal) != 1 {
		t.Errorf("%d wake-ups are pending, want 1", len(signal))
	}
	Signal(nil).Notify()
}

func TestSetReturnsEachKeyOnce(t *testing.T) {
	set := NewSet[string]()
	set.Add("a", "b")
	set.Add("a")
	if len(set.Signal) != 1 {
		t.Error("Add did not notify the signal")
	}
	if diff := cmp.Diff(map[string]struct{}{"a": {}, "b": {}}, set.Take()); diff != "" {
		t.Errorf("first Take (-want +got):\n%s", diff)
	}
	if keys := set.Take(); len(keys) != 0 {
		t.Errorf("second Take = %v, want no keys", keys)
	}
}
