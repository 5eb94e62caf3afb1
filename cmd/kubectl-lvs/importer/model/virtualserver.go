package model

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	maxWeight      = 65535
	maxQuorum      = 1<<24 - 1
	maxPersistence = 744 * 60 * 60
	ftpPort        = 21
)

func (b *builder) spec(s Service, ports []v1alpha1.Port) v1alpha1.VirtualServerSpec {
	spec := v1alpha1.VirtualServerSpec{DirectorPoolName: b.Pool, Addresses: []v1alpha1.IPAddress{apiAddress(s.Addr)}, Ports: ports}
	b.setScheduler(s, &spec)
	b.setPersistence(s, &spec)
	servers := b.setServers(s, &spec)
	b.setSorryServer(s, &spec)
	if len(servers) == 0 {
		b.Errorf(s.Pos, "the VirtualServer has no real servers")
		return spec
	}
	spec.HealthChecks = checkMerger{b.Report}.sharedChecks(servers, &spec)
	if slices.ContainsFunc(servers, func(r Server) bool { return r.Quiesce }) {
		spec.OnFailure = v1alpha1.OnFailureQuiesce
		if i := slices.IndexFunc(servers, func(r Server) bool { return !r.Quiesce }); i >= 0 {
			b.Warnf(servers[i].Pos, "onFailure: Quiesce applies to all real servers, including this one")
		}
	}
	if quorum := min(s.Quorum, maxQuorum); quorum > 1 {
		spec.Quorum = &v1alpha1.Quorum{MinimumWeight: intstr.FromInt32(quorum), Hysteresis: min(s.Hysteresis, quorum-1)}
		if spec.SorryServer == nil {
			b.Warnf(s.Pos, "without a sorry server, healthy real servers keep receiving connections while the quorum is lost")
		}
	}
	if spec.ForwardingMethod == v1alpha1.ForwardingMethodTUN {
		b.Warnf(s.Pos, "the real servers must accept IPIP from every director, and cannot be directors themselves")
	}
	if s.Port == ftpPort && s.Protocol == v1alpha1.ProtocolTCP {
		b.Acceptablef(s.Pos, "ftp",
			"FTP data connections are not forwarded: add the servers' passive ports with endPort, and set persistence.scope to VirtualServer")
	}
	return spec
}

func apiAddress(addr netip.Addr) v1alpha1.IPAddress { return v1alpha1.IPAddress(addr.String()) }

func (b *builder) setScheduler(s Service, spec *v1alpha1.VirtualServerSpec) {
	spec.Scheduler = v1alpha1.Scheduler(s.Scheduler)
	if !IsScheduler(s.Scheduler) {
		b.Acceptablef(s.Pos, "scheduler", "the scheduler %.40q is unknown; using wlc", s.Scheduler)
		spec.Scheduler = v1alpha1.SchedulerWeightedLeastConnection
	}
	hashing := s.Scheduler == "sh" || s.Scheduler == "mh"
	for _, flag := range s.Flags {
		switch {
		case hashing && (flag == "flag-1" || flag == s.Scheduler+"-fallback"):
			spec.SchedulerFlags = append(spec.SchedulerFlags, v1alpha1.SchedulerFlagFallback)
		case hashing && (flag == "flag-2" || flag == s.Scheduler+"-port"):
			spec.SchedulerFlags = append(spec.SchedulerFlags, v1alpha1.SchedulerFlagPort)
		default:
			b.Warnf(s.Pos, "the flag %.40q has no effect on the scheduler %s", flag, spec.Scheduler)
		}
	}
	slices.Sort(spec.SchedulerFlags)
	spec.SchedulerFlags = slices.Compact(spec.SchedulerFlags)
	if s.Scheduler == "mh" && !slices.Contains(spec.SchedulerFlags, v1alpha1.SchedulerFlagFallback) {
		b.Warnf(s.Pos, "directors always set mh-fallback")
	}
}

func (b *builder) setPersistence(s Service, spec *v1alpha1.VirtualServerSpec) {
	if s.Persistence == 0 {
		if s.Netmask != "" {
			b.Notef(s.Pos, "the netmask has no effect without persistence")
		}
		return
	}
	if s.Persistence > maxPersistence {
		b.Warnf(s.Pos, "the persistence timeout is reduced to its maximum of 31 days")
	}
	spec.Persistence = &v1alpha1.Persistence{Timeout: Seconds(min(s.Persistence, maxPersistence))}
	if len(spec.Ports) > 1 {
		spec.Persistence.Scope = v1alpha1.PersistenceScopeVirtualServer
	}
	bits, _ := strconv.Atoi(s.Netmask)
	if s.Addr.Is4() {
		bits, _ = net.IPMask(net.ParseIP(s.Netmask).To4()).Size()
	}
	switch {
	case s.Netmask == "" || bits == s.Addr.BitLen():
	case bits < 1 || bits > s.Addr.BitLen():
		b.Acceptablef(s.Pos, "persistence_granularity",
			"the persistence granularity %.40q is not imported: it must be a contiguous netmask for IPv4, or a prefix length for IPv6", s.Netmask)
	case s.Addr.Is4():
		spec.Persistence.IPv4PrefixLength = int32(bits)
	default:
		spec.Persistence.IPv6PrefixLength = int32(bits)
	}
}

