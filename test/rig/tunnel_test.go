//go:build rig

package rig

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// The real server is the host far. No ICMP error passes the router or reaches the client, so only
// the server's MSS makes full segments fit into the tunnel.
func TestTunnelToHost(t *testing.T) {
	const vip = "200"
	p := pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0].RealServers = []v1alpha1.AddressRange{"192.168.12.0/24", "fd00:12::/64"}
	})}
	p.AddDirector(t)
	p.AddDirector(t)
	for host, hook := range map[string]string{network.Router: "postrouting", network.Client: "input"} {
		addTable(t, host, "icmp-filter", "type filter hook "+hook+" priority 0\nip protocol icmp drop\nicmpv6 type 1-129 drop")
	}
	forbidPackets(t, network.Router, "forward", "ip frag-off & 0x3fff != 0", "exthdr frag exists")
	rigtest.Must(t, network.Sysctl(network.Far, "net.ipv4.conf.all.rp_filter=1"))
	rigtest.Respond(t, network.Far, ":80")
	// The modules leave their devices behind, so the snapshot omits devices that are down.
	const snapshot = "ip -br address show up; ip -4 -br address; nft list ruleset; grep -v ^0 /proc/sys/net/ipv4/conf/*/rp_filter /proc/sys/net/ipv4/conf/*/arp_[ia][gn]*"
	before := rigtest.Sh(t, network.Far, snapshot)
	realserver := network.BinDir + "/realserver --state-dir " + network.StateDir(network.Far)
	run := realserver + " run --vip 192.168.11.200,fd00:11::200 --tunnel --tunnel-from 192.168.11.16/29,fd00:11::20/124"
	process := rigtest.Start(t, network.Far, strings.Fields(run)...)
	awaitOutput(t, rigtest.SlowResponse, network.Far, realserver+" status && nft list ruleset || true", "size set 1400", true)
	p.serveNAT(t, vip, func(f natFamily, spec *v1alpha1.VirtualServerSpec) {
		spec.ForwardingMethod, spec.RealServers = v1alpha1.ForwardingMethodTUN, []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(f.remote + "10")}}
	})
	p.AwaitCandidates(t)
	var uploads []func()
	for _, f := range natFamilies {
		wantSource(t, network.Client, f.at(vip, "80"), f.lan+"10")
		uploads = append(uploads, startUpload(t, f.at(vip, "80")))
	}
	t.Run("a takeover", func(t *testing.T) {
		rigtest.Long(t)
		p.awaitSynced(t)
		time.Sleep(syncDelay)
		active, standby := p.roles(t)
		active.PowerOff(t)
		p.AwaitHolder(t, standby)
	})
	for _, finish := range uploads {
		finish()
	}

	rigtest.Terminate(t, process, syscall.SIGKILL)
	t.Run("another sender", func(t *testing.T) {
		rigtest.Long(t)
		rigtest.Must(t, network.Batch(t.Context(), "ip", []string{
			"link add t4 up type ipip local " + rigtest.RS1IP + " remote 192.168.12.10", "route add 192.168.11.200 dev t4 src " + rigtest.RS1IP,
			"link add t6 up type ip6tnl mode ip6ip6 local " + rigtest.RS1IPv6 + " remote fd00:12::10", "route add fd00:11::200 dev t6 src " + rigtest.RS1IPv6,
		}, "-n", network.RS1))
		for _, f := range natFamilies {
			if got := replier(t, network.Dial(network.RS1), "tcp", f.at(vip, "80")); got != "" {
				t.Errorf("%s answered the %s tunnel of an unlisted host", got, f.name)
			}
		}
		rigtest.Sh(t, network.Far, run+","+rigtest.RS1IP+","+rigtest.RS1IPv6+" --once")
		for _, f := range natFamilies {
			wantSource(t, network.RS1, f.at(vip, "80"), f.lan+"135")
		}
	})
	rigtest.Sh(t, network.Far, realserver+" stop")
	if diff := cmp.Diff(before, rigtest.Sh(t, network.Far, snapshot)); diff != "" {
		t.Errorf("the host was not restored (-before +after):\n%s", diff)
	}
}

// startUpload sends half of 10 MiB. The returned function sends the rest and checks the response.
func startUpload(t *testing.T, address string) (finish func()) {
	t.Helper()
	half := make([]byte, 5<<20)
	conn, err := network.Dial(network.Client)(t.Context(), "tcp", address)
	rigtest.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	send := func(data []byte) {
		rigtest.Must(t, conn.SetDeadline(time.Now().Add(rigtest.SlowResponse)))
		_, err := conn.Write(data)
		rigtest.Must(t, err)
	}
	send(fmt.Appendf(nil, "POST /page HTTP/1.1\r\nHost: test\r\nContent-Length: %d\r\n\r\n%s", 2*len(half), half))
	return func() {
		send(half)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		rigtest.Must(t, err)
		if err := response.Body.Close(); err != nil || response.StatusCode != http.StatusOK {
			t.Errorf("the upload to %s ended with %s, %v", address, response.Status, err)
		}
	}
}
