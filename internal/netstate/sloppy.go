package netstate

// BlocksSloppyMode reports whether a service has a connection limit that only sloppy mode would let packets of a protocol
// bypass. A pool without BGP then keeps that mode off.
func (s State) BlocksSloppyMode(protocol Protocol) bool {
	for k := range s.Guard {
		if !k.Limits() || k.Protocol != protocol {
			continue
		}
		_, shielded := s.Guard[GuardKey{VIP: k.VIP, Protocol: protocol, Port: k.Port, EndPort: k.EndPort, Stateful: true}]
		_, proxied := s.Guard[GuardKey{VIP: k.VIP, Protocol: protocol, Port: k.Port, EndPort: k.EndPort, Proxied: true}]
		service, _ := s.ServiceAt(Key{Addr: k.VIP}, protocol, k.Port)
		if !shielded && !proxied && !s.Services[service].Stateless() {
			return true
		}
	}
	return false
}
