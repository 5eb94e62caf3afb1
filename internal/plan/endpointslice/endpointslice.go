// Package endpointslice has the endpoints of a Service in the form that plans use. It is pure, like package plan.
package endpointslice

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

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

// Numbers returns the port numbers, sorted and without duplicates.
func Numbers(ports []Port) []uint16 {
	numbers := make([]uint16, 0, len(ports))
	for _, e := range ports {
		numbers = append(numbers, e.Number)
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}

// Describe formats ports for a message: "8080/TCP (http) or 8081/TCP".
func Describe(ports []Port) string {
	slices.SortFunc(ports, func(a, b Port) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Name, b.Name))
	})
	var texts []string
	for _, p := range slices.Compact(ports) {
		text := fmt.Sprintf("%d/%s", p.Number, p.Protocol)
		if p.Name != "" {
			text += fmt.Sprintf(" (%s)", p.Name)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, " or ")
}
