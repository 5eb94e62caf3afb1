//go:build kernel

package kernel_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	libipvs "github.com/moby/ipvs"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	libnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
)

// syncConfig returns a configuration with the given members.
func syncConfig(members ...string) ipvs.Sync {
	s := ipvs.Sync{SyncDaemon: ipvs.SyncDaemon{Interface: "eth0", ID: 7}}
	for _, m := range members {
		s.Members = append(s.Members, netip.MustParseAddr(m))
	}
	return s
}

func startSync(t *testing.T, k *kernel.Client, want ipvs.Sync) ipvs.SyncState {
	t.Helper()
	state, err := k.Syncer.SyncConnections(t.Context(), want)
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// established waits until a director has an established connection from a client port, and returns
// its real server.
func established(t *testing.T, director *netlab.NS, clientPort int) string {
	t.Helper()
	began := time.Now()
	for ; ; time.Sleep(50 * time.Millisecond) { // the table sends no events
		table := director.Table("ip_vs_conn")
		if entry := entryOf(table, clientPort); entry != nil {
			t.Logf("known after %s", time.Since(began).Round(50*time.Millisecond))
			return entry[5]
		}
		if time.Since(began) > timeout {
			t.Fatalf("port %d is not known after %s:\n%s", clientPort, timeout, table)
		}
	}
}

// entryOf returns the fields of a connection: Pro FromIP FPrt ToIP TPrt DestIP DPrt State Expires.
func entryOf(table string, clientPort int) []string {
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) > 7 && fields[2] == fmt.Sprintf("%04X", clientPort) && fields[7] == "ESTABLISHED" {
			return fields
		}
	}
	return nil
}

var echoAddresses = map[string]string{"IPv4": vip4 + ":7", "IPv6": "[" + vip6 + "]:7"}

func TestSynchronizedConnectionsSurviveATakeover(t *testing.T) {
	for name, address := range echoAddresses {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			startSync(t, p.kernel, syncConfig(other4))
			startSync(t, p.otherKernel, syncConfig(director4))
			// Several connections, so that both servers are used.
			conns := make([]*netlab.Conn, 4)
			for i := range conns {
				conns[i] = p.client.Connect("tcp", address)
			}
			servers := map[string]bool{}
			for _, conn := range conns {
				// The connection has not sent any data yet.
				there := established(t, p.other, conn.LocalPort())
				if here := established(t, p.director, conn.LocalPort()); here != there {
					t.Errorf("one director sends to %s, the other to %s", here, there)
				}
				servers[there] = true
			}
			if len(servers) != 2 {
				t.Fatalf("connections go to %v, want both servers", servers)
			}
			p.director.Down("eth0")
			p.move()
			for range 3 {
				for i, conn := range conns {
					if got := conn.Echo("after"); got != "after" {
						t.Fatalf("connection %d echoed %q", i, got)
					}
				}
			}
		})
	}
}

func TestANewDirectorLearnsOpenConnections(t *testing.T) {
	p := newPair(t)
	startSync(t, p.kernel, syncConfig(other4))
	conn := p.client.Connect("tcp", vip4+":7")
	conn.Echo("before")
	// Wait until the first sync message has been sent.
	time.Sleep(4 * time.Second)
	startSync(t, p.otherKernel, syncConfig(director4))
	if entryOf(p.other.Table("ip_vs_conn"), conn.LocalPort()) != nil {
		t.Fatal("the second director already has the connection")
	}
	began := time.Now()
	for entryOf(p.other.Table("ip_vs_conn"), conn.LocalPort()) == nil {
		if time.Since(began) > timeout {
			t.Fatal("the connection was not synchronized")
		}
		conn.Echo("x")
		time.Sleep(time.Second) // the pace of the client
	}
	t.Logf("known after %s", time.Since(began).Round(time.Second))
	p.director.Down("eth0")
	p.move()
	if got := conn.Echo("after"); got != "after" {
		t.Errorf("the echo is %q", got)
	}
}

// wantSynchronized opens a connection through the first director and waits until the second has it.
func (p pair) wantSynchronized(t *testing.T) {
	t.Helper()
	established(t, p.other, p.client.Connect("tcp", vip4+":7").LocalPort())
}

func TestSyncResumesAfterTheInterfaceWasDown(t *testing.T) {
	p := newPair(t)
	startSync(t, p.kernel, syncConfig(other4))
	before := startSync(t, p.otherKernel, syncConfig(director4))
	p.wantSynchronized(t)
	for _, ns := range []*netlab.NS{p.director, p.other} {
		ns.Down("eth0")
		ns.Up("eth0")
	}
	p.wantSynchronized(t)
	startSync(t, p.kernel, syncConfig(other4))
	if after := startSync(t, p.otherKernel, syncConfig(director4)); after != before {
		t.Errorf("the daemons were restarted: %+v, then %+v", before, after)
	}
	p.wantSynchronized(t)
}

