package peers

import (
	"reflect"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

func TestOnlyLivePeersAreExpected(t *testing.T) {
	keys := [][]byte{keylist.NewKey()}
	list, restored := []Peer{{Node: "lb-2", Live: true, Candidate: true}, {Node: "lb-3"}}, []Peer{{Node: "lb-4", Live: true}, {Node: "lb-5"}}
	for name, tc := range map[string]struct {
		set  Set
		want []Peer
	}{
		"from the API server": {Set{Keys: keys, List: list, Known: true, Restored: restored}, list[:1]},
		"from the checkpoint": {Set{Keys: keys, Restored: restored}, restored[:1]},
		"without keys":        {Set{List: list, Known: true}, nil},
		"without a list":      {Set{Keys: keys}, nil},
	} {
		if got := tc.set.Expected(); !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestRestoredListNeverReplacesKnownList(t *testing.T) {
	restored := []Peer{{Node: "lb-4"}}
	var r Registry
	r.SetRestored(restored)
	r.UseRestored()
	if !r.Snapshot().Known || !reflect.DeepEqual(r.Snapshot().List, restored) {
		t.Errorf("without a list: %+v", r.Snapshot())
	}
	r.SetList(Rank{}, nil)
	r.UseRestored()
	if len(r.Snapshot().List) > 0 {
		t.Errorf("with an empty list: %+v", r.Snapshot())
	}
}
