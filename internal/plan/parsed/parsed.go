// Package parsed validates a VirtualServer and converts it to typed values with defaults applied.
// It looks at one object only; package admission checks it against the cluster. Start with Parse.
package parsed

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// The API's defaults and limits. The API server applies them, but objects that were built in Go or
// stored before a field existed may lack them.
const (
	// DefaultWeight applies to a real server without a weight.
	DefaultWeight = 1
	// MaxWeight is the largest weight of a real server.
	MaxWeight               = 65535
	defaultPersistence      = 300 * time.Second
	defaultInterval         = 2 * time.Second
	defaultTimeout          = time.Second
	defaultRetryInterval    = time.Second
	defaultFailureThreshold = 3
	defaultSuccessThreshold = 2
	defaultCheckName        = "default"
	maxPersistence          = 744 * time.Hour
	maxPort                 = 65535
)

// VirtualServer is a validated VirtualServer with defaults applied and lists sorted.
type VirtualServer struct {
	Name types.NamespacedName
	// Holder is the Service that the VirtualServer was created for. Its Name is empty if a user
	// created the VirtualServer.
	Holder    types.NamespacedName
	Addresses []netip.Addr
	Ports     []Port
	// Method is empty if the method is chosen for each pod.
	Method v1alpha1.ForwardingMethod
	// HostMethod is the forwarding method for real servers that are not pods, and for the sorry server.
	HostMethod  forwarding.Method
	RealServers []RealServer
	Checks      []Check
	// ServiceDeclaresChecks means that the Checks come from the author of a Service, who may have no
	// right to VirtualServers.
	ServiceDeclaresChecks bool
	// Service holds the IPVS options, except for the PersistencePrefix.
	Service netstate.Service
	// prefix4 and prefix6 are the persistence prefixes of each family.
	prefix4, prefix6 uint8
	// oneService means that several ports form one IPVS service.
	oneService bool
	Selection  Selection
	Policy     Policy
	Drained    DrainedServers
	// SourceRanges is empty if all clients may connect.
	SourceRanges iprange.Ranges
	// DeniedSources take precedence over SourceRanges.
	DeniedSources iprange.Ranges
	// ProxiesInternal means that the cluster's service proxy handles clients on a director's node.
	ProxiesInternal bool
}

// PersistencePrefix returns the persistence prefix length for the family of vip.
func (vs *VirtualServer) PersistencePrefix(vip netip.Addr) uint8 {
	if vip.Is4() {
		return vs.prefix4
	}
	return vs.prefix6
}

// RealServer is one entry of spec.realServers.
type RealServer struct {
	Addr netip.Addr
	// Port is 0 for the port that clients connect to.
	Port   uint16
	Weight uint32
	// State is never empty.
	State v1alpha1.RealServerState
}

// Parse validates a VirtualServer and applies defaults. The API server rejects nearly all invalid
// specs, but not those stored before a validation rule existed.
func Parse(obj *v1alpha1.VirtualServer) (VirtualServer, error) {
	vs := VirtualServer{Name: types.NamespacedName{Namespace: obj.Namespace, Name: obj.Name}}
	// A step can use the results of the earlier ones. For example, the forwarding method is checked against the ports
	// and the scheduler, and the real servers against that method.
	for _, step := range []func(*VirtualServer, *v1alpha1.VirtualServerSpec) error{
		readAddresses, readClients, readPorts, readScheduling, readForwarding, readPersistence, readRealServers, readSelection, readChecks, readPolicy,
	} {
		if err := step(&vs, &obj.Spec); err != nil {
			return VirtualServer{Name: vs.Name}, err
		}
	}
	if holder := obj.Labels[v1alpha1.LabelService]; holder != "" {
		vs.Holder = types.NamespacedName{Namespace: obj.Namespace, Name: holder}
	}
	if vs.ForService() {
		vs.reservePortNames()
	}
	vs.ServiceDeclaresChecks = slices.Contains(strings.Split(obj.Annotations[v1alpha1.AnnotationDeclaredFields], ","), "healthChecks")
	vs.Drained = Drained(obj)
	return vs, nil
}

