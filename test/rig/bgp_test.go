//go:build rig

package rig

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const spreadAddress = spreadVIP + ":80"

func TestBGPWithBIRD(t *testing.T) {
	s := newBGPSite(t, 2)
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	s.changesDirectors(t)
}

func TestBGPAtRest(t *testing.T) {
	rigtest.Long(t)
	s := newBGPSite(t, 3)
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	s.serveHosts(t)
	s.staysQuiet(t)
}

func TestBGPWithFRR(t *testing.T) {
	rigtest.Long(t)
	for _, suite := range rigtest.FRRSuites {
		t.Run(suite, func(t *testing.T) {
			s := newBGPSite(t, 2)
			rigtest.StartFRR(t, network.Router, suite, rigtest.GuideExample(t, "frr"))
			s.changesDirectors(t)
		})
	}
}

func (s bgpSite) changesDirectors(t *testing.T) {
	s.serveHosts(t)
	wantSource(t, network.Far, rigtest.HTTP(spreadVIP6), "fd00:12::10")
	awaitNextHops(t, singleVIP, s.Holder(t, 0))
	t.Run("added", func(t *testing.T) {
		wantNoFailures(t, s.keepsConnections(t, spreadAddress, func() {
			s.AddDirector(t)
			awaitNextHops(t, spreadVIP, s.Directors...)
		}))
	})
	for _, tc := range []struct {
		name        string
		long        bool
		event, undo func(*testing.T, *rigtest.Node)
	}{
		{"cordoned", false, func(t *testing.T, n *rigtest.Node) { n.Cordon(t, true) }, func(t *testing.T, n *rigtest.Node) { n.Cordon(t, false) }},
		{"restarted", true, func(t *testing.T, n *rigtest.Node) { n.Director.Stop(t) }, func(t *testing.T, n *rigtest.Node) { n.Director.Start(t) }},
		{"killed", true, func(t *testing.T, n *rigtest.Node) { n.Director.Kill(t) }, func(t *testing.T, n *rigtest.Node) { n.Director.Start(t) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.long {
				rigtest.Long(t)
			}
			node := s.Holder(t, 0)
			wantNoFailures(t, s.keepsConnections(t, spreadAddress, func() {
				tc.event(t, node)
				awaitNextHops(t, spreadVIP, s.except(node)...)
				time.Sleep(4 * time.Second) // Each held connection sends a request.
				tc.undo(t, node)
				awaitNextHops(t, spreadVIP, s.Directors...)
			}))
		})
	}
	t.Run("power cut", s.losesPower)
}

// losesPower first changes the hash table, so that the held connections depend on connection sync.
func (s bgpSite) losesPower(t *testing.T) {
	rigtest.Long(t)
	node := s.Holder(t, 0)
	awaitPeer(t, node, "router", "Established Up")
	sum := s.keepsConnections(t, spreadAddress, func() {
		s.Patch(t, s.VirtualServer(t, "spread"), `{"spec":{"realServers":[{"address":"`+rigtest.RS1IP+`","weight":1}]}}`)
		time.Sleep(4 * time.Second)
		node.PowerOff(t)
		awaitNextHops(t, spreadVIP, s.except(node)...)
	})
	if limit := 1200 * time.Millisecond; sum.Failing > limit {
		t.Errorf("requests failed for %s, want at most %s", sum.Failing, limit)
	}
	// The node returns without the server that is draining on the others.
	node.PowerOn(t)
	node.AwaitCondition(t, v1alpha1.ConditionTablesMatch, v1alpha1.ReasonTablesDiffer)
	s.Patch(t, s.VirtualServer(t, "spread"), `{"spec":{"realServers":[{"address":"`+rigtest.RS1IP+`"},{"address":"`+rigtest.RS2IP+`"}]}}`)
	node.AwaitCondition(t, v1alpha1.ConditionTablesMatch, v1alpha1.ReasonTablesMatch)
	awaitNextHops(t, spreadVIP, s.Directors...)
}

func (s bgpSite) staysQuiet(t *testing.T) {
	const drops = `lvs_director_bgp_session_drops_total{peer="router",pool="default"}`
	for _, node := range s.Directors {
		awaitPeer(t, node, "router", "Established Up")
		defer node.Director.AwaitMetric(t, 0, drops, node.Director.Metrics(t)[drops])
	}
	read, stop := s.recordFlows(t, spreadVIP), rigtest.Traffic(t, network.Far, load.Options{Address: spreadAddress, Rate: connectionRate})
	time.Sleep(10 * time.Minute)
	wantNoFailures(t, stop())
	flows, shares := read(), map[string]float64{}
	for _, directors := range flows {
		shares[directors[0]] += 100 / float64(len(flows))
	}
	for _, node := range s.Directors {
		t.Logf("%s got %.1f%% of the connections", node, shares[node.IP()])
		if shares[node.IP()] < 25 || shares[node.IP()] > 42 {
			t.Errorf("want a share from 25%% to 42%%")
		}
	}
}

