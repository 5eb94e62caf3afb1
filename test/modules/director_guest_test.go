//go:build kernel

package modules

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func TestADirectorStartsForwardingWhenIPVSIsLoaded(t *testing.T) {
	// This test must be the first to use the IPVS library, which cannot recover if ip_vs is unloaded
	// afterward.
	unblock := block(t, "ip_vs")
	l := newLab(t)
	d := l.director("192.0.2.2")
	if err := d.tryPrepare(); !errors.Is(err, ipvs.ErrNoIPVS) {
		t.Errorf("Prepare = %v, want ErrNoIPVS", err)
	}
	d.wantReported("ip_vs", "forwards nothing")
	unblock()
	d.prepare().mustProgram(base + web)
	l.wantWeb(true, true)
}

// relayTo makes a director relay unknown connections to another one.
func (d *director) relayTo(other *director, address string) error {
	return d.kernel.Guard.SetRelay(d.t.Context(), guard.Relay{
		Interface: "eth0", Directors: []net.HardwareAddr{other.ns.MAC("eth0")},
		To: map[netip.Addr]netip.Addr{key.Addr: netip.MustParseAddr(address)},
	})
}

func TestAMissingModuleOfTheGuardCostsOnlyItsFeature(t *testing.T) {
	for _, tc := range []struct{ module, feature string }{
		{"nft_socket", "socket lookups"},
		{"nft_dup_ipv6", "relay and egress for IPv6"},
		{"nft_fib_inet", "route lookups"},
		{"nft_masq", "masquerading"},
		{"nft_nat", "address translation"},
		{"nft_chain_nat", "address translation"},
		{"nft_ct", "untracked forwarding"},
	} {
		t.Run(tc.module, func(t *testing.T) {
			block(t, tc.module)
			l := newLab(t)
			first := l.director("192.0.2.2").prepare()
			first.wantReported(tc.module, tc.feature)
			for _, m := range first.facts.Missing {
				if m.Name != tc.module && !strings.HasPrefix(m.Name, "ip_vs_") {
					t.Errorf("%s is reported as missing too", m.Name)
				}
			}
			first.mustProgram(base + web + ranges)
			l.wantWeb(true, false)

			open := l.client.Connect("tcp", vip+":7")
			open.Echo("before")
			second := l.director("192.0.2.3").prepare()
			second.mustProgram(base)
			if err := second.relayTo(first, "192.0.2.2"); err != nil {
				t.Fatal(err)
			}
			if got, err := open.Try("after"); got != "after" {
				t.Errorf("a relayed connection answers %q, %v", got, err)
			}
		})
	}
}

func TestTheRelayStartsWhenItsModuleIsLoaded(t *testing.T) {
	unblock := block(t, "nft_dup_ipv4")
	l := newLab(t)
	first := l.director("192.0.2.2").prepare()
	first.mustProgram(base)
	open := l.client.Connect("tcp", vip+":7")
	open.Echo("before")

	second := l.director("192.0.2.3").prepare()
	second.wantReported("nft_dup_ipv4", "relay and egress for IPv4")
	if err := second.relayTo(first, "192.0.2.2"); err == nil || !strings.Contains(err.Error(), "nft_dup_ipv4") {
		t.Errorf("SetRelay = %v, want an error that names the module", err)
	}
	second.mustProgram(base + web + ranges)
	l.wantWeb(true, false)

	unblock()
	if err := second.prepare().relayTo(first, "192.0.2.2"); err != nil {
		t.Fatal(err)
	}
	if got, err := open.Try("after"); got != "after" {
		t.Errorf("a relayed connection answers %q, %v", got, err)
	}
}

func TestWRRReplacesAMissingWLC(t *testing.T) {
	block(t, "ip_vs_wlc", "ip_vs_mh")
	l := newLab(t)
	d := l.director("192.0.2.2").prepare()
	d.wantReported("ip_vs_wlc", "scheduled by wrr")
	d.wantReported("ip_vs_mh", "not forwarded")
	d.mustProgram(base + web)
	l.wantWeb(true, true)

	// No other scheduler can replace mh.
	outcome := d.program(base + strings.ReplaceAll(strings.ReplaceAll(web, ":80", ":81"), "wlc", "mh"))
	if _, is := errors.AsType[ipvs.SchedulerUnavailable](outcome.Err); !is || len(outcome.ServiceErrors) != 1 {
		t.Errorf("with mh the outcome is %v, want one service refused for its scheduler", outcome.Err)
	}
	l.wantEcho()
}

