package director

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
)

// excludeNodes tells each director that exactly the given nodes have the label that excludes them from load balancers.
func excludeNodes(directors map[string]*process, excluded ...string) {
	rankOf := func(node string) peers.Rank { return peers.Rank{Excluded: slices.Contains(excluded, node)} }
	for name, p := range directors {
		var others []peers.Peer
		for other := range directors {
			if other != name {
				others = append(others, peers.Peer{Node: other, Live: true, Candidate: true, Rank: rankOf(other)})
			}
		}
		p.SetPeers(rankOf(name), others)
	}
}

func TestExclusionLabelMovesVIPsToUnlabeledNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		first, second := active(t, l, t.TempDir()), start(t, "lb-2", newNode(12), l, t.TempDir())
		second.Join(pool())
		second.plan(vip1)
		directors := map[string]*process{"lb-1": first, "lb-2": second}
		for _, step := range []struct {
			excluded []string
			holder   string
		}{
			{nil, "lb-1"},
			{[]string{"lb-1", "lb-2"}, "lb-1"},
			{[]string{"lb-1"}, "lb-2"},
			{nil, "lb-2"},
			{[]string{"lb-2"}, "lb-1"},
		} {
			excludeNodes(directors, step.excluded...)
			advance(15 * time.Second)
			if l.holder() != step.holder || !directors[step.holder].Announces(vip1.Addr) {
				t.Fatalf("with the label on %v the holder is %q, want %s to announce", step.excluded, l.holder(), step.holder)
			}
		}
		first.stop()
		advance(time.Second)
		if !second.Announces(vip1.Addr) {
			t.Error("the labeled director did not take over from the stopped one")
		}
	})
}
