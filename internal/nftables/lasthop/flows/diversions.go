package flows

import (
	"maps"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

// While a node's pods are unready, its clients are diverted to the pods of other nodes. Those flows outlast the
// diversion, and even the node's last pod. A director's node must keep tracking their packets, and UDP flows must still
// follow their pods.

// diversions has one flow, without a client, for each port and pod of the flows that the last dumps have found.
type diversions map[conntrack.Flow]bool

func (ds diversions) add(f conntrack.Flow) {
	ds[conntrack.Flow{Protocol: f.Protocol, Destination: f.Destination, Server: f.Server}] = true
}

// wasDiverted reports whether a flow is from a diversion to a pod that gets no new flows from this node.
func (d *desired) wasDiverted(f conntrack.Flow) bool {
	s := d.serviceAt(f.Protocol, f.Destination)
	marked := f.Mark&netstate.MasqueradeMark != 0 && f.Server != f.Destination
	current := s.open || includes(s.targets, f.Server)
	return s.exists() && marked && !current && !f.Closed
}

// replace records the result of a dump, and reports whether it differs.
func (ds diversions) replace(filter conntrack.Filter, found diversions) bool {
	before := maps.Clone(ds)
	maps.DeleteFunc(ds, func(f conntrack.Flow, _ bool) bool { return filter.Covers(translatedFlowsOf(f)) })
	maps.Copy(ds, found)
	return !maps.Equal(before, ds)
}

func translatedFlowsOf(f conntrack.Flow) conntrack.Filter {
	return conntrack.Filter{Addr: f.Destination.Addr(), Port: f.Destination.Port(), Protocol: f.Protocol, DNAT: true}
}

// apply adds the ports to a desired state, and the flows that are stale in it to some filters. It returns the ports
// without a local pod, unless their VIP is gone.
func (ds diversions) apply(d *desired, stale *filters) (retained map[netstate.ServiceKey]netstate.Present) {
	retained = map[netstate.ServiceKey]netstate.Present{}
	for f := range ds {
		_, vipExists := d.remote[f.Destination.Addr()]
		if !vipExists && f.Protocol != netstate.UDP {
			delete(ds, f)
			continue
		}
		d.addFormer(f.Protocol, f.Destination)
		if d.classify(f, false).action == remove {
			stale.add(translatedFlowsOf(f))
		}
		if vipExists && len(d.serviceAt(f.Protocol, f.Destination).pods) == 0 {
			retained[keyOf(f.Protocol, f.Destination)] = netstate.Present{}
		}
	}
	return retained
}
