// Package endpointslice has the endpoints of a Service in the form that plans use. It is pure, like package plan.
package endpointslice

import (
	"iter"
	"maps"
	"net/netip"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Endpoint is one address of an EndpointSlice.
type Endpoint struct {
	Addr netip.Addr
	// Ports are the ports of the slice.
	Ports []Port
	// Ready, Serving and Terminating are the conditions, with the defaults of discovery.k8s.io/v1.
	Ready, Serving, Terminating bool
	// Pod is the UID of the referenced pod, if any. The endpoint is excluded unless the snapshot
	// has that pod in the Service's namespace with this address.
	Pod types.UID
}

// Usable reports whether kube-proxy can use the endpoint. Without a ready one, it uses those that are terminating but
// still serving (KEP-1669).
func (e Endpoint) Usable() bool {
	finishing := e.Serving && e.Terminating
	return e.Ready || finishing
}

// Port is a port of an EndpointSlice.
type Port struct {
	// Name is empty if the Service has only one port.
	Name     string
	Protocol netstate.Protocol
	// Number is 0 if the slice specifies none, which means all ports.
	Number uint16
}

// key identifies an endpoint, which can appear in two slices while a Service changes.
type key struct {
	addr netip.Addr
	pod  types.UID
}

// Merged combines all entries of one endpoint.
type Merged struct {
	Endpoint
	// AllPorts has one list for each slice that contains the endpoint.
	AllPorts [][]Port
}

// Merge deduplicates endpoints. A merged endpoint is ready or serving only if all its
// entries are, and terminating if any is.
func Merge(all []Endpoint) iter.Seq[*Merged] {
	once := make(map[key]*Merged, len(all))
	for _, e := range all {
		id := key{e.Addr, e.Pod}
		known, again := once[id]
		if !again {
			once[id] = &Merged{e, [][]Port{e.Ports}}
			continue
		}
		known.AllPorts = append(known.AllPorts, e.Ports)
		known.Ready, known.Serving = known.Ready && e.Ready, known.Serving && e.Serving
		known.Terminating = known.Terminating || e.Terminating
	}
	return maps.Values(once)
}
