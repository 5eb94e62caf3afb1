package kernel

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestThePreviousAnnouncementInterfaceIsRestored(t *testing.T) {
	// The test host has no interface of this name.
	const before = "lvs-before"
	found := map[string]string{}
	for _, link := range []string{"all", before} {
		for _, name := range []string{"arp_ignore", "arp_announce", "accept_local", "rp_filter"} {
			found[sysctl.ConfPath(link, name)] = "0"
		}
	}
	found[sysctl.ConfPath(before, "rp_filter")] = "1"
	cases := map[string]struct {
		node netstate.Node
		want map[string]string // differences from the original values
	}{
		"replaced by another interface": {
			node: netstate.Node{Interface: "lvs-after"},
			want: map[string]string{sysctl.ConfPath(before, "arp_ignore"): "1", sysctl.ConfPath(before, "arp_announce"): "2"},
		},
		"replaced, but still a pod interface": {
			node: netstate.Node{Interface: "lvs-after", Links: []string{before}},
			want: map[string]string{
				sysctl.ConfPath(before, "arp_ignore"): "1", sysctl.ConfPath(before, "arp_announce"): "2",
				sysctl.ConfPath(before, "accept_local"): "1", sysctl.ConfPath(before, "rp_filter"): "2",
			},
		},
		"not replaced": {
			node: netstate.Node{Interface: before},
			want: map[string]string{
				sysctl.ConfPath(before, "arp_ignore"): "1", sysctl.ConfPath(before, "arp_announce"): "2",
				sysctl.ConfPath(before, "accept_local"): "1", sysctl.ConfPath(before, "rp_filter"): "2",
			},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			for name, value := range found {
				path := filepath.Join(root, name)
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(value), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			c, err := New(netns.Options{Sysctls: root, StateDir: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close() //nolint:errcheck // nothing was written
			// Only the IPVS settings fail, because the tree lacks them.
			s := c.sysctls
			if err := s.PrepareDirector(before, false); !errors.Is(err, fs.ErrNotExist) {
				t.Fatal(err)
			}
			if err := s.Record.SetInterface(2, before); err != nil {
				t.Fatal(err)
			}
			if err := c.leaveInterface(t.Context(), tc.node); err != nil {
				t.Fatal(err)
			}
			want := maps.Clone(found)
			maps.Copy(want, tc.want)
			got := map[string]string{}
			for name := range found {
				if got[name], err = s.Read(name); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("settings (-want +got):\n%s", diff)
			}
		})
	}
}
