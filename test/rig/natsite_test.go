//go:build rig

package rig

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// natFamily holds the address prefixes of one family, and its name in nftables.
type natFamily struct{ name, lan, remote, back string }

var natFamilies = []natFamily{{"ip", "192.168.11.", "192.168.12.", "10.70.0."}, {"ip6", "fd00:11::", "fd00:12::", "fd00:70::"}}

// The real servers on the back network. Their addresses end in 11 and 12, and their gateway's in 1.
const back1, back2 = "back1", "back2"

// newNATPair starts two directors between the LAN and the back network. Each network has a gateway,
// and the servers on the back network answer on port 8080.
func newNATPair(t *testing.T, uplinks ...network.Uplink) pool {
	t.Helper()
	p := pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Gateways = []v1alpha1.Gateway{{Address: "10.70.0.1"}, {Address: "fd00:70::1"}, {Address: "192.168.11.250"}, {Address: "fd00:11::250"}}
		spec.Allow[0].RealServers = []v1alpha1.AddressRange{"0.0.0.0/0", "::/0"}
	})}
	for n, name := range []string{back1, back2} {
		host := network.Director(n + 1)
		host.Back, host.Sysctls = network.BackAddresses(21+n), []string{"net.ipv6.conf.all.forwarding=1"}
		if len(uplinks) > 0 {
			host.Uplink = uplinks[n]
		}
		node := p.AddNode(t, host, map[string]string{objects.DirectorLabel: "true"})
		p.Directors = append(p.Directors, node)
		node.Director.Start(t)
		rigtest.Must(t, network.Add(t.Context(), network.BackServer(name, 11+n, 1)))
		rigtest.Respond(t, name, ":8080")
	}
	return p
}

// natServer returns a VirtualServer that translates port 80 of the VIP that ends in vip to the back network.
func (f natFamily) natServer(vip string) *v1alpha1.VirtualServer {
	return rigtest.Web(f.name+"-"+vip, f.lan+vip, func(spec *v1alpha1.VirtualServerSpec) {
		spec.ForwardingMethod, spec.HealthChecks = v1alpha1.ForwardingMethodNAT, nil
		for i := range spec.RealServers {
			spec.RealServers[i].Address, spec.RealServers[i].Port = v1alpha1.IPAddress(f.back+strconv.Itoa(11+i)), 8080
		}
	})
}

// at returns a port of the VIP that ends in vip.
func (f natFamily) at(vip, port string) string { return net.JoinHostPort(f.lan+vip, port) }

// serveNAT creates a changed natServer in each family, and waits until both are Ready.
func (p pool) serveNAT(t *testing.T, vip string, change func(natFamily, *v1alpha1.VirtualServerSpec)) {
	t.Helper()
	for _, f := range natFamilies {
		vs := f.natServer(vip)
		if change != nil {
			change(f, &vs.Spec)
		}
		p.Create(t, vs)
	}
	for _, f := range natFamilies {
		p.AwaitReady(t, f.name+"-"+vip)
	}
}

// moveVIPs hands all addresses over to the standby.
func (p pool) moveVIPs(t *testing.T) {
	t.Helper()
	active, standby := p.roles(t)
	active.Cordon(t, true)
	p.AwaitHolder(t, standby)
	active.Cordon(t, false)
	time.Sleep(2 * time.Second)
}

// hostPart returns the number in which a director's addresses end.
func hostPart(node *rigtest.Node) string { return strings.TrimPrefix(node.IP(), "192.168.11.") }

// wantSource checks the address that a real server sees for a host's connection.
func wantSource(t *testing.T, host, address, want string) {
	t.Helper()
	if got := rigtest.Get(t, host, "http://"+address+"/client"); got != want {
		t.Errorf("the server of %s sees %s as %s, want %s", address, host, got, want)
	}
}

// replier returns the server that answers one request within 3 s, or "".
func replier(t *testing.T, dial load.Dial, protocol, address string) string {
	for name := range (&load.SerialClient{Address: address, Network: protocol, Dial: dial, Timeout: 3 * time.Second}).Send(t.Context(), 1).PerServer {
		return name
	}
	return ""
}

// addTable adds an nftables table with one chain to a host until the test ends.
func addTable(t *testing.T, host, table, chain string) {
	t.Helper()
	_, err := network.Run(t.Context(), host, "table inet "+table+" {\nchain test {\n"+chain+"\n}\n}\n", "nft", "-f", "-")
	rigtest.Must(t, err)
	t.Cleanup(func() { rigtest.Sh(t, host, "nft delete table inet "+table) })
}

// forbidPackets fails the test at its end if a hook of the host has seen a packet with one of the matches.
func forbidPackets(t *testing.T, host, hook string, matches ...string) {
	t.Helper()
	addTable(t, host, "forbidden", fmt.Sprintf("type filter hook %s priority 0\n%s counter", hook, strings.Join(matches, " counter\n")))
	t.Cleanup(func() {
		if out := rigtest.Sh(t, host, "nft list table inet forbidden"); strings.Count(out, "packets 0 ") != len(matches) {
			t.Errorf("%s has seen forbidden packets:\n%s", host, out)
		}
	})
}

// startDownload slowly reads responses that exceed the socket buffers, so that the server always has
// data to send. The returned function reads the rest.
func startDownload(t *testing.T, address string) (wantComplete func()) {
	t.Helper()
	const pages = 4
	conn, err := network.Dial(network.Client)(t.Context(), "tcp", address)
	rigtest.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	rigtest.Must(t, conn.(*net.TCPConn).SetReadBuffer(8<<10))
	_, err = conn.Write([]byte(strings.Repeat("GET /page HTTP/1.1\r\nHost: test\r\n\r\n", pages)))
	rigtest.Must(t, err)
	slow, hurry := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		var err error
		for buffer, n, total := make([]byte, 4<<10), 0, 0; total < pages<<20 && err == nil; total += n {
			if n, err = conn.Read(buffer); slow.Err() == nil {
				time.Sleep(100 * time.Millisecond)
			}
		}
		done <- err
	}()
	return func() {
		t.Helper()
		hurry()
		rigtest.Must(t, conn.SetDeadline(time.Now().Add(rigtest.SlowResponse)))
		if err := <-done; err != nil {
			t.Errorf("the download from %s failed: %v", address, err)
		}
	}
}