func readAddresses(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	if len(spec.Addresses) == 0 {
		return errors.New("spec.addresses is empty")
	}
	for _, text := range spec.Addresses {
		addr, err := iprange.ParseAddr(string(text))
		if err != nil {
			return err
		}
		if !addr.IsGlobalUnicast() {
			return fmt.Errorf("%s is not a global unicast address", addr)
		}
		vs.Addresses = append(vs.Addresses, addr)
	}
	if addr, found := sortAndFindDuplicate(vs.Addresses, netip.Addr.Compare); found {
		return fmt.Errorf("address %s is listed twice", addr)
	}
	return nil
}

func readClients(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	for _, text := range spec.SourceRanges {
		clients, err := iprange.Parse(string(text))
		if err != nil {
			return fmt.Errorf("sourceRanges: %w", err)
		}
		vs.SourceRanges = append(vs.SourceRanges, clients)
	}
	if len(spec.DeniedSources) > 0 {
		// The API admits a reversed range as an empty one. Refusing it would end the connections of all clients.
		vs.DeniedSources = iprange.ParseAll(spec.DeniedSources)
	}
	return nil
}

// sortAndFindDuplicate sorts list and returns its first repeated element.
func sortAndFindDuplicate[T any](list []T, compare func(a, b T) int) (duplicate T, found bool) {
	slices.SortFunc(list, compare)
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) == 0 {
			return list[i], true
		}
	}
	return duplicate, false
}

func readScheduling(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	scheduler := cmp.Or(spec.Scheduler, v1alpha1.SchedulerWeightedLeastConnection)
	hashing := false
	switch scheduler {
	case v1alpha1.SchedulerSourceHashing, v1alpha1.SchedulerMaglevHashing:
		hashing = true
	case v1alpha1.SchedulerRoundRobin, v1alpha1.SchedulerWeightedRoundRobin,
		v1alpha1.SchedulerLeastConnection, v1alpha1.SchedulerWeightedLeastConnection,
		v1alpha1.SchedulerLocalityBasedLeastConnection, v1alpha1.SchedulerLocalityBasedLeastConnectionReplications,
		v1alpha1.SchedulerDestinationHashing, v1alpha1.SchedulerShortestExpectedDelay,
		v1alpha1.SchedulerNeverQueue, v1alpha1.SchedulerWeightedFailover,
		v1alpha1.SchedulerWeightedOverflow, v1alpha1.SchedulerPowerOfTwoChoices:
	default:
		return fmt.Errorf("unknown scheduler %q", scheduler)
	}
	vs.Service.Scheduler = string(scheduler)
	for _, flag := range spec.SchedulerFlags {
		switch {
		case !hashing:
			return fmt.Errorf("scheduler %s does not support schedulerFlags", scheduler)
		case flag == v1alpha1.SchedulerFlagPort:
			vs.Service.Flags |= netstate.Port
		case flag == v1alpha1.SchedulerFlagFallback:
			vs.Service.Flags |= netstate.Fallback
		default:
			return fmt.Errorf("unknown scheduler flag %q", flag)
		}
	}
	if vs.Service.Ordered() {
		// A failed server stays in the hash table at weight 0, and its clients must not be refused.
		vs.Service.Flags |= netstate.Fallback
	}
	return nil
}

func readPersistence(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	vs.prefix4, vs.prefix6 = 32, 128
	p := spec.Persistence
	if p == nil {
		return nil
	}
	timeout := cmp.Or(p.Timeout.Duration, defaultPersistence)
	if timeout < time.Second || timeout > maxPersistence || timeout%time.Second != 0 {
		return fmt.Errorf("persistence.timeout %s must be a whole number of seconds from 1s to %s", timeout, maxPersistence)
	}
	prefix4, prefix6 := cmp.Or(p.IPv4PrefixLength, 32), cmp.Or(p.IPv6PrefixLength, 128)
	if prefix4 < 1 || prefix4 > 32 || prefix6 < 1 || prefix6 > 128 {
		return fmt.Errorf("persistence prefix lengths %d (IPv4) and %d (IPv6) are out of range", prefix4, prefix6)
	}
	vs.Service.Persistence = timeout
	vs.prefix4, vs.prefix6 = uint8(prefix4), uint8(prefix6)
	return nil
}

