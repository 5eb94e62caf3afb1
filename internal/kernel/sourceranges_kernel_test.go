//go:build kernel

package kernel_test

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The client of the lab has the addresses 192.0.2.10 and 192.0.2.11.
const (
	refusesEleven = `
guard refuses TCP 192.0.2.100:80 to 0.0.0.0-192.0.2.1
guard refuses TCP 192.0.2.100:80 to 192.0.2.11-255.255.255.255
`
	refusesTen = `
guard refuses TCP 192.0.2.100:80 to 0.0.0.0-192.0.2.10
guard refuses TCP 192.0.2.100:80 to 192.0.2.12-255.255.255.255
`
	web6 = `
guard 2001:db8::100
guard TCP [2001:db8::100]:80
address 2001:db8::100 dev dummy-lvs
service TCP [2001:db8::100]:80 wrr
destination TCP [2001:db8::100]:80 [2001:db8::21]:80 DR weight 1
`
)

// wantAnswers checks whether each source address gets a response.
func wantAnswers(t *testing.T, from *netlab.NS, address string, sources map[string]bool) {
	t.Helper()
	for source, want := range sources {
		if want {
			if _, err := from.Request("tcp", source, address); err != nil {
				t.Errorf("request from %s to %s: %v", source, address, err)
			}
		} else if err := from.RefusedTo("tcp", source, address); err != nil {
			t.Error(err)
		}
	}
}

// The source ranges must also survive a ruleset flush.
func TestADirectorEnforcesSourceRanges(t *testing.T) {
	l := newLab(t)
	l.program(guarded, web4+refusesEleven+web6+"guard refuses TCP [2001:db8::100]:80 to ::-2001:db8::ffff\n")
	l.director.ServeTCP(director4+":8080", "host")
	const web = vip4 + ":80"
	wantAnswers(t, l.client, web, map[string]bool{client4: true, "192.0.2.11": false})
	wantAnswers(t, l.client, "["+vip6+"]:80", map[string]bool{"2001:db8::10": false})
	wantAnswers(t, l.client, director4+":8080", map[string]bool{"192.0.2.11": true})
	wantAnswers(t, l.director, web, map[string]bool{director4: true})

	conn := dialNFT(t, l.director)
	conn.FlushRuleset()
	flush(t, conn)
	prepare(t, l.kernel, guarded)
	wantAnswers(t, l.client, web, map[string]bool{client4: true, "192.0.2.11": false})

	// The source ranges change.
	want := kerneltest.Parse(t, web4+refusesTen+web6)
	reconcile(t, l.kernel, want)
	wantState(t, l.kernel, want)
	wantAnswers(t, l.client, web, map[string]bool{client4: false, "192.0.2.11": true})
	wantAnswers(t, l.client, "["+vip6+"]:80", map[string]bool{"2001:db8::10": true})
	wantAnswers(t, l.director, web, map[string]bool{director4: false})
}

// Some clients, such as the node's own pods, bypass the directors.
func TestANodeEnforcesSourceRanges(t *testing.T) {
	c := newCluster(t)
	const worker, web = 2, vip4 + ":80"
	c.client.Neighbor("eth0", vip4, c.nodes[worker].MAC("eth0"))
	if _, err := c.client.Request("tcp", "", web); err != nil {
		t.Fatalf("without source ranges: %v", err)
	}
	hop := lastHop(worker, podsOf[worker])
	for service, backends := range hop.Services {
		if service.Key.Addr.Is4() {
			backends.Refused = []netstate.ClientRange{"10.244.3.6-10.244.3.255", "192.0.2.10-192.0.2.10"}
			hop.Services[service] = backends
		}
	}
	if err := c.hops[worker].Set(t.Context(), hop); err != nil {
		t.Fatal(err)
	}
	wantAnswers(t, c.client, web, map[string]bool{client4: false})
	wantAnswers(t, c.pods["w1"], web, map[string]bool{"10.244.3.5": true})
	wantAnswers(t, c.pods["w2"], web, map[string]bool{"10.244.3.6": false})
}
