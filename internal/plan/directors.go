package plan

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// guarded reports whether the pool enables the guard.
func (s *Snapshot) guarded() bool {
	return s.Pool != nil && s.Pool.Spec.Guard != v1alpha1.GuardDisabled
}

// marked reports whether the VirtualServer needs firewall-mark services: if the snapshot requires
// marks everywhere, or a director may be a real server. Any host-network pod counts, because it may
// be rescheduled to a director, and changing the marking later ends connections.
func (r *resolver) marked(vs *parsed.VirtualServer) bool {
	if !r.snapshot.guarded() || vs.Proxied() {
		return false
	}
	if vs.HostMethod.HostsOnly {
		return r.snapshot.Marked
	}
	if r.snapshot.Marked || r.isDirector(vs.Policy.Sorry) {
		return true
	}
	if slices.ContainsFunc(vs.RealServers, func(server parsed.RealServer) bool { return r.isDirector(server.Addr) }) {
		return true
	}
	for _, pod := range r.pods.byNamespace[vs.Name.Namespace] {
		if vs.Selection.Selects(pod.Labels) && r.mayBeDirector(pod, vs) {
			return true
		}
	}
	for _, e := range r.serviceEndpoints(vs) {
		pod, isPod := r.pods.podOf(&e, vs.Name.Namespace)
		if !isPod && r.isDirector(e.Addr) || isPod && r.mayBeDirector(pod, vs) {
			return true
		}
	}
	return false
}

func (r *resolver) mayBeDirector(pod *Pod, vs *parsed.VirtualServer) bool {
	if vs.Method == v1alpha1.ForwardingMethodNode {
		return false
	}
	return pod.HostNetwork || slices.ContainsFunc(pod.Addresses, r.isDirector)
}

func (r *resolver) isDirector(addr netip.Addr) bool {
	_, found := r.snapshot.Directors[addr]
	return found
}

// localAddresses returns the real server addresses that belong to this director, sorted.
func (r *resolver) localAddresses() []netip.Addr {
	var local []netip.Addr
	for addr, reach := range r.routes {
		if reach.Local && r.isDirector(addr) {
			local = append(local, addr)
		}
	}
	slices.SortFunc(local, netip.Addr.Compare)
	return local
}

// needsDummyUp reports whether a user's VirtualServer sends UDP to a program in this node's own network. To reply from
// the right address, a server such as ntpd binds each address separately, and it skips interfaces that are down.
// Services and the API server's VIP never count, because MicroK8s and Talos take the VIPs of a device that is up for the node's.
func (r *resolver) needsDummyUp(vs *parsed.VirtualServer, candidates []*candidate, sorry netip.Addr) bool {
	byUser := vs.Holder.Name == "" && vs.Name != r.snapshot.ControlPlane.Name()
	if !byUser || vs.CountPorts(netstate.UDP) == 0 {
		return false
	}
	isLocal := func(addr netip.Addr) bool { return r.isDirector(addr) && r.reach(addr).Local }
	receivesVIP := func(c *candidate) bool { return c.excluded == nil && !c.method.ViaNode && isLocal(c.addr) }
	return isLocal(sorry) || slices.ContainsFunc(candidates, receivesVIP)
}

// unreadyDirector returns why a real server that is another director must not get new connections
// yet: it would forward them back. Such a server is quiesced rather than removed, since it still
// handles open connections, for example while its process restarts.
func (r *resolver) unreadyDirector(addr netip.Addr) (why string, rests bool) {
	director := r.snapshot.Directors[addr]
	why, starting := r.snapshot.UnreadyDirectors[director]
	if director == "" || !starting || r.reach(addr).Local {
		return "", false
	}
	return "director " + director + " is not ready: " + why, true
}
