//go:build kernel

package modules

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// The client has one address within the source ranges and one outside.
const (
	vip               = "192.0.2.100"
	admitted, refused = "192.0.2.10", "192.0.2.11"
)

// base is the VIP with port 7, which echoes, and web is port 80.
const (
	base = `
guard 192.0.2.100
address 192.0.2.100 dev dummy-lvs
guard TCP 192.0.2.100:7
service TCP 192.0.2.100:7 rr
destination TCP 192.0.2.100:7 192.0.2.21:7 DR weight 1
`
	web = `
guard TCP 192.0.2.100:80
service TCP 192.0.2.100:80 wlc
destination TCP 192.0.2.100:80 192.0.2.21:80 DR weight 1
`
	ranges = "guard refuses TCP 192.0.2.100:80 to 192.0.2.11-255.255.255.255\n"
	// proxied leaves port 80 to the cluster's proxy.
	proxied = `
guard TCP 192.0.2.100:80
guard proxied TCP 192.0.2.100:80
service TCP 192.0.2.100:80 rr
`
)

var (
	key        = netstate.Key{Addr: netip.MustParseAddr(vip)}
	webService = netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: 80}
)

// lab is a client and a real server on one network. The client sends to the director that was added last.
type lab struct {
	t       *testing.T
	network *netlab.Network
	client  *netlab.NS
}

func newLab(t *testing.T) *lab {
	t.Helper()
	l := &lab{t: t, network: netlab.NewNetwork(t)}
	l.client = l.network.Host(admitted+"/24", refused+"/24")
	server := l.network.Host("192.0.2.21/24")
	server.SetSysctl("ipv4/conf/all/arp_ignore", "1")
	server.SetSysctl("ipv4/conf/all/arp_announce", "2")
	server.Address("lo", vip+"/32")
	server.ServeTCP(":80", "server")
	server.ServeEcho(":7")
	return l
}

// director is the kernel client and the worker of one director.
type director struct {
	t      *testing.T
	ns     *netlab.NS
	kernel *kernel.Client
	worker *programmer.Worker
	facts  kernel.Facts
}

func (l *lab) director(address string) *director {
	t := l.t
	t.Helper()
	d := &director{t: t, ns: l.network.Host(address + "/24")}
	var err error
	if d.kernel, err = kernel.New(netns.Options{NetNS: d.ns.Path(), StateDir: t.TempDir(), Timeout: timeout}); err != nil {
		t.Fatal(err)
	}
	d.worker = programmer.New(programmer.Config{
		Kernel: d.kernel, Servers: healthyServers{}, Listener: healthyServers{}, Log: slog.New(slog.DiscardHandler),
	})
	d.worker.SetDirectorsKnown(true)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() { d.worker.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
		_ = d.kernel.Close()
	})
	l.client.Neighbor("eth0", vip, d.ns.MAC("eth0"))
	return d
}

// tryPrepare makes the calls that a director makes at its start and every 30 s.
func (d *director) tryPrepare() (err error) {
	if d.facts, err = d.kernel.Facts(d.t.Context()); err != nil {
		return err
	}
	err = d.kernel.Prepare(d.t.Context(), netstate.Node{Interface: "eth0", Guard: true})
	d.worker.SetMissingModules(d.facts.Missing)
	d.worker.Block(err)
	return err
}

func (d *director) prepare() *director {
	d.t.Helper()
	if err := d.tryPrepare(); err != nil {
		d.t.Fatal(err)
	}
	return d
}

// program applies a plan in netstate's text form and returns the outcome.
func (d *director) program(text string) (outcome programmer.Outcome) {
	d.t.Helper()
	d.worker.Program(plan.Desired{Stored: plan.Stored{Key: key, State: kerneltest.Parse(d.t, text)}})
	eventually(d.t, "programming", func() error {
		outcome, _ = d.worker.Store.Outcome(key)
		if !outcome.Programmed && outcome.Err == nil {
			return errors.New("there is no outcome")
		}
		return nil
	})
	return outcome
}

func (d *director) mustProgram(text string) {
	d.t.Helper()
	if outcome := d.program(text); !outcome.Programmed {
		d.t.Fatal(outcome.Err)
	}
}

// awaitProgrammed waits until a retry succeeds.
func (d *director) awaitProgrammed() {
	d.t.Helper()
	eventually(d.t, "programming again", func() error {
		outcome, _ := d.worker.Store.Outcome(key)
		return outcome.Err
	})
}

// wantReported checks that the facts name a module, with a feature that contains the text.
func (d *director) wantReported(name, feature string) {
	d.t.Helper()
	if !slices.ContainsFunc(d.facts.Missing, func(m kmod.Missing) bool { return m.Name == name && strings.Contains(m.Feature, feature) }) {
		d.t.Errorf("missing modules are %v, want %s with %q", d.facts.Missing, name, feature)
	}
}

// wantWeb checks whether port 80 answers each of the client's addresses.
func (l *lab) wantWeb(answersAdmitted, answersRefused bool) {
	l.t.Helper()
	for source, answers := range map[string]bool{admitted: answersAdmitted, refused: answersRefused} {
		var err error
		if answers {
			_, err = l.client.Request("tcp", source, vip+":80")
		} else {
			err = l.client.RefusedTo("tcp", source, vip+":80")
		}
		if err != nil {
			l.t.Errorf("from %s: %v", source, err)
		}
	}
}

func (l *lab) wantEcho() {
	l.t.Helper()
	if got := l.client.Connect("tcp", vip+":7").Echo("hello"); got != "hello" {
		l.t.Errorf("port 7 answers %q", got)
	}
}

// healthyServers is a programmer.Servers whose checks all pass, and a Listener that does nothing.
type healthyServers struct{}

func (healthyServers) Report(health.Probe) health.Report { return health.Report{Status: health.Up} }
func (healthyServers) Ejected(netstate.Key) ejection.Set { return nil }
func (healthyServers) PodRuns(plan.PodAddress) bool      { return true }
func (healthyServers) VIPChanged(netstate.Key)           {}
func (healthyServers) Repaired(string)                   {}

func (healthyServers) PeerStatuses(plan.Desired) programmer.PeerStatuses {
	return programmer.PeerStatuses{}
}
