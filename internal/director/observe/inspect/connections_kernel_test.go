//go:build kernel

package inspect

import (
	"context"
	"net/netip"
	"testing"
	"time"

	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestIdleTimesFromIPVS(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	network, vip := netlab.NewNetwork(t), listedVIPs[0].VIP
	director, client := network.Host("192.0.2.1/24"), network.Host("192.0.2.2/24")
	director.ServeEcho("192.0.2.1:80")
	handle, err := libipvs.New(director.Path())
	must(err)
	defer handle.Close()
	service := &libipvs.Service{AddressFamily: unix.AF_INET, Protocol: unix.IPPROTO_TCP, Address: vip.AsSlice(), Port: 80, SchedName: "rr"}
	must(handle.NewService(service))
	must(handle.NewDestination(service, &libipvs.Destination{
		AddressFamily: unix.AF_INET, Address: vip.AsSlice(), Port: 80, Weight: 1, ConnectionFlags: libipvs.ConnectionFlagDirectRoute,
	}))
	must(handle.SetConfig(&libipvs.Config{TimeoutTCP: 3 * time.Hour}))
	node, err := kernel.New(netns.Options{NetNS: director.Path(), StateDir: t.TempDir()})
	must(err)
	defer func() { _ = node.Close() }()

	began := time.Now()
	silent, busy := client.Connect("tcp", "192.0.2.1:80"), client.Connect("tcp", "192.0.2.1:80")
	silent.Echo("once")
	time.Sleep(4 * time.Second)
	busy.Echo("again")
	table := tableOf("")
	table.Timeouts = node.IPVS().Timeouts
	table.Read = func(ctx context.Context, visit func([]syncwire.Record) error) error {
		return director.Do(func() error { return syncwire.ReadKernelTable(ctx, visit) })
	}
	list, err := table.Connections(t.Context(), telemetry.ConnectionQuery{Selections: listedVIPs})
	must(err)
	if list.Total != 2 {
		t.Fatalf("got %+v, want two connections", list)
	}
	first, last := list.Connections[0], list.Connections[1]
	if last.Client != netip.AddrPortFrom(vip.Next(), uint16(silent.LocalPort())) ||
		last.IdleSeconds-first.IdleSeconds < 3 || last.IdleSeconds > int(time.Since(began).Seconds()) {
		t.Errorf("got %+v after %s, want the silent connection last, and idle for 4 s", list, time.Since(began))
	}
}
