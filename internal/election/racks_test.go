package election

import (
	"fmt"
	"testing"
)

func TestTheActiveRackRanksFirstAmongEquals(t *testing.T) {
	for group := range 20 {
		r := ranking{group: fmt.Sprint(group), activeRack: "a"}
		near, far := Peer{Node: "near", Rack: "a"}, Peer{Node: "far", Rack: "b"}
		if r.compare(near, far) >= 0 {
			t.Errorf("group %d leaves its rack", group)
		}
		far.Priority = 1
		if r.compare(near, far) <= 0 {
			t.Errorf("group %d ignores the priority", group)
		}
	}
}
