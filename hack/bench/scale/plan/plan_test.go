package plan

import (
	"net/netip"
	"strings"
	"testing"
)

func TestAddressesAreUniqueAndInRange(t *testing.T) {
	vips, servers := netip.MustParsePrefix(VIPRange), netip.MustParsePrefix(ServerRange)
	seen := map[netip.Addr]bool{}
	for i := range MaxVirtualServers {
		vip := VIP(i)
		if seen[vip] || !vips.Contains(vip) {
			t.Fatalf("VIP(%d) = %s, want a unique address in %s", i, vip, vips)
		}
		seen[vip] = true
	}
	for i := range Servers {
		if server := Server(i); seen[server] || !servers.Contains(server) {
			t.Fatalf("Server(%d) = %s, want a unique address in %s", i, server, servers)
		}
	}
}

func TestServersAreUsedEqually(t *testing.T) {
	const count = 500
	users := map[netip.Addr]int{}
	for i := range count {
		for _, server := range ServersOf(i) {
			users[server]++
		}
	}
	if len(users) != Servers {
		t.Errorf("%d real servers are used, want %d", len(users), Servers)
	}
	for server, n := range users {
		if n != count*ServersPerVIP/Servers {
			t.Errorf("%s has %d virtual servers, want %d", server, n, count*ServersPerVIP/Servers)
		}
	}
}

func TestTableHasEveryEntry(t *testing.T) {
	table := Table(3)
	if got := strings.Count(table, "-A "); got != 3 {
		t.Errorf("%d virtual servers, want 3", got)
	}
	if got := strings.Count(table, "-a "); got != 3*ServersPerVIP {
		t.Errorf("%d real servers, want %d", got, 3*ServersPerVIP)
	}
	if !strings.Contains(table, "-a -t 10.80.64.2:80 -r 10.80.1.11:80 -g -w 1\n") {
		t.Errorf("the first real server of the second VIP is missing:\n%s", table)
	}
}
