//go:build kernel

package kernel_test

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	libipvs "github.com/moby/ipvs"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// node returns a namespace with an unconnected eth0.
func node(t *testing.T) *netlab.NS {
	t.Helper()
	ns := netlab.New(t)
	ns.Dummy("eth0")
	ns.Address("eth0", director4+"/24")
	return ns
}

var settings = []string{
	"ipv4/conf/eth0/arp_ignore", "ipv4/conf/eth0/arp_announce", "ipv4/conf/eth0/accept_local", "ipv4/conf/eth0/rp_filter",
	"ipv4/conf/all/arp_ignore", "ipv4/conf/all/arp_announce", "ipv4/conf/all/accept_local", "ipv4/conf/all/rp_filter",
	"ipv4/vs/expire_nodest_conn", "ipv4/vs/expire_quiescent_template", "ipv4/vs/conn_reuse_mode", "ipv4/vs/pmtu_disc", "ipv4/vs/conntrack",
}

func read(ns *netlab.NS) map[string]string {
	values := map[string]string{}
	for _, name := range settings {
		values[name] = ns.Sysctl(name)
	}
	return values
}

func TestRestoreUndoesPrepare(t *testing.T) {
	ns := node(t)
	ns.SetSysctl("ipv4/conf/eth0/rp_filter", "1")
	ns.SetSysctl("ipv4/vs/conn_reuse_mode", "0")
	found, dir := read(ns), t.TempDir()
	host := read(hostNamespace(t))
	first := openAt(t, ns, dir)
	longer := guarded
	longer.Timeouts = netstate.Timeouts{TCP: 1000 * time.Second, UDP: 30 * time.Second}
	prepare(t, first, longer)
	reconcile(t, first, kerneltest.Parse(t, web4+"address 192.0.2.100 dev eth0\n"))

	want := map[string]string{
		"ipv4/conf/eth0/arp_ignore": "1", "ipv4/conf/eth0/arp_announce": "2", "ipv4/conf/eth0/accept_local": "1",
		"ipv4/conf/eth0/rp_filter": "2", "ipv4/vs/expire_nodest_conn": "0", "ipv4/vs/expire_quiescent_template": "1",
		"ipv4/vs/conn_reuse_mode": "2", "ipv4/vs/pmtu_disc": "0", "ipv4/vs/conntrack": "0",
		"ipv4/conf/all/arp_ignore": "0", "ipv4/conf/all/arp_announce": "0", "ipv4/conf/all/accept_local": "0",
		"ipv4/conf/all/rp_filter": found["ipv4/conf/all/rp_filter"],
	}
	if diff := cmp.Diff(want, read(ns)); diff != "" {
		t.Errorf("settings (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(host, read(hostNamespace(t))); diff != "" {
		t.Errorf("settings of another namespace changed (-before +after):\n%s", diff)
	}
	wantTimeouts(t, ns, libipvs.Config{TimeoutTCP: 1000 * time.Second, TimeoutTCPFin: 120 * time.Second, TimeoutUDP: 30 * time.Second})

	// A new process must not record our values as the original ones.
	second := openAt(t, ns, dir)
	for _, longer.KeepTemplates = range []bool{true, false} {
		prepare(t, second, longer)
		if got := ns.Sysctl("ipv4/vs/expire_quiescent_template"); (got == "0") != longer.KeepTemplates {
			t.Errorf("with KeepTemplates = %t, expire_quiescent_template is %s", longer.KeepTemplates, got)
		}
	}
	if err := second.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(found, read(ns)); diff != "" {
		t.Errorf("restored settings (-found +got):\n%s", diff)
	}
	wantTimeouts(t, ns, libipvs.Config{TimeoutTCP: 900 * time.Second, TimeoutTCPFin: 120 * time.Second, TimeoutUDP: 300 * time.Second})
	wantNothingLeft(t, ns, dir)
}

// hostNamespace returns a namespace that is never prepared.
func hostNamespace(t *testing.T) *netlab.NS {
	t.Helper()
	return node(t)
}

func openAt(t *testing.T, ns *netlab.NS, dir string) *kernel.Client {
	t.Helper()
	client, err := kernel.New(netns.Options{NetNS: ns.Path(), StateDir: dir, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func wantTimeouts(t *testing.T, ns *netlab.NS, want libipvs.Config) {
	t.Helper()
	got, err := rawIPVS(t, ns).GetConfig()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, *got); diff != "" {
		t.Errorf("timeouts (-want +got):\n%s", diff)
	}
}

// rawIPVS opens IPVS as another program would.
func rawIPVS(t *testing.T, ns *netlab.NS) *libipvs.Handle {
	t.Helper()
	h, err := libipvs.New(ns.Path())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

func wantNothingLeft(t *testing.T, ns *netlab.NS, dir string) {
	t.Helper()
	if _, err := ns.Links().LinkByName(netstate.DummyLink); err == nil {
		t.Error("the dummy device is left")
	}
	tables, err := dialNFT(t, ns).ListTables()
	if err != nil || len(tables) != 0 {
		t.Errorf("tables %v are left, %v", tables, err)
	}
	services, err := rawIPVS(t, ns).GetServices()
	if err != nil || len(services) != 0 {
		t.Errorf("services %v are left, %v", services, err)
	}
	if left := ns.LocalRoutes(netip.MustParseAddr(vip4)); len(left) != 0 {
		t.Errorf("routes %v are left", left)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 0 {
		t.Errorf("the record is left: %v, %v", entries, err)
	}
}

func TestRestoreByAProcessThatPreparedNothing(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	before := openAt(t, ns, dir)
	if err := before.Restore(t.Context()); err != nil {
		t.Fatalf("Restore() of nothing = %v", err)
	}
	found := read(ns)
	prepare(t, before, guarded)
	reconcile(t, before, kerneltest.Parse(t, web4+"address 192.0.2.100 dev eth0\n"))
	if err := openAt(t, ns, dir).Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(found, read(ns)); diff != "" {
		t.Errorf("restored settings (-found +got):\n%s", diff)
	}
	wantNothingLeft(t, ns, dir)
	// Foreign addresses stay.
	if addrs := ns.Addresses("eth0", unix.AF_INET); len(addrs) != 1 {
		t.Errorf("eth0 has %v, want the node's address alone", addrs)
	}
}

func TestSettingsOfARenamedInterfaceAreRestored(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	ns.SetSysctl("ipv4/conf/eth0/rp_filter", "1")
	found := read(ns)
	prepare(t, openAt(t, ns, dir), guarded)
	rename := func(from, to string) {
		links, link := ns.Links(), ns.Link(from)
		if err := errors.Join(links.LinkSetDown(link), links.LinkSetName(link, to), links.LinkSetUp(link)); err != nil {
			t.Fatal(err)
		}
	}
	rename("eth0", "uplink0")
	after := openAt(t, ns, dir)
	renamed := guarded
	renamed.Interface = "uplink0"
	prepare(t, after, renamed)
	if err := after.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	rename("uplink0", "eth0")
	if diff := cmp.Diff(found, read(ns)); diff != "" {
		t.Errorf("restored settings (-found +got):\n%s", diff)
	}
}

func TestACrashBetweenRecordAndSettingIsHarmless(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	found := read(ns)
	// The record of a process that died before it set anything.
	text := `{"version":1,"interface":"eth0","settings":{` +
		`"ipv4/conf/eth0/arp_ignore":{"found":"0","ours":["1"]},"ipv4/vs/expire_nodest_conn":{"found":"0","ours":["1"]}}}`
	if err := os.WriteFile(filepath.Join(dir, "director-found.json"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	client := openAt(t, ns, dir)
	prepare(t, client, guarded)
	if got := ns.Sysctl("ipv4/conf/eth0/arp_ignore"); got != "1" {
		t.Errorf("arp_ignore = %s, want 1", got)
	}
	if err := client.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(found, read(ns)); diff != "" {
		t.Errorf("restored settings (-found +got):\n%s", diff)
	}
}

func TestForeignServicesAreIgnored(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	foreign := rawIPVS(t, ns)
	theirs := &libipvs.Service{
		Address: net.ParseIP("192.0.2.200").To4(), Protocol: unix.IPPROTO_TCP, Port: 80, SchedName: "rr",
		AddressFamily: unix.AF_INET, Netmask: 0xffffffff,
	}
	marked := &libipvs.Service{FWMark: 9, SchedName: "rr", AddressFamily: unix.AF_INET, Netmask: 0xffffffff}
	for _, s := range []*libipvs.Service{theirs, marked} {
		if err := foreign.NewService(s); err != nil {
			t.Fatal(err)
		}
		if err := foreign.NewDestination(s, &libipvs.Destination{
			Address: net.ParseIP("192.0.2.21").To4(), Port: 80, Weight: 1, ConnectionFlags: libipvs.ConnFwdDirectRoute,
			AddressFamily: unix.AF_INET,
		}); err != nil {
			t.Fatal(err)
		}
	}
	ns.Address("eth0", "192.0.2.200/32")

	client := openAt(t, ns, dir)
	prepare(t, client, guarded)
	reconcile(t, client, kerneltest.Parse(t, web4))
	keys, err := client.Keys(t.Context())
	if err != nil || len(keys) != 1 || keys[0].Addr != netip.MustParseAddr(vip4) {
		t.Errorf("Keys() = %v, %v", keys, err)
	}
	if seen := observe(t, client, netstate.Key{Addr: netip.MustParseAddr("192.0.2.200")}); len(seen.Keys()) != 0 {
		t.Errorf("Observe() of a foreign address = %v, want nothing", seen)
	}
	if err := client.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	services, err := foreign.GetServices()
	if err != nil || len(services) != 2 {
		t.Fatalf("foreign services: %v, %v", services, err)
	}
	for _, s := range services {
		if list, err := foreign.GetDestinations(s); err != nil || len(list) != 1 {
			t.Errorf("foreign destinations: %v, %v", list, err)
		}
	}
	if addrs := ns.Addresses("eth0", unix.AF_INET); len(addrs) != 2 {
		t.Errorf("foreign addresses: %v", addrs)
	}
}

func TestARestartAdoptsTheKernelState(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	want := kerneltest.Parse(t, web4+"address 192.0.2.100 dev eth0\n")
	before := openAt(t, ns, dir)
	prepare(t, before, guarded)
	reconcile(t, before, want)

	after := openAt(t, ns, dir)
	wantState(t, after, want) // even before Prepare
	keys, err := after.Keys(t.Context())
	if err != nil || len(keys) != 1 {
		t.Errorf("Keys() = %v, %v", keys, err)
	}
	wantState(t, after, want)
	if ops := netstate.Diff(observe(t, after, keys[0]), want); len(ops) != 0 {
		t.Errorf("remaining operations: %v", ops)
	}
}

func observe(t *testing.T, k *kernel.Client, key netstate.Key) netstate.State {
	t.Helper()
	seen, err := k.Observe(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return seen.State
}

func TestDriftIsDetected(t *testing.T) {
	ns := node(t)
	client := openAt(t, ns, t.TempDir())
	want := kerneltest.Parse(t, web4)
	prepare(t, client, guarded)
	reconcile(t, client, want)
	other := rawIPVS(t, ns)
	service, err := other.GetServices()
	if err != nil || len(service) != 1 {
		t.Fatal(service, err)
	}
	// Without an audit, Observe detects changes of indexed entries.
	if err := other.DelDestination(service[0], &libipvs.Destination{
		Address: net.ParseIP("192.0.2.21").To4(), Port: 80, AddressFamily: unix.AF_INET,
	}); err != nil {
		t.Fatal(err)
	}
	got := observe(t, client, want.Keys()[0])
	if len(got.Destinations) != 1 {
		t.Errorf("destinations %v, want one", got.Destinations)
	}
	reconcile(t, client, want)
	if err := other.Flush(); err != nil {
		t.Fatal(err)
	}
	if got := observe(t, client, want.Keys()[0]); len(got.Services)+len(got.Destinations) != 0 {
		t.Errorf("observed %v after a flush", got)
	}
	reconcile(t, client, want)
	wantState(t, client, want)
	// An audit also finds a deleted address whose route remains, and a foreign service on our VIP.
	vip := netip.MustParseAddr(vip4)
	leave := ns.LocalRoutes(vip)
	ns.DeleteAddress(netstate.DummyLink, vip4+"/32")
	restoreRoutes(t, ns, leave)
	extra := *service[0]
	extra.Port, extra.Flags = 81, 0
	if err := other.NewService(&extra); err != nil {
		t.Fatal(err)
	}
	reconcile(t, client, want)
	wantState(t, client, want)
	if list, err := other.GetServices(); err != nil || len(list) != 2 {
		t.Errorf("services %v, %v: a service whose VIP is not on the dummy device was changed", list, err)
	}
	reconcile(t, client, want) // the VIP exists again, so all its services are ours
	if list, err := other.GetServices(); err != nil || len(list) != 1 {
		t.Errorf("services %v, %v, want the stray one deleted", list, err)
	}
}

// restoreRoutes adds routes again, to simulate newer kernels, which keep a local route after its
// address is deleted.
func restoreRoutes(t *testing.T, ns *netlab.NS, routes []netlink.Route) {
	t.Helper()
	if len(routes) == 0 {
		t.Fatal("there was no route")
	}
	for _, r := range routes {
		if err := ns.Links().RouteReplace(&r); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDeletingAVIPDeletesItsOrphanedRoute(t *testing.T) {
	ns := node(t)
	client := open(t, ns)
	prepare(t, client, guarded)
	reconcile(t, client, kerneltest.Parse(t, web4))
	vip := netip.MustParseAddr(vip4)
	routes := ns.LocalRoutes(vip)
	ns.DeleteAddress(netstate.DummyLink, vip4+"/32")
	restoreRoutes(t, ns, routes)
	apply(t, client, netstate.AddressChange{
		Verb: netstate.Del, Entry: netstate.AddressKey{Link: netstate.DummyLink, Addr: vip},
	})
	if left := ns.LocalRoutes(vip); len(left) != 0 {
		t.Errorf("local routes are left: %v", left)
	}
}

func TestFacts(t *testing.T) {
	l := newLab(t)
	l.director.Dummy("kube-ipvs0")
	l.director.Gateway("192.0.2.1")
	l.program(guarded, web4)
	useEveryScheduler(t, l.kernel)
	facts, err := l.kernel.Facts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := kernel.Facts{
		Release: facts.Release, // checked below
		IPVS:    true,
		Schedulers: map[string]bool{
			"rr": true, "wrr": true, "lc": true, "wlc": true, "lblc": true, "lblcr": true, "sh": true, "dh": true,
			"mh": true, "sed": true, "nq": true, "fo": true, "ovf": true,
			"twos": facts.Schedulers["twos"], // Debian has built it since Linux 7
		},
		ConnectionTableSize: 4096,
		Addresses: []netip.Prefix{
			netip.MustParsePrefix("127.0.0.1/8"), netip.MustParsePrefix(director4 + "/24"),
			netip.MustParsePrefix("::1/128"), netip.MustParsePrefix("2001:db8::2/64"),
		},
		Gateways:      []netip.Addr{netip.MustParseAddr("192.0.2.1")},
		NextHops:      []routetable.NextHop{{Addr: netip.MustParseAddr("192.0.2.1"), LinkIndex: l.director.Link("eth0").Attrs().Index}},
		DefaultRoutes: []routetable.Reach{{Link: "eth0", Gateway: netip.MustParseAddr("192.0.2.1")}},
		KubeProxyIPVS: true,
	}
	if !facts.Schedulers["twos"] {
		want.Missing = []kmod.Missing{{Name: "ip_vs_twos", Feature: "scheduler twos: VirtualServers that use it are not forwarded"}}
	}
	// The kernel generates the link-local addresses.
	var global []netip.Prefix
	for _, p := range facts.Addresses {
		if !p.Addr().IsLinkLocalUnicast() {
			global = append(global, p)
		}
	}
	facts.Addresses = global
	if diff := cmp.Diff(want, facts, sameAddr, cmpopts.EquateComparable(netip.Prefix{}), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("Facts() (-want +got):\n%s", diff)
	}
	if facts.Release == "" {
		t.Error("no release")
	}
	services, err := rawIPVS(t, l.director).GetServices()
	if err != nil || len(services) != 1 {
		t.Errorf("services %v, %v: probing the schedulers added one", services, err)
	}
}

// useEveryScheduler adds a service with each scheduler and deletes it. It returns the results of adding.
func useEveryScheduler(t *testing.T, client *kernel.Client) map[string]error {
	t.Helper()
	results := map[string]error{}
	for name := range strings.FieldsSeq("rr wrr lc wlc lblc lblcr sh dh mh sed nq fo ovf twos") {
		op := netstate.ServiceChange{
			Verb:  netstate.Add,
			Entry: netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip4)}, Protocol: netstate.SCTP, Port: 80},
			Value: netstate.Service{Scheduler: name, PersistencePrefix: 32},
		}
		results[name] = client.Apply(t.Context(), op)
		op.Verb = netstate.Del
		if err := client.Apply(t.Context(), op); err != nil {
			t.Fatal(err)
		}
	}
	return results
}

func TestEveryScheduler(t *testing.T) {
	client := open(t, node(t))
	prepare(t, client, guarded)
	results := useEveryScheduler(t, client)
	facts, err := client.Facts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for name, err := range results {
		usable, reported := facts.Schedulers[name]
		if !reported || usable && err != nil {
			t.Errorf("scheduler %s: reported = %t, %v", name, reported, err)
		}
		if missing, _ := errors.AsType[ipvs.SchedulerUnavailable](err); !usable && missing.Name != name {
			t.Errorf("scheduler %s: %v, want SchedulerUnavailable", name, err)
		}
	}
}
