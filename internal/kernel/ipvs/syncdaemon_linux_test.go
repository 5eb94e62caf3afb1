package ipvs

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var sameAddress = cmp.Comparer(func(a, b netip.Addr) bool { return a == b })

func TestDaemonAttributesRoundTrip(t *testing.T) {
	header := make([]byte, genlHeaderLength)
	for name, want := range map[string]SyncDaemon{
		"all":        {Interface: "eth0.100", ID: 200, Group: netip.MustParseAddr("239.1.2.3"), Port: 9000, TTL: 3, MaxLen: 1400},
		"IPv6":       {Interface: "e", Group: netip.MustParseAddr("ff12::e000:51"), Port: 8848, TTL: 1},
		"no default": {Interface: "e", Group: netip.MustParseAddr("224.0.0.81"), Port: 8848, TTL: 1},
	} {
		for _, role := range []syncRole{syncMaster, syncBackup} {
			gotRole, got, err := parseDaemon(append(header, want.attributes(role).Serialize()...))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if diff := cmp.Diff(want, got, sameAddress); diff != "" || gotRole != role {
				t.Errorf("%s: as %s (-want +got):\n%s", name, gotRole, diff)
			}
		}
	}
}

func TestDaemonMatchesItsDefaults(t *testing.T) {
	running := SyncDaemon{Interface: "eth0", ID: 7, Group: defaultSyncGroup, Port: defaultSyncPort, TTL: 1, MaxLen: 1472}
	if want := (SyncDaemon{Interface: "eth0", ID: 7}); !want.matches(running) {
		t.Errorf("%+v does not match %+v, which has the defaults", want, running)
	}
	for name, change := range map[string]func(*SyncDaemon){
		"interface": func(d *SyncDaemon) { d.Interface = "eth1" },
		"ID":        func(d *SyncDaemon) { d.ID = 8 },
		"group":     func(d *SyncDaemon) { d.Group = netip.MustParseAddr("224.0.0.82") },
		"port":      func(d *SyncDaemon) { d.Port = 8850 },
		"TTL":       func(d *SyncDaemon) { d.TTL = 2 },
		"length":    func(d *SyncDaemon) { d.MaxLen = 1000 },
	} {
		want := running
		change(&want)
		if want.matches(running) {
			t.Errorf("another %s matches", name)
		}
	}
}

func TestIPv6GroupFollowsTheIPv4Group(t *testing.T) {
	for group, want := range map[netip.Addr]string{{}: "ff12::e000:51", netip.MustParseAddr("239.1.2.3"): "ff12::ef01:203"} {
		if got := (SyncDaemon{Group: group}).overIPv6().Group; got.String() != want {
			t.Errorf("the IPv6 group for %s is %s, want %s", group, got, want)
		}
	}
}

func TestChoiceOfTheAddressFamily(t *testing.T) {
	var none netip.Addr
	ipv4, linkLocal, global := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("fe80::1"), netip.MustParseAddr("fd00::1")
	group4, group6 := defaultSyncGroup, SyncDaemon{}.overIPv6().Group
	only6 := syncLink{ipv6: []netip.Addr{global, linkLocal}}
	for name, tc := range map[string]struct {
		link    syncLink
		running netip.Addr
		peers   []netip.Addr
		want    bool
	}{
		"dual-stack":                            {syncLink{ipv4: ipv4, ipv6: only6.ipv6}, none, nil, false},
		"IPv4 arrives late":                     {syncLink{ipv4: ipv4, ipv6: only6.ipv6}, group6, []netip.Addr{linkLocal}, false},
		"an IPv4 network before DHCP":           {syncLink{ipv6: []netip.Addr{linkLocal}}, none, nil, false},
		"a DHCP outage":                         {only6, group4, []netip.Addr{ipv4}, false},
		"a DHCP outage of a lone director":      {only6, group4, nil, false},
		"a reboot during a DHCP outage":         {only6, none, []netip.Addr{ipv4}, false},
		"the first IPv6-only director":          {only6, none, nil, true},
		"an IPv6 pool with one IPv4 director":   {only6, none, []netip.Addr{ipv4, linkLocal}, true},
		"an IPv4 director joins":                {only6, group6, []netip.Addr{ipv4}, true},
		"an IPv6 interface is down":             {syncLink{}, group6, nil, true},
		"a temporary IPv4 address has vanished": {only6, group4, []netip.Addr{linkLocal}, true},
	} {
		if got := usesIPv6(tc.link, tc.running, tc.peers); got != tc.want {
			t.Errorf("%s: usesIPv6() = %t, want %t", name, got, tc.want)
		}
	}
}

func TestPortsAmongSockets(t *testing.T) {
	at := func(port uint16) netip.AddrPort { return netip.AddrPortFrom(defaultSyncGroup, port) }
	others := []netip.AddrPort{at(8847), at(8912), netip.MustParseAddrPort("192.0.2.1:8851")}
	for want, remotes := range map[int][]netip.AddrPort{0: nil, 1: {at(8848)}, 2: {at(8849), at(8848)}, 4: {at(8848), at(8850)}, 64: {at(8911)}} {
		if got := portsAmong(append(remotes, others...), at(8848)); got != want {
			t.Errorf("portsAmong(%v) = %d, want %d", remotes, got, want)
		}
	}
}

func FuzzParseDaemon(f *testing.F) {
	header := make([]byte, genlHeaderLength)
	f.Add(append(header, SyncDaemon{Interface: "eth0", ID: 1, MaxLen: 9}.attributes(syncBackup).Serialize()...))
	f.Add(append(header, SyncDaemon{Interface: "eth0"}.overIPv6().attributes(syncMaster).Serialize()...))
	f.Add(header)
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, reply []byte) {
		role, _, err := parseDaemon(reply)
		if err == nil && role != syncMaster && role != syncBackup {
			t.Errorf("role %d", role)
		}
	})
}
