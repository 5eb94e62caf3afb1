//go:build rig

package rig

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// These are connections per second. With IPv6, the other clients share a /64, and so one limit.
	floodRate, othersRate, clientLimit = 40, 2, 8
	// floodWindow is how long each measurement of the flood takes.
	floodWindow = 3 * time.Second
	// farIP and farIP6 are the addresses of the flooding client.
	farIP, farIP6 = "192.168.12.10", "fd00:12::10"
)

// incident is a VIP that the client behind the router floods.
type incident struct {
	pool
	address netip.AddrPort
	flooder string
	others  []string
	// forwarders is the number of directors that forward the VIP at once.
	forwarders int
	// set writes fields of a VirtualServer's spec, which are given as a JSON object.
	set func(t *testing.T, fields string)
}

func newIncident(p pool, address, flooder string) incident {
	return incident{
		pool: p, address: netip.MustParseAddrPort(address), flooder: flooder, others: []string{network.Client, network.Router}, forwarders: 1,
		set: func(t *testing.T, fields string) {
			t.Helper()
			p.Patch(t, p.VirtualServer(t, "web"), `{"spec":`+fields+`}`)
		},
	}
}

func TestFloodingClientOfAService(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{shopVIP}}}
	})}
	p.AddDirector(t)
	p.AddDirector(t)
	worker := p.AddNode(t, network.Worker(1), nil)
	worker.Manager.Start(t)
	serveService(t, p.Rig, "shop", shopVIP, map[string]*rigtest.Node{"shop-a": worker})
	in := newIncident(p, shopAddress, farIP)
	in.set = func(t *testing.T, fields string) {
		t.Helper()
		service := &corev1.Service{Namespace: "default", Name: "shop"}
		p.Patch(t, service, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationBalancing, fields))
	}
	in.resolve(t)
}

func TestFloodingClientWithIPv6(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP6))
	in := newIncident(p, rigtest.HTTP(webVIP6), farIP6)
	in.resolve(t)
	in.drainsDespiteIdleConnections(t)
}

func TestFloodingClientWithBGP(t *testing.T) {
	rigtest.Long(t)
	s := newBGPSite(t, 2)
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	s.Serve(t, rigtest.Web("web", spreadVIP, withMaglev))
	s.awaitSpread(t, spreadVIP)
	for _, node := range s.Directors {
		awaitPeer(t, node, "router", "Established Up")
	}
	in := newIncident(s.pool, spreadAddress, farIP)
	// The router would redirect a client on the LAN to one director, even after that has failed.
	in.others, in.forwarders = []string{network.Router}, len(s.Directors)
	in.resolve(t)
}

// resolve finds the flooding client, limits it and denies it. Both settings must outlast a takeover.
func (in incident) resolve(t *testing.T) {
	in.AwaitCandidates(t)
	in.awaitSynced(t)
	limit := fmt.Sprintf(`"connectionLimit":{"perSecond":%d,"perClientPerSecond":%d}`, floodRate*3/4, clientLimit)
	var found string
	in.whileOthersAreServed(t, func() {
		found = in.findFlooder(t)
		in.set(t, "{"+limit+"}")
		in.awaitLimited(t)
		in.set(t, fmt.Sprintf(`{%s,"deniedSources":[%q]}`, limit, found))
		in.awaitAnswered(t, 0, 0)
	}, wantNoFailures)

	stopFlood := in.flood(t)
	in.whileOthersAreServed(t, func() {
		in.Holder(t, 0).PowerOff(t)
		time.Sleep(guaranteed(takeoverBound) + floodWindow)
	}, func(t *testing.T, sum load.Summary) {
		t.Helper()
		wantRecovery(t, sum, takeoverBound+time.Second/othersRate)
	})
	if sum := stopFlood(); sum.Requests == 0 || sum.Failed != sum.Requests {
		t.Errorf("during the takeover, %d of %d requests of the denied client failed", sum.Failed, sum.Requests)
	}

	in.forwarders = 1
	in.whileOthersAreServed(t, func() {
		in.set(t, "{"+limit+`,"deniedSources":null}`)
		in.awaitLimited(t)
	}, wantNoFailures)
}

func (in incident) flood(t *testing.T) (stop func() load.Summary) {
	t.Helper()
	return rigtest.Traffic(t, network.Far, load.Options{Address: in.address.String(), Rate: floodRate})
}

func (in incident) whileOthersAreServed(t *testing.T, event func(), check func(*testing.T, load.Summary)) {
	t.Helper()
	var stops []func() load.Summary
	for _, host := range in.others {
		stops = append(stops, rigtest.Traffic(t, host, load.Options{Address: in.address.String(), Rate: othersRate}))
	}
	event()
	for _, stop := range stops {
		check(t, stop())
	}
}

// findFlooder returns the address that the plugin shows first.
func (in incident) findFlooder(t *testing.T) string {
	t.Helper()
	defer in.flood(t)()
	result := awaitLVS(t, fmt.Sprintf("top --by client %s -o json", in.address.Addr()), 0, in.flooder)
	top := decode[telemetry.Clients](t, result.stdout)
	if len(top.Clients) < 2 || top.Clients[0].Address != in.flooder || top.Clients[0].Attempts < floodRate/2 {
		t.Fatalf("want %s first, with about %d attempts a second, and then the others: %s", in.flooder, floodRate, result)
	}
	return top.Clients[0].Address
}

// awaitLimited allows for the burst, and for the time that the last requests take.
func (in incident) awaitLimited(t *testing.T) {
	t.Helper()
	in.awaitAnswered(t, clientLimit, in.forwarders*clientLimit*int(floodWindow/time.Second+2))
}

// awaitAnswered waits until a flood of floodWindow gets a number of answers within the bounds.
func (in incident) awaitAnswered(t *testing.T, least, most int) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		stop := in.flood(t)
		time.Sleep(floodWindow)
		sum := stop()
		if answered := sum.Requests - sum.Failed; answered < least || answered > most || sum.Failed == 0 {
			return fmt.Errorf("%d of %d requests of the flood were answered, want %d to %d", answered, sum.Requests, least, most)
		}
		return nil
	})
}

func (in incident) drainsDespiteIdleConnections(t *testing.T) {
	const silence = 3 * time.Second
	open := in.HoldFrom(t, network.Far, in.address.String(), 6)
	time.Sleep(silence)
	result := awaitLVS(t, fmt.Sprintf("connections %s -o json", in.address.Addr()), 0, in.flooder)
	if !slices.ContainsFunc(decode[telemetry.Connections](t, result.stdout).Connections, func(c telemetry.Connection) bool {
		return c.Client.Addr().String() == in.flooder && c.Server.String() == rigtest.RS1IPv6 && c.IdleSeconds >= 2
	}) {
		t.Errorf("want an idle connection from %s to %s: %s", in.flooder, rigtest.RS1IPv6, result)
	}
	wantLVS(t, fmt.Sprintf("drain --wait --idle %s --timeout 20s %s", silence, rigtest.RS1IPv6), 0)
	wantAlive(t, in.address.String(), open)
}
