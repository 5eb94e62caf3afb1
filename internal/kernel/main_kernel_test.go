//go:build kernel

package kernel_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
)

// TestMain loads the scheduler and tunnel modules first. Some of them register with every network
// namespace, which blocks forever once a deleted namespace has a leaked interface
// (unregister_netdevice).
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
	client, err := kernel.New(netns.Options{StateDir: dir, Timeout: timeout})
	if err != nil {
		return err
	}
	_, err = client.Facts(context.Background())
	// This fails in a container, whose host then loads them on first use.
	_ = exec.Command("/sbin/modprobe", "-a", "ip_vs_lblc", "ip_vs_lblcr").Run()
	if err := errors.Join(err, client.Close()); err != nil {
		return err
	}
	tunnels, err := routetable.NewTunnelEnd(netns.Options{StateDir: dir, Timeout: timeout})
	if err != nil {
		return err
	}
	_, err = tunnels.Prepare(context.Background(), []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()}, nil)
	return errors.Join(err, tunnels.Restore(context.Background()), tunnels.Close())
}
