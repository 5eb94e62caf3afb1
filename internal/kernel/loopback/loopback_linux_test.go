package loopback

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
)

func TestReadARPSkipsDefaultAndDeletedInterfaces(t *testing.T) {
	tree := sysctl.Tree{Root: t.TempDir()}
	for _, link := range []string{"all", "default", "lo", "deleted"} {
		err := os.MkdirAll(filepath.Join(tree.Root, sysctl.ConfPath(link, "")), 0o700)
		if link != "deleted" {
			err = errors.Join(err, tree.Write(sysctl.ConfPath(link, sysctl.ARPIgnore), "1"), tree.Write(sysctl.ConfPath(link, sysctl.ARPAnnounce), "2"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	want := []Setting{{"all", "arp_ignore", 1}, {"all", "arp_announce", 2}, {"lo", "arp_ignore", 1}, {"lo", "arp_announce", 2}}
	got, err := readARP(tree)
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("readARP() (error %v; -want +got):\n%s", err, diff)
	}
}
