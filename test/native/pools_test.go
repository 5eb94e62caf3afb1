//go:build rig

package native

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
)

// pool runs one version. The pools of a comparison run at the same time, so the machine's noise affects them alike.
type pool struct {
	rig     *rigtest.Rig
	version version
	name    string
	// directors has the active one first.
	directors []*rigtest.Node
	lastVIP   netip.Addr
}

// newPools returns a pool with running directors for each version.
func newPools(t *testing.T, r *rigtest.Rig, directors int) (pools []*pool) {
	t.Helper()
	template := objects.Pool()
	rigtest.Must(t, r.API.Get(t.Context(), client.ObjectKeyFromObject(template), template))
	for i, v := range versions() {
		p := &pool{rig: r, version: v, name: string(v) + "pool", lastVIP: netip.AddrFrom4([4]byte{10, 10, byte(128 + 32*i), 0})}
		object := &v1alpha1.DirectorPool{Name: p.name, Spec: *template.Spec.DeepCopy()}
		object.Spec.NodeSelector.MatchLabels = p.labels()
		r.Create(t, object)
		for n := range directors {
			node := addNode(t, r, network.Director(1+i*directors+n), p.labels())
			v.install(node)
			node.Director.Start(t)
			node.Director.AwaitReady(t)
			p.directors = append(p.directors, node)
			p.directors[0].Director.AwaitMetric(t, time.Minute, fmt.Sprintf(`lvs_director_active{group="0",pool=%q}`, p.name), 1)
		}
		pools = append(pools, p)
	}
	return pools
}

// labels select the pool's nodes and pods.
func (p *pool) labels() map[string]string { return map[string]string{"pool": p.name} }

// hosts returns VirtualServers with 10 of the farm's first 250 hosts each.
func (p *pool) hosts(count int, check v1alpha1.HealthCheckType, interval time.Duration) (all []*v1alpha1.VirtualServer) {
	for n := range count {
		var servers []netip.Addr
		for i := range 10 {
			servers = append(servers, netip.MustParseAddr(simulation.NodeIP(1+(10*n+i)%250)))
		}
		vs := p.newServer(servers)
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: check, Interval: metav1.Duration{Duration: interval}}}
		all = append(all, vs)
	}
	return all
}

// pods returns a VirtualServer that reaches the pods with the pool's labels through their nodes.
func (p *pool) pods() *v1alpha1.VirtualServer {
	vs := p.newServer(nil)
	vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNode
	vs.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: p.labels()}
	return vs
}

func (p *pool) newServer(servers []netip.Addr) *v1alpha1.VirtualServer {
	p.lastVIP = p.lastVIP.Next()
	vs := harness.VirtualServer("vip-"+strings.ReplaceAll(p.lastVIP.String(), ".", "-"), p.lastVIP, servers)
	vs.Spec.DirectorPoolName = p.name
	return vs
}

// serve creates VirtualServers, and waits until they are Ready.
func (p *pool) serve(t *testing.T, servers ...*v1alpha1.VirtualServer) {
	t.Helper()
	for _, vs := range servers {
		rigtest.Must(t, p.rig.API.Create(t.Context(), vs))
	}
	for _, vs := range servers {
		p.rig.AwaitReady(t, vs.Name)
	}
}
