package announce

import (
	"errors"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

func TestFencedLinkSendsAfterStallOnlyOnceDrained(t *testing.T) {
	var now time.Duration
	fence := NewFence(func() time.Duration { return now })
	port := &fakePort{queue: [][]byte{{1}, {2}}}
	link := newFencedLink(fence)
	link.ports[ethernet.IPv4] = port
	if _, err := link.update(upLink); err != nil {
		t.Fatal(err)
	}
	checkSend := func(step string, want error) {
		t.Helper()
		err := link.send(vip4, []byte{0})
		if sent := len(port.take()) > 0; !errors.Is(err, want) || sent != (want == nil) {
			t.Errorf("%s: send() = %v, sent %t, want %v", step, err, sent, want)
		}
	}
	checkSend("before the first beat", ErrStale)
	fence.Beat(now)
	checkSend("before draining", ErrStale)
	drained := 0
	if fresh := link.checkFence(func(ethernet.Family, []byte) { drained++ }); !fresh || drained != 2 {
		t.Errorf("checkFence() = %t and drained %d frames, want true and 2", fresh, drained)
	}
	checkSend("after draining", nil)
	now += StallLimit + 1
	checkSend("during a stall", ErrStale)
}
