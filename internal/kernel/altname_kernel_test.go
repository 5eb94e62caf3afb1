//go:build kernel

package kernel_test

import (
	"net"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The sysctls, the guard and connection sync must all resolve an altname to the same interface.
func TestAnInterfaceIsFoundByAnAlternativeName(t *testing.T) {
	const alternative, member = "enp1s0", "192.0.2.21"
	l := newLab(t)
	if err := l.director.Links().LinkAddAltName(l.director.Link("eth0"), alternative); err != nil {
		t.Fatal(err)
	}
	l.program(netstate.Node{Interface: alternative, Guard: true}, web4)
	if got := l.director.Sysctl("ipv4/conf/eth0/arp_ignore"); got != "1" {
		t.Errorf("arp_ignore is %s, want 1", got)
	}
	wantCounts(t, count(t, l.client, "tcp", vip4+":80", 3), map[string]int{"s1": 1, "s2": 2})

	received := l.director.ReceiveUDP(director4 + ":9")
	l.client.SendUDP(l.director.MAC("eth0"), director4+":1000", director4+":9", "spoofed")
	l.client.SendUDP(l.director.MAC("eth0"), client4+":1000", director4+":9", "honest")
	if got := received("honest"); len(got) != 1 {
		t.Errorf("the director received %q", got)
	}

	sync := syncConfig(member)
	sync.Interface = alternative
	startSync(t, l.kernel, sync)
	received = l.director.ReceiveUDP("224.0.0.81:8850")
	group := net.HardwareAddr{0x01, 0x00, 0x5e, 0, 0, 81}
	l.client.SendUDP(group, client4+":4000", "224.0.0.81:8850", "no member")
	l.client.SendUDP(group, member+":4000", "224.0.0.81:8850", "a member")
	if got := received("a member"); len(got) != 1 {
		t.Errorf("the daemon received %q", got)
	}
}