func TestSyncResumesAfterAnAddressChange(t *testing.T) {
	p := newPair(t)
	first := startSync(t, p.kernel, syncConfig(other4))
	before := startSync(t, p.otherKernel, syncConfig(director4))
	if first.Source != netip.MustParseAddr(director4) {
		t.Errorf("it sends from %s, want %s", first.Source, director4)
	}
	p.wantSynchronized(t)
	for ns, addr := range map[*netlab.NS]string{p.director: director4, p.other: other4} {
		ns.DeleteAddress("eth0", addr+"/24")
	}
	if _, err := p.kernel.Syncer.SyncConnections(t.Context(), syncConfig(other4)); err != nil {
		t.Errorf("SyncConnections() without an address = %v, although the daemons run", err)
	}
	p.director.Address("eth0", "192.0.2.62/24")
	p.other.Address("eth0", "192.0.2.63/24")
	// The VIP's local route was deleted together with its source address.
	reconcile(t, p.kernel, kerneltest.Parse(t, strings.ReplaceAll(echoes, "src "+director4, "src 192.0.2.62")))
	moved := startSync(t, p.kernel, syncConfig("192.0.2.63"))
	if moved.Source != netip.MustParseAddr("192.0.2.62") {
		t.Errorf("it sends from %s", moved.Source)
	}
	after := startSync(t, p.otherKernel, syncConfig("192.0.2.62"))
	if after.Since != before.Since {
		t.Error("the backup daemon was restarted")
	}
	p.wantSynchronized(t)
}

func TestSyncResumesOnARecreatedInterface(t *testing.T) {
	p := newPair(t)
	before := startSync(t, p.kernel, syncConfig(other4))
	if err := p.director.Links().LinkDel(p.director.Link("eth0")); err != nil {
		t.Fatal(err)
	}
	if _, err := p.kernel.Syncer.SyncConnections(t.Context(), syncConfig(other4)); err != nil {
		t.Errorf("SyncConnections() without the interface = %v, although the daemons run", err)
	}
	p.network.Attach(p.director, "eth0", director4+"/24")
	after := startSync(t, p.kernel, syncConfig(other4))
	if after.Since == before.Since {
		t.Error("the daemon is still bound to the old interface")
	}
	startSync(t, p.otherKernel, syncConfig(director4))
	prepare(t, p.kernel, guarded)
	reconcile(t, p.kernel, kerneltest.Parse(t, echoes))
	p.moveBack()
	p.wantSynchronized(t)
}

func TestOnlyChangedDaemonsAreRestarted(t *testing.T) {
	ns, dir := node(t), t.TempDir()
	client := openAt(t, ns, dir)
	prepare(t, client, guarded)
	first := startSync(t, client, syncConfig())
	if !first.Running || first.Since <= 0 {
		t.Errorf("SyncConnections() = %+v", first)
	}
	if again := startSync(t, client, syncConfig(other4)); again != first {
		t.Errorf("with another member %+v, before %+v", again, first)
	}
	if adopted := startSync(t, openAt(t, ns, dir), syncConfig(other4)); adopted != first {
		t.Errorf("a new process has %+v, before %+v", adopted, first)
	}
	// Without a record, Since is the time of adoption.
	if found := startSync(t, openAt(t, ns, t.TempDir()), syncConfig()); !found.Running || found.Since <= first.Since {
		t.Errorf("a process without a record has %+v, before %+v", found, first)
	}
	changed := syncConfig()
	changed.ID, changed.Port, changed.Group = 8, 9000, netip.MustParseAddr("239.1.2.3")
	restarted := startSync(t, client, changed)
	if restarted.Since <= first.Since {
		t.Errorf("with other settings %+v, before %+v", restarted, first)
	}
	if again := startSync(t, client, changed); again != restarted {
		t.Errorf("and again %+v, before %+v", again, restarted)
	}
}

func TestForeignDaemonsKeepRunning(t *testing.T) {
	ns := node(t)
	theirs, ours := openAt(t, ns, t.TempDir()), openAt(t, ns, t.TempDir())
	foreign := syncConfig()
	foreign.ID = 51
	before := startSync(t, theirs, foreign)
	prepare(t, ours, guarded)
	found := readSync(ns)
	for range 2 {
		state, err := ours.Syncer.SyncConnections(t.Context(), syncConfig())
		if !errors.Is(err, ipvs.ErrSyncDaemonTaken) || state.Running {
			t.Errorf("SyncConnections() = %+v, %v, want ErrSyncDaemonTaken", state, err)
		}
	}
	if err := ours.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if after := startSync(t, theirs, foreign); after != before {
		t.Errorf("the foreign daemons are %+v, were %+v", after, before)
	}
	if diff := cmp.Diff(found, readSync(ns)); diff != "" {
		t.Errorf("settings (-before +after):\n%s", diff)
	}
	if err := theirs.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if state := startSync(t, ours, syncConfig()); !state.Running {
		t.Error("the daemons do not start after the foreign ones have stopped")
	}
}

