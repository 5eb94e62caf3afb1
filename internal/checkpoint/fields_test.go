package checkpoint

import (
	"maps"
	"reflect"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/fields"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// restart returns the checkpoint that the next process reads.
func restart(t *testing.T, pool state.Pool, list ...peers.Peer) Checkpoint {
	t.Helper()
	file := saver{path: Path(t.TempDir(), "default")}
	if err := file.save(New("lb-1", pool, list, maps.All(map[uint64]plan.Desired{}))); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file.path)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Earlier versions reject unknown keys, so a new field must be absent from the file while it has its default.
func TestNewFieldsOfAPoolAreStored(t *testing.T) {
	omitted := []string{"Gossip.Heartbeat"}
	for path, changed := range fields.Changes[state.Pool]() {
		a, b := restart(t, fields.Filled[state.Pool]()), restart(t, changed)
		if a.Settings().Equal(b.Settings()) && !fields.Within(path, omitted...) {
			t.Errorf("a restart loses Pool.%s: add it to New and Settings in internal/checkpoint/convert.go with omitempty, or list it as omitted", path)
		}
	}
}

func TestNewFieldsOfAPeerAreStored(t *testing.T) {
	fields.CheckEqual(t, "Peer.Durable in internal/director/peers/peer.go", func(a, b peers.Peer) bool {
		pool := state.Pool{Name: "default"}
		return reflect.DeepEqual(restart(t, pool, a).Peers, restart(t, pool, b).Peers)
	}, "Sync", "Secondary.Unnumbered", "PrimaryNetworks", "OtherRack", "Candidate", "Impaired", "Cold", "KernelAnswers",
		"LacksFailStatic", "LacksRoutePolicy", "LacksTransfer", "Rank")
}