// Both directors forward the VIP and are its real servers, so each receives packets from the router
// and from the other.
func TestBGPWithColocatedRealServers(t *testing.T) {
	rigtest.Long(t)
	s := newBGPSite(t, 2)
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	vs := rigtest.Web("spread", spreadVIP, withMaglev)
	vs.Spec.RealServers = nil
	for _, node := range s.Directors {
		rigtest.Respond(t, node.Name, ":80")
		vs.Spec.RealServers = append(vs.Spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(node.IP())})
	}
	s.Serve(t, vs)
	s.awaitSpread(t, spreadVIP)
	read, node := s.countPackets(t, []string{spreadVIP}), s.Holder(t, 0)
	sum := s.keepsConnections(t, spreadAddress, func() {
		node.Director.Stop(t)
		awaitNextHops(t, spreadVIP, s.except(node)...)
		time.Sleep(4 * time.Second) // Each held connection sends a request.
		node.Director.Start(t)
		awaitNextHops(t, spreadVIP, s.Directors...)
	})
	wantNoFailures(t, sum)
	if _, looping := read(); looping > 0 || len(sum.PerServer) != len(s.Directors) {
		t.Errorf("%d packets looped, and answers came from %v; want no loop, and answers from both directors", looping, sum.PerServer)
	}
}

// Without connection sync, each mechanism for the seconds before a connection is synced works alone.
func TestBGPWithoutSync(t *testing.T) {
	rigtest.Long(t)
	s := newBGPSite(t, 2, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.ConnectionSync.Mode, spec.BGP.Peers[0].BFD = v1alpha1.ConnectionSyncDisabled, nil
	})
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	s.serveHosts(t)
	for name, vip := range map[string]string{"mh adopts connections": spreadVIP, "wrr relays them": singleVIP} {
		t.Run(name, func(t *testing.T) {
			active, standby := s.roles(t)
			wantNoFailures(t, s.keepsConnections(t, rigtest.HTTP(vip), func() {
				active.Cordon(t, true)
				awaitNextHops(t, singleVIP, standby)
			}))
			active.Cordon(t, false)
			awaitNextHops(t, spreadVIP, s.Directors...)
		})
	}
	t.Run("ICMP errors", func(t *testing.T) {
		// Linux hashes its own errors like the connection. Those of a more distant router all take one path.
		rigtest.Sh(t, network.Router, "set -e; ip link set eth1 mtu 1280; ip rule add iif lo table 7; ip route add table 7 "+spreadVIP+" via "+s.Directors[0].IP())
		// Servers remember the path MTU for each client, so each request comes from another address.
		rigtest.Sh(t, network.Far, "set -e; for i in $(seq 20 31); do ip address add 192.168.12.$i/24 dev eth0; "+
			"curl -sSf -m 10 -o /dev/null --interface 192.168.12.$i http://"+spreadAddress+"/page; done")
		awaitOutput(t, 0, network.RS2, "ip route show cache", "mtu 1280", true)
	})
	t.Run("Service", s.spreadsService)
	t.Run("a takeover does not wait for the hold time", func(t *testing.T) {
		active, standby := s.roles(t)
		stop := rigtest.Traffic(t, network.Far, load.Options{Address: rigtest.HTTP(singleVIP), Rate: connectionRate})
		active.PowerOff(t)
		awaitNextHops(t, singleVIP, standby)
		time.Sleep(time.Second)
		if sum := stop(); sum.Failing > 5*time.Second {
			t.Errorf("requests failed for %s; the hold timer expires after 6 to 9 s", sum.Failing)
		}
	})
}

func (s bgpSite) spreadsService(t *testing.T) {
	const vip, address = "203.0.113.1", "203.0.113.1:8000"
	first, second := s.Directors[0], s.Directors[1]
	first.Manager.Start(t)
	serveService(t, s.Rig, "shop", vip, map[string]*rigtest.Node{"shop-a": first, "shop-b": second})
	awaitNextHops(t, vip, s.Directors...)
	wantNoFailures(t, s.keepsConnections(t, address, func() {
		first.Cordon(t, true)
		awaitNextHops(t, vip, second)
	}))

	// Both directors choose the other's node for connections that neither node knows.
	t.Cleanup(func() { first.Cordon(t, false) })
	leaveOnly := func(on *rigtest.Node) {
		rigtest.Sh(t, on.Name, "ipvsadm -e -t "+address+" -r 240.168.11."+hostPart(on)+" -g -w 0")
	}
	leaveOnly(second)
	held, read := s.HoldFrom(t, network.Far, address, 4), s.countPackets(t, []string{vip})
	leaveOnly(first)
	rigtest.Sh(t, first.Name, "conntrack -D -d "+vip)
	began := time.Now()
	lost := held.Probe(5 * time.Second)
	if _, looping := read(); looping > 0 || len(lost) == 0 {
		t.Errorf("%d packets looped, and %d connections ended after %s; want resets without a loop", looping, len(lost), time.Since(began))
	}
}
