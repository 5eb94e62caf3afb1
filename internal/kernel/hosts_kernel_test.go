//go:build kernel

package kernel_test

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// These tests cover hosts that are configured differently from the lab's.

func TestJumboFramesReachTheDirectorsOwnPods(t *testing.T) {
	c := newCluster(t)
	for _, ns := range []*netlab.NS{c.network.NS, c.client, c.nodes[0], c.pods["d1"]} {
		links, err := netlab.Dump(ns.Links().LinkList)
		if err != nil {
			t.Fatal(err)
		}
		for _, link := range links {
			if link.Type() == "veth" && !strings.HasPrefix(link.Attrs().Name, "veth-lvs") {
				err = errors.Join(err, ns.Links().LinkSetMTU(link, 9000))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	const service = "UDP 192.0.2.100:53"
	reconcile(t, c.kernels[0], kerneltest.Parse(t, c.services(0)+fmt.Sprintf("guard %s\nservice %[1]s rr\ndestination %[1]s %s:53 DR weight 1\n",
		service, netstate.DeliveryAddress(netip.MustParseAddr(director4)))))
	hop := lastHop(0, podsOf[0])
	key := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip4)}, Protocol: netstate.UDP, Port: 53}
	hop.Delivered[key] = netstate.Present{}
	hop.Services[key] = netstate.Backends{Pods: []netstate.Backend{{Addr: netip.MustParseAddr("10.244.1.5"), Port: 53, Weight: 1}}}
	if err := c.hops[0].Set(t.Context(), hop); err != nil {
		t.Fatal(err)
	}
	c.pods["d1"].ServeUDP("10.244.1.5:53", "d1")
	if answer, err := c.client.RequestUDP(vip4+":53", 8000); !strings.HasPrefix(answer, "d1") {
		t.Errorf("a datagram of 8000 bytes got %q, %v", answer, err)
	}
}

func TestStatisticsGrowAlthoughTheEstimatorWasStopped(t *testing.T) {
	l := newLab(t)
	l.director.SetSysctl("ipv4/vs/run_estimation", "0")
	services := slices.Collect(maps.Keys(l.program(guarded, web4).Services))
	count(t, l.client, "tcp", vip4+":80", 3)
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(200 * time.Millisecond) {
		all, err := l.kernel.IPVS().Statistics(t.Context(), services)
		if all[services[0]].Total.Connections == 3 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("got %+v, %v, want 3 connections", all, err)
		}
	}
}

// Cilium marks every packet in the output hook as the host's. Here a later rule drops those that keep the mark.
func TestForwardedPacketsLoseCiliumsHostMark(t *testing.T) {
	l := newLab(t)
	l.director.Dummy("cilium_host")
	conn, err := nftables.New(nftables.WithNetNSFd(l.director.FD()))
	if err != nil {
		t.Fatal(err)
	}
	table := conn.AddTable(&nftables.Table{Name: "cilium", Family: nftables.TableFamilyIPv4})
	const hostMark = 0xc00
	for spec, rule := range map[nft.ChainSpec][]expr.Any{
		{Name: "mark", Hook: nftables.ChainHookOutput}:      nft.Mark.Set(hostMark),
		{Name: "drop", Hook: nftables.ChainHookPostrouting}: nft.All(nft.Mark.Is(hostMark), nft.Drop()),
	} {
		conn.AddRule(&nftables.Rule{Table: table, Chain: conn.AddChain(spec.In(table).Chain), Exprs: rule})
	}
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	l.program(guarded, web4)
	wantCounts(t, count(t, l.client, "tcp", vip4+":80", 3), map[string]int{"s1": 1, "s2": 2})
	if _, err := l.director.ConnectFrom(4000, "tcp", vip4+":80", time.Second); err == nil {
		t.Error("a packet of the host has lost its mark")
	}
}