func TestASchedulerIsLoadedOnFirstUse(t *testing.T) {
	unload(t, "ip_vs_sed")
	l := newLab(t)
	d := l.director("192.0.2.2").prepare()
	if _, err := os.Stat("/sys/module/ip_vs_sed"); err == nil {
		t.Error("the director has loaded a scheduler that nothing uses")
	}
	d.mustProgram(base + strings.ReplaceAll(web, "wlc", "sed"))
	l.wantWeb(true, true)
	if got := d.prepare().facts.Schedulers; !got["sed"] {
		t.Errorf("the schedulers are %v, want sed among them", got)
	}
}

func TestWithoutNFTablesOnlyUnrestrictedServicesAreForwarded(t *testing.T) {
	unblock := block(t, "nf_tables")
	l := newLab(t)
	d := l.director("192.0.2.2").prepare()
	d.wantReported("nf_tables", "serves no VIP")
	d.mustProgram(base + web)
	l.wantWeb(true, true)

	wantNotEnforced := func(outcome programmer.Outcome) {
		t.Helper()
		if err := outcome.ServiceErrors[webService]; !errors.Is(err, programmer.ErrSourceRangesNotEnforced) || !strings.Contains(err.Error(), "nf_tables") {
			t.Errorf("port 80 is refused with %v, want the source ranges and the module", err)
		}
		l.wantWeb(false, false)
	}
	wantNotEnforced(d.program(base + web + ranges))
	l.wantEcho()

	// A local server simulates the cluster's proxy: it answers everything that reaches the node.
	d.ns.ServeTCP(":80", "proxy")
	wantNotEnforced(d.program(base + proxied + ranges))
	if d.worker.Store.MayAnnounce(key) {
		t.Error("the VIP may be announced although the cluster's proxy would answer every client")
	}
	if _, err := d.kernel.Syncer.SyncConnections(t.Context(), ipvs.Sync{SyncDaemon: ipvs.SyncDaemon{Interface: "eth0"}}); err == nil {
		t.Error("connections are accepted from any sender")
	}

	d.program(base + web + ranges)
	unblock()
	d.prepare().awaitProgrammed()
	l.wantWeb(true, false)
	if !d.worker.Store.MayAnnounce(key) {
		t.Error("the VIP may not be announced after the module was loaded")
	}
}

func TestAnUnguardedVIPIsRemoved(t *testing.T) {
	unblock := block(t, "nf_tables")
	l := newLab(t)
	d := l.director("192.0.2.2").prepare()
	d.ns.ServeTCP(":22", "node")
	d.mustProgram(base + web)
	if _, err := l.client.Request("tcp", admitted, vip+":22"); err != nil {
		t.Fatalf("the node's port is not exposed to begin with: %v", err)
	}

	d.worker.Block(programmer.ErrUnguarded)
	d.worker.EnqueueAll()
	eventually(t, "removing the VIP", func() error {
		keys, err := d.kernel.Keys(t.Context())
		if err == nil && (len(keys) > 0 || d.worker.Store.MayAnnounce(key)) {
			err = fmt.Errorf("the kernel has %v, or the VIP may be announced", keys)
		}
		return err
	})
	if err := l.client.RefusedTo("tcp", admitted, vip+":22"); err != nil {
		t.Errorf("the node's port: %v", err)
	}

	unblock()
	d.prepare().awaitProgrammed()
	l.wantWeb(true, true)
}

func TestADirectorReportsAMissingDummyModule(t *testing.T) {
	block(t, "dummy")
	d := newLab(t).director("192.0.2.2")
	for range 2 {
		if module, _ := errors.AsType[kmod.Missing](d.tryPrepare()); module.Name != "dummy" {
			t.Errorf("Prepare names the module %q, want dummy", module.Name)
		}
	}
	d.wantReported("dummy", "forwards nothing")
}
