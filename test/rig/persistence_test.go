//go:build rig

package rig

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// stickyPair has a service with three hours of persistence, whose scheduler gives each new client rs2.
type stickyPair struct{ pool }

func (p stickyPair) wantServer(t *testing.T, when, want string) {
	t.Helper()
	if got := replier(t, network.Dial(network.Client), "tcp", rigtest.HTTP(webVIP)); got != want {
		t.Fatalf("%s, the client gets %q, want %s", when, got, want)
	}
}

// moveClient drains rs2 until the client has moved, and its new template is synced.
func (p stickyPair) moveClient(t *testing.T) {
	t.Helper()
	drain := func(servers string, remaining int) {
		p.Patch(t, p.VirtualServer(t, "web"), `{"metadata":{"annotations":{"lvs-operator.io/drained-servers":`+servers+`}}}`)
		for _, node := range p.Directors {
			node.AwaitRealServers(t, webVIP, remaining)
		}
	}
	drain(`"`+rigtest.RS2IP+`"`, 1)
	p.wantServer(t, "during the drain", network.RS1)
	time.Sleep(8 * time.Second)
	drain("null", 2)
}

func TestPersistenceAfterADrain(t *testing.T) {
	rigtest.Long(t)
	for name, scenario := range map[string]func(*testing.T, stickyPair){
		"with a connection from before a handover": func(t *testing.T, p stickyPair) {
			p.Hold(t, rigtest.HTTP(webVIP), 1)
			time.Sleep(syncDelay)
			p.moveVIPs(t)
			p.wantServer(t, "after the handover", network.RS2)
			time.Sleep(syncDelay)
			p.moveClient(t)
			// The client's closed connection keeps its template for the pool's tcpFinTimeout.
			time.Sleep(70 * time.Second)
		},
		"with a new process on the standby": func(t *testing.T, p stickyPair) {
			p.wantServer(t, "at first", network.RS2)
			time.Sleep(syncDelay)
			_, standby := p.roles(t)
			standby.Director.Replace(t)
			p.AwaitCandidates(t)
			time.Sleep(syncDelay)
			p.moveClient(t)
			p.moveVIPs(t)
		},
		"between two handovers": func(t *testing.T, p stickyPair) {
			p.wantServer(t, "at first", network.RS2)
			time.Sleep(syncDelay)
			p.moveVIPs(t)
			time.Sleep(10 * time.Second)
			p.moveClient(t)
			p.moveVIPs(t)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := stickyPair{pool{rigtest.New(t, quickSync, func(spec *v1alpha1.DirectorPoolSpec) { spec.IPVS.TCPFinTimeout = seconds(10) })}}
			p.AddDirector(t)
			p.AddDirector(t)
			p.Serve(t, rigtest.Web("web", webVIP, func(spec *v1alpha1.VirtualServerSpec) {
				spec.HealthChecks, spec.Scheduler, spec.Persistence = nil, "fo", &v1alpha1.Persistence{Timeout: seconds(10800)}
			}))
			p.AwaitCandidates(t)
			p.awaitSynced(t)
			scenario(t, p)
			p.wantServer(t, "in the end", network.RS1)
		})
	}
}
