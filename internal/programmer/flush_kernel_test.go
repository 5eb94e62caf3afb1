//go:build kernel

package programmer

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/moby/ipvs"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// The test hosts' addresses, and the timeout of kernel calls.
const (
	clientAddr, directorAddr, serverAddr = "192.168.11.10", "192.168.11.2", "192.168.11.135"
	kernelTimeout                        = time.Minute
)

// startWorker runs a worker with a guard in the director's namespace until the test ends. It
// returns once the plans are programmed.
func startWorker(t *testing.T, director *netlab.NS, plans ...plan.Desired) (*Worker, *kernel.Client) {
	t.Helper()
	client, err := kernel.New(netns.Options{NetNS: director.Path(), StateDir: t.TempDir(), Timeout: kernelTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	if err := client.Prepare(t.Context(), netstate.Node{Interface: "eth0", Guard: true}); err != nil {
		t.Fatal(err)
	}
	done := make(chan netstate.Key, 10*len(plans))
	w := healthyServers{done}.newWorker(client, slog.NewTextHandler(t.Output(), nil))
	for _, desired := range plans {
		w.Program(desired)
	}
	ctx, end := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() { w.Run(ctx) })
	t.Cleanup(func() { end(); running.Wait() })
	for range plans {
		key := <-done
		if outcome, _ := w.Store.Outcome(key); outcome.Err != nil {
			t.Fatalf("%s: %v", key, outcome.Err)
		}
	}
	return w, client
}

// The clients are idle while the service is missing. The guard's own tests cover packets in that
// gap.
func TestOpenConnectionsSurviveAFlush(t *testing.T) {
	network := netlab.NewNetwork(t)
	client, director, server := network.Host(clientAddr+"/24"), network.Host(directorAddr+"/24"), network.Host(serverAddr+"/24")
	prepared, err := loopback.NewRealServer(netns.Options{NetNS: server.Path(), StateDir: t.TempDir(), Timeout: kernelTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer prepared.Close() //nolint:errcheck // only the configuration that it made matters
	if err := prepared.Prepare(t.Context(), []netip.Addr{vip1.Addr}); err != nil {
		t.Fatal(err)
	}
	server.ServeEcho("[::]:80")
	client.Neighbor("eth0", vip1.Addr.String(), director.MAC("eth0"))
	startWorker(t, director, plantest.Plan(vip1, rs1))

	conns := make([]*netlab.Conn, 12)
	for i := range conns {
		conns[i] = client.Connect("tcp", vip1.Addr.String()+":80")
		if got := conns[i].Echo("before"); got != "before" {
			t.Fatalf("connection %d returned %q", i, got)
		}
	}
	flusher, err := ipvs.New(director.Path())
	if err != nil {
		t.Fatal(err)
	}
	defer flusher.Close()
	for round := range 3 {
		if err := flusher.Flush(); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		for present := 0; present == 0; {
			services, err := flusher.GetServices()
			if err != nil {
				t.Fatal(err)
			}
			present = len(services)
		}
		took := time.Since(began)
		t.Logf("the service is back after %s", took)
		if took > AuditInterval/2 {
			t.Error("the audit restored the services before the flush was detected")
		}
		for i, conn := range conns {
			if got, err := conn.Try("after"); got != "after" {
				t.Errorf("after flush %d, connection %d returned %q, %v", round+1, i, got, err)
			}
		}
		if got := client.Connect("tcp", vip1.Addr.String()+":80").Echo("new"); got != "new" {
			t.Errorf("a new connection returned %q", got)
		}
	}
}