// readSync reads the sync sysctls.
func readSync(ns *netlab.NS) map[string]string {
	values := map[string]string{}
	for _, name := range []string{"sync_threshold", "sync_refresh_period", "sync_retries", "sync_version", "sync_ports"} {
		values[name] = strings.Join(strings.Fields(ns.Sysctl("ipv4/vs/"+name)), " ")
	}
	return values
}

func TestStoppingSyncRestoresTheSettings(t *testing.T) {
	for name, end := range map[string]func(*kernel.Client) error{
		"turned off": func(k *kernel.Client) error {
			_, err := k.Syncer.SyncConnections(t.Context(), ipvs.Sync{})
			return err
		},
		"restored": func(k *kernel.Client) error { return k.Restore(t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			ns, dir := node(t), t.TempDir()
			ns.SetSysctl("ipv4/vs/sync_threshold", "5 70")
			found := readSync(ns)
			client := openAt(t, ns, dir)
			prepare(t, client, guarded)
			startSync(t, client, syncConfig(other4))
			want := map[string]string{
				"sync_threshold": "0 0", "sync_refresh_period": "10", "sync_retries": "0", "sync_version": "1", "sync_ports": "1",
			}
			if diff := cmp.Diff(want, readSync(ns)); diff != "" {
				t.Errorf("settings (-want +got):\n%s", diff)
			}
			after := openAt(t, ns, dir)
			prepare(t, after, guarded)
			if err := end(after); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(found, readSync(ns)); diff != "" {
				t.Errorf("restored settings (-found +got):\n%s", diff)
			}
			// No daemon runs, so another program can start its own.
			theirs := openAt(t, ns, t.TempDir())
			foreign := syncConfig()
			foreign.ID = 51
			startSync(t, theirs, foreign)
		})
	}
}

func TestSyncNeedsAnInterfaceWithAnAddress(t *testing.T) {
	ns := netlab.New(t)
	ns.Dummy("eth0")
	client := openAt(t, ns, t.TempDir())
	prepare(t, client, guarded)
	if state, err := client.Syncer.SyncConnections(t.Context(), syncConfig()); err == nil || state.Running {
		t.Errorf("without an address SyncConnections() = %+v, %v", state, err)
	}
	ns.Address("eth0", director4+"/24")
	ns.Down("eth0")
	if state, err := client.Syncer.SyncConnections(t.Context(), syncConfig()); err == nil || state.Running {
		t.Errorf("on an interface that is down SyncConnections() = %+v, %v", state, err)
	}
	ns.Up("eth0")
	if state := startSync(t, client, syncConfig()); !state.Running {
		t.Errorf("SyncConnections() = %+v", state)
	}
	missing := syncConfig()
	missing.Interface = "eth7"
	if _, err := client.Syncer.SyncConnections(t.Context(), missing); !errors.Is(err, netdev.ErrNoLink) {
		t.Errorf("SyncConnections() on a missing interface = %v", err)
	}
}

func TestMixedAddressFamiliesPreventSync(t *testing.T) {
	ns := node(t)
	client := openAt(t, ns, t.TempDir())
	prepare(t, client, guarded)
	service := &libipvs.Service{
		Address: net.ParseIP(vip6), Protocol: unix.IPPROTO_TCP, Port: 80, SchedName: "rr", AddressFamily: unix.AF_INET6, Netmask: 128,
	}
	if err := rawIPVS(t, ns).NewService(service); err != nil {
		t.Fatal(err)
	}
	addMixed(t, ns, vip6, "192.0.2.21")
	if state, err := client.Syncer.SyncConnections(t.Context(), syncConfig()); !errors.Is(err, ipvs.ErrSyncRefused) || state.Running {
		t.Errorf("SyncConnections() = %+v, %v, want ErrSyncRefused", state, err)
	}
	if err := rawIPVS(t, ns).DelService(service); err != nil {
		t.Fatal(err)
	}
	if state := startSync(t, client, syncConfig()); !state.Running {
		t.Error("the daemons do not start after the service was deleted")
	}
}