// setServers sets the forwarding method and the real servers, and returns those that it accepted.
// They are sorted, as directors sort them.
func (b *builder) setServers(s Service, spec *v1alpha1.VirtualServerSpec) (accepted []Server) {
	spec.RealServers = []v1alpha1.RealServer{}
	for _, server := range slices.SortedStableFunc(slices.Values(s.Servers), func(x, y Server) int {
		return cmp.Or(x.Addr.Compare(y.Addr), cmp.Compare(x.Port, y.Port))
	}) {
		problem := b.serverProblem(s, server, spec)
		if len(accepted) == MaxServers {
			problem = fmt.Sprintf("a VirtualServer lists at most %d; use serviceName for more", MaxServers)
		}
		if problem != "" {
			b.Errorf(server.Pos, "the real server is not imported: %s", problem)
			continue
		}
		entry := v1alpha1.RealServer{Address: apiAddress(server.Addr), Port: b.serverPort(server, spec), Weight: new(min(server.Weight, maxWeight))}
		if slices.ContainsFunc(spec.RealServers, func(r v1alpha1.RealServer) bool { return r.Address == entry.Address && r.Port == entry.Port }) {
			b.Warnf(server.Pos, "the real server %s is listed twice; this entry is ignored", server.Addr)
			continue
		}
		if server.Weight > maxWeight {
			b.Acceptablef(server.Pos, "weight", "the weight is reduced to its maximum of %d; scale all weights down", maxWeight)
		}
		spec.ForwardingMethod = server.Method
		spec.RealServers = append(spec.RealServers, entry)
		accepted = append(accepted, server)
	}
	return accepted
}

func (b *builder) serverProblem(s Service, server Server, spec *v1alpha1.VirtualServerSpec) string {
	switch {
	case server.Addr.IsLoopback() || server.Addr == s.Addr:
		return fmt.Sprintf("%s stands for the director itself; use a director's own address with DR, or a pod", server.Addr)
	case !usable(server.Addr):
		return fmt.Sprintf("%s is not a global unicast address", server.Addr)
	case b.vips[server.Addr]:
		return fmt.Sprintf("%s is also a VIP", server.Addr)
	case server.Addr.Is4() != s.Addr.Is4():
		return fmt.Sprintf("%s is not in the address family of the VIP", server.Addr)
	case spec.ForwardingMethod != "" && spec.ForwardingMethod != server.Method:
		return fmt.Sprintf("it uses %s, and all servers of this VirtualServer must use %s", server.Method, spec.ForwardingMethod)
	}
	return ""
}

// serverPort returns the port to which connections are translated, or 0.
func (b *builder) serverPort(server Server, spec *v1alpha1.VirtualServerSpec) int32 {
	switch port := singlePort(spec); {
	case server.Port == 0 || server.Port == port:
	case server.Method != v1alpha1.ForwardingMethodNAT:
		b.Warnf(server.Pos, "%s cannot change ports: connections keep their port instead of going to %d, as they do today", server.Method, server.Port)
	case port == 0:
		b.Acceptablef(server.Pos, "server-ports",
			"port %d is not imported: a VirtualServer with several ports keeps the port that the client used", server.Port)
	default:
		return server.Port
	}
	return 0
}

func (b *builder) setSorryServer(s Service, spec *v1alpha1.VirtualServerSpec) {
	if s.Sorry == nil {
		return
	}
	address, problem := apiAddress(s.Sorry.Addr), b.serverProblem(s, *s.Sorry, spec)
	if slices.ContainsFunc(spec.RealServers, func(r v1alpha1.RealServer) bool { return r.Address == address }) {
		problem = "it is also a real server; consider whenAllFail: Overrule"
	}
	if s.Sorry.Addr.IsLoopback() {
		problem = "it cannot follow the active director, so clients get no fallback; " +
			"replace the loopback address with that of a host, or with DR of one director"
	}
	if problem != "" {
		b.Acceptablef(s.Sorry.Pos, "sorry_server", "the sorry server is not imported: %s", problem)
		return
	}
	spec.ForwardingMethod, spec.SorryServer = s.Sorry.Method, &v1alpha1.SorryServer{Address: address, Port: b.serverPort(*s.Sorry, spec)}
}

// hosts returns the addresses of the real servers and the sorry server.
func hosts(spec *v1alpha1.VirtualServerSpec) (addresses []netip.Addr) {
	for _, server := range spec.RealServers {
		if server.Address != UnknownAddress {
			addresses = append(addresses, netip.MustParseAddr(string(server.Address)))
		}
	}
	if spec.SorryServer != nil {
		addresses = append(addresses, netip.MustParseAddr(string(spec.SorryServer.Address)))
	}
	return addresses
}
