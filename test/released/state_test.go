package released

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// stateDir is a director's state directory.
const stateDir = snapshot + "/state"

func openStore(t *testing.T, dir string) *checkpoint.Store {
	return checkpoint.NewStore(dir, slog.New(slog.NewTextHandler(t.Output(), nil)))
}

// wantSameJSON compares a file of stateDir with its rewritten copy in dir. It ignores the order of lists,
// because those of a plan come from maps.
func wantSameJSON(t *testing.T, dir, name string) {
	t.Helper()
	var released, rewritten any
	must(t, json.Unmarshal(read(t, stateDir, name), &released))
	must(t, json.Unmarshal(read(t, dir, name), &rewritten))
	byKey := func(item any) string {
		if fields, ok := item.(map[string]any); ok && fields["key"] != nil {
			return fmt.Sprint(fields["key"])
		}
		return fmt.Sprint(item)
	}
	unordered := cmpopts.SortSlices(func(a, b any) int { return strings.Compare(byKey(a), byKey(b)) })
	if diff := cmp.Diff(released, rewritten, unordered); diff != "" {
		t.Errorf("%s (-released +rewritten):\n%s", name, diff)
	}
}

// TestCheckpointOpensWhole restores the settings and the plans as a director does, and saves them again. A lost
// field breaks an upgrade. An additional one breaks a rollback, because the release rejects unknown fields.
func TestCheckpointOpensWhole(t *testing.T) {
	loaded := openStore(t, stateDir).Load()
	if loaded == nil {
		t.Fatal("the checkpoint is unusable")
	}
	pool := loaded.Settings()
	if pool.Interface != "eth1" || pool.GroupCount() != 2 || pool.Election.LeaseDuration != 5*time.Second {
		t.Errorf("the settings are %+v, want eth1, 2 groups and a lease of 5s", pool)
	}
	plans := map[uint64]plan.Desired{}
	for i, key := range loaded.Keys {
		plans[uint64(i+1)] = key.Plan()
	}

	dir := t.TempDir()
	store := openStore(t, dir)
	store.Open(pool.Name, func() checkpoint.Checkpoint {
		saved := checkpoint.New(loaded.NodeName, pool, loaded.Peers, maps.All(plans))
		saved.Groups = loaded.GroupsOf(pool)
		return saved
	})
	store.Changed()
	store.Close()
	wantSameJSON(t, dir, "pools/default.json")
}

func TestFilesBesideTheCheckpointOpen(t *testing.T) {
	store := openStore(t, stateDir)
	own := checkpoint.OwnAddresses{IPv4: netip.MustParseAddr("192.168.11.31"), IPv6: netip.MustParseAddr("fd00:11::31")}
	if got := store.LoadAddresses(); got != own {
		t.Errorf("the director's addresses are %v, want %v", got, own)
	}
	if diff := cmp.Diff([][]byte{[]byte(strings.Repeat("k", 32))}, store.LoadKeys("default")); diff != "" {
		t.Errorf("gossip keys (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[string][]byte{"router": []byte("example")}, store.LoadPasswords("default")); diff != "" {
		t.Errorf("BGP passwords (-want +got):\n%s", diff)
	}
}

func TestSettingsRecordOpensWhole(t *testing.T) {
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(stateDir)))
	must(t, undo.New(dir, undo.Director).Update(func(file *undo.File) bool {
		want := undo.Setting{Found: "900", Ours: []string{"7200", "3600"}}
		if diff := cmp.Diff(want, file.Settings[undo.TimeoutPrefix+"tcp"]); diff != "" {
			t.Errorf("the TCP timeout (-want +got):\n%s", diff)
		}
		return true
	}))
	wantSameJSON(t, dir, "director-found.json")
}