// addMixed adds an IPv4 tunnel destination to an IPv6 service on port 80, which moby/ipvs cannot
// express (IPVS_CMD_NEW_DEST in linux/ip_vs.h).
func addMixed(t *testing.T, ns *netlab.NS, service, server string) {
	t.Helper()
	handle, err := netlink.NewHandleAt(libnetns.NsHandle(ns.FD()), unix.NETLINK_GENERIC)
	if err != nil {
		t.Fatal(err)
	}
	defer handle.Close()
	family, err := handle.GenlFamilyGet("IPVS")
	if err != nil {
		t.Fatal(err)
	}
	socket, err := nl.GetNetlinkSocketAt(libnetns.NsHandle(ns.FD()), -1, unix.NETLINK_GENERIC)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	const port80 = 80 << 8 // network byte order on a little-endian host
	of := nl.NewRtAttr(1|unix.NLA_F_NESTED, nil)
	of.AddRtAttr(1, nl.Uint16Attr(unix.AF_INET6))
	of.AddRtAttr(2, nl.Uint16Attr(unix.IPPROTO_TCP))
	of.AddRtAttr(3, net.ParseIP(service).To16())
	of.AddRtAttr(4, nl.Uint16Attr(port80))
	to := nl.NewRtAttr(2|unix.NLA_F_NESTED, nil)
	address := make([]byte, 16)
	copy(address, net.ParseIP(server).To4())
	to.AddRtAttr(1, address)
	to.AddRtAttr(2, nl.Uint16Attr(port80))
	to.AddRtAttr(3, nl.Uint32Attr(2)) // a tunnel
	to.AddRtAttr(4, nl.Uint32Attr(1))
	to.AddRtAttr(5, nl.Uint32Attr(0))
	to.AddRtAttr(6, nl.Uint32Attr(0))
	to.AddRtAttr(11, nl.Uint16Attr(unix.AF_INET))
	req := nl.NewNetlinkRequest(int(family.ID), unix.NLM_F_ACK)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_GENERIC: {Socket: socket}}
	req.AddData(&nl.Genlmsg{Command: 5, Version: 1})
	req.AddData(of)
	req.AddData(to)
	if _, err := req.Execute(unix.NETLINK_GENERIC, 0); err != nil {
		t.Fatal(err)
	}
}

func TestTheGuardAcceptsSyncOnlyFromMembers(t *testing.T) {
	group := net.HardwareAddr{0x01, 0x00, 0x5e, 0, 0, 81}
	const member, stranger = "192.0.2.21", client4
	l := newLab(t)
	l.program(guarded, echoes)
	startSync(t, l.kernel, syncConfig(member))
	// Port 8850 is in the daemon's range but unused. A listener receives the datagrams of any group
	// that the host has joined.
	received := l.director.ReceiveUDP("224.0.0.81:8850")
	other := l.director.ReceiveUDP("224.0.0.81:8912")
	send := func(from, text string) { l.client.SendUDP(group, from+":4000", "224.0.0.81:8850", text) }
	expect := func(want ...string) {
		t.Helper()
		if diff := cmp.Diff(want, received(want[len(want)-1])); diff != "" {
			t.Errorf("received (-want +got):\n%s", diff)
		}
	}
	send(stranger, "no member")
	send(vip4, "a real server")
	send(member, "a member")
	expect("a member")
	// Ports outside the daemon's range are not filtered.
	l.client.SendUDP(group, stranger+":4000", "224.0.0.81:8912", "another port")
	if got := other("another port"); len(got) != 1 {
		t.Errorf("received %v on another port", got)
	}

	startSync(t, l.kernel, syncConfig(stranger))
	send(member, "no member any more")
	send(stranger, "a new member")
	expect("a new member")

	// Prepare restores the filter after a flush.
	conn := dialNFT(t, l.director)
	conn.FlushRuleset()
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	prepare(t, l.kernel, guarded)
	send(member, "still no member")
	send(stranger, "still a member")
	expect("still a member")

	// A new process keeps the filter until it calls SyncConnections.
	prepare(t, open(t, l.director), guarded)
	send(member, "still none")
	send(stranger, "still one")
	expect("still one")

	startSync(t, l.kernel, syncConfig())
	send(stranger, "nobody is a member")
	startSync(t, l.kernel, syncConfig(member))
	send(member, "a member again")
	expect("a member again")

	startSync(t, l.kernel, ipvs.Sync{})
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
	rules, err := dialNFT(t, l.director).GetRules(table, &nftables.Chain{Table: table, Name: "sync-senders"})
	if err != nil || len(rules) != 0 {
		t.Errorf("rules are left: %v, %v", rules, err)
	}
}

func TestConnectionsFromNonMembersAreIgnored(t *testing.T) {
	p := newPair(t)
	startSync(t, p.kernel, syncConfig(other4))
	startSync(t, p.otherKernel, syncConfig("192.0.2.99"))
	conn := p.client.Connect("tcp", vip4+":7")
	established(t, p.director, conn.LocalPort())
	// Wait until the sync message has been sent.
	time.Sleep(4 * time.Second)
	if entryOf(p.other.Table("ip_vs_conn"), conn.LocalPort()) != nil {
		t.Error("a connection from a non-member was accepted")
	}
	startSync(t, p.otherKernel, syncConfig(director4))
	p.wantSynchronized(t)
}
