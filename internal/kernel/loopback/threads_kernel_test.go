//go:build kernel

package loopback_test

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// The main thread never exits. Inside another namespace it would keep that alive, and /proc/self
// would show the wrong one.
func TestTheMainThreadNeverChangesNamespace(t *testing.T) {
	before, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	server, err := loopback.NewRealServer(netns.Options{NetNS: netlab.New(t).Path(), StateDir: t.TempDir(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close() //nolint:errcheck // it changes nothing
	for range 50 {
		var group errgroup.Group
		for range 8 {
			group.Go(func() error {
				_, err := server.Observe(t.Context())
				return err
			})
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
	}
	if after, err := os.Readlink("/proc/self/ns/net"); err != nil || after != before {
		t.Errorf("the main thread went from %s to %s, %v", before, after, err)
	}
}
