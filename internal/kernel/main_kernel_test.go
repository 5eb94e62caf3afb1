//go:build kernel

package kernel_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
)

// TestMain has the kernel load every scheduler first, and the modules for tunnels. Some register
// with all network namespaces, which the kernel puts off for ever once an interface of one that is
// gone is still in use (unregister_netdevice).
func TestMain(m *testing.M) {
	if err := loadModules(); err != nil {
		fmt.Fprintln(os.Stderr, "loading modules:", err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

func loadModules() (err error) {
	dir, err := os.MkdirTemp("", "lvs-kernel-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	client, err := kernel.New(kernel.Options{StateDir: dir, Timeout: patience})
	if err != nil {
		return err
	}
	_, err = client.Facts(context.Background())
	if err := errors.Join(err, client.Close()); err != nil {
		return err
	}
	tunnels, err := kernel.NewTunnelEnd(kernel.Options{StateDir: dir, Timeout: patience})
	if err != nil {
		return err
	}
	_, err = tunnels.Prepare(context.Background(), []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}, nil)
	return errors.Join(err, tunnels.Restore(context.Background()), tunnels.Close())
}
