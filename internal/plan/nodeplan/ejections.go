package nodeplan

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// ejectable returns the pods that passive failure detection watches, if it can eject any.
func (s *Service) ejectable() (servers ejection.Service) {
	for _, pod := range s.Pods {
		if s.Ejects && len(s.Ports) == 0 && s.Key.Protocol == netstate.TCP && pod.effectiveRank() == Serving {
			path := netstate.Path{To: netip.AddrPortFrom(pod.Addr, pod.Port), Via: pod.Addr}
			servers = append(servers, ejection.Server{Key: s.keyOf(pod), Path: path, Checks: pod.Checks, Pod: true})
		}
	}
	if ejection.Max(len(servers)) == 0 {
		return nil
	}
	return servers
}

// addEjectable records the service's ejectable pods, and returns those that get no new connections.
func (p *Plan) addEjectable(s *Service) []netstate.DestinationKey {
	servers := s.ejectable()
	keys := make([]netstate.DestinationKey, len(servers))
	for i, server := range servers {
		keys[i] = server.Key
		p.Ejectable[server.Path.To] = append(p.Ejectable[server.Path.To], servers)
	}
	return s.Ejected.Limit(keys)
}

func (s *Service) keyOf(pod Pod) netstate.DestinationKey {
	return netstate.DestinationKey{Service: s.Key, Addr: pod.Addr, Port: pod.Port}
}