func readRealServers(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	for i := range spec.RealServers {
		server, err := readRealServer(&spec.RealServers[i], vs.HostMethod)
		if err != nil {
			return err
		}
		if server.Port != 0 && vs.HasFixedPorts() {
			return fmt.Errorf("real server %s cannot have a port, because of floating, endPort or persistence.scope", server.Addr)
		}
		vs.RealServers = append(vs.RealServers, server)
	}
	compare := func(a, b RealServer) int { return cmp.Or(a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port)) }
	if server, found := sortAndFindDuplicate(vs.RealServers, compare); found {
		return fmt.Errorf("real server %s is listed twice", server.Addr)
	}
	return nil
}

func readRealServer(r *v1alpha1.RealServer, method forwarding.Method) (RealServer, error) {
	addr, err := iprange.ParseAddr(string(r.Address))
	if err != nil {
		return RealServer{}, err
	}
	if r.Port < 0 || r.Port > maxPort {
		return RealServer{}, fmt.Errorf("port %d of real server %s is out of range", r.Port, addr)
	}
	if r.Port != 0 && !method.ChangesPorts {
		return RealServer{}, fmt.Errorf("real server %s sets a port, but forwarding method %s cannot change ports", addr, method.Name)
	}
	weight := int32(DefaultWeight)
	if r.Weight != nil {
		weight = *r.Weight
	}
	if weight < 0 || weight > MaxWeight {
		return RealServer{}, fmt.Errorf("weight %d of real server %s is out of range", weight, addr)
	}
	state := cmp.Or(r.State, v1alpha1.RealServerEnabled)
	if !IsState(state) {
		return RealServer{}, fmt.Errorf("real server %s has unknown state %q", addr, r.State)
	}
	return RealServer{Addr: addr, Port: uint16(r.Port), Weight: uint32(weight), State: state}, nil
}

// CountPorts returns the number of ports with the protocol.
func (vs *VirtualServer) CountPorts(protocol netstate.Protocol) int {
	count := 0
	for _, p := range vs.Ports {
		if p.Protocol == protocol {
			count++
		}
	}
	return count
}

// Addresses returns the valid addresses of a VirtualServer, sorted and without duplicates.
func Addresses(vs *v1alpha1.VirtualServer) []netip.Addr {
	addresses := make([]netip.Addr, 0, len(vs.Spec.Addresses))
	for _, text := range vs.Spec.Addresses {
		if addr, err := iprange.ParseAddr(string(text)); err == nil {
			addresses = append(addresses, addr)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses)
}

// Gateways returns the valid gateway addresses of a pool, which may be nil.
func Gateways(pool *v1alpha1.DirectorPool) (addresses []netip.Addr) {
	if pool == nil {
		return nil
	}
	for _, gateway := range pool.Spec.Gateways {
		if addr, err := iprange.ParseAddr(string(gateway.Address)); err == nil {
			addresses = append(addresses, addr)
		}
	}
	return addresses
}

const (
	// maxEntries bounds the destinations and checks of one VirtualServer. The CRD bounds each list, but memory
	// grows with their product.
	maxEntries = 1 << 18
	// bytesPerEntry is the length of a check's settings that counts as one more entry. A checkpoint repeats the
	// settings for each destination.
	bytesPerEntry = 256
)

// MaxServers returns how many real servers the VirtualServer can have, given its addresses, ports
// and checks.
func (vs *VirtualServer) MaxServers() int {
	entries := 1
	for i := range vs.Checks {
		entries += 1 + len(vs.Checks[i].Question.String())/bytesPerEntry
	}
	return maxEntries / (len(vs.Addresses) * len(vs.Ports) * entries)
}
