package neighbor

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// ReplyPort has the methods of packetsocket.Port.
type ReplyPort interface {
	ethernet.Port
	Overflowed() bool
}

// session is a set of sockets on one version of the link. Each probe has its own, so that it never
// reads frames from before its start.
type session struct {
	listen      func(index int, family ethernet.Family) (ReplyPort, error)
	ports       map[ethernet.Family]ReplyPort
	link        Link
	linkVersion uint64
	own         []netip.Prefix
}

// port returns the socket for the family of target, and opens it on first use.
func (s *session) port(target netip.Addr) (ethernet.Port, error) {
	family := ethernet.FamilyOf(target)
	if s.ports[family] == nil {
		port, err := s.listen(s.link.Index, family)
		if err != nil {
			return nil, fmt.Errorf("opening the packet socket for IPv%d: %w", family, err)
		}
		s.ports[family] = port
	}
	return s.ports[family], nil
}

// request sends a request for target. It is unicast to mac if that is not zero and the node has a
// source address, and broadcast otherwise.
func (s *session) request(target netip.Addr, mac ethernet.MAC) error {
	port, err := s.port(target)
	if err != nil {
		return err
	}
	source := ethernet.SourceFor(target, s.own)
	if source.IsValid() && !mac.IsZero() {
		return port.Send(ethernet.Directed(s.link.MAC, source, target, mac))
	}
	return port.Send(ethernet.Request(s.link.MAC, source, target))
}

// readReplies calls handle for each queued reply to this host. An error on one socket does not keep
// it from reading the other. For marked, see ethernet.HasProbeMark.
func (s *session) readReplies(handle func(target netip.Addr, sender ethernet.MAC, marked bool)) (err error) {
	for family, port := range s.ports {
		err = errors.Join(err, ethernet.Drain(port, func(frame []byte) {
			if target, sender, ok := s.parseReply(family, frame); ok {
				handle(target, sender, ethernet.HasProbeMark(frame))
			}
		}))
	}
	return err
}

// overflowed reports whether a socket has dropped a frame since the last call.
func (s *session) overflowed() (overflowed bool) {
	for _, port := range s.ports {
		overflowed = port.Overflowed() || overflowed
	}
	return overflowed
}

// parseReply returns the target and sender of a reply to this host. It ignores this host's own
// frames, which a network may reflect.
func (s *session) parseReply(family ethernet.Family, frame []byte) (target netip.Addr, sender ethernet.MAC, ok bool) {
	own := s.link.MAC
	if family == ethernet.IPv4 {
		p, err := ethernet.DecodeARP(frame)
		target, sender = p.SenderIP, p.SenderMAC
		ok = err == nil && p.Op == ethernet.ARPReply && p.Source != own && (p.Destination == own || p.TargetMAC == own)
	} else {
		p, err := ethernet.DecodeNDP(frame)
		target, sender = p.Target, p.SenderMAC()
		solicited := p.Destination == own && p.Flags&ethernet.Solicited != 0
		// The reply to a request without a source address goes to all nodes (RFC 4861, 7.2.4).
		toAll := p.To == ethernet.AllNodes && !ethernet.SourceFor(target, s.own).IsValid()
		ok = err == nil && p.Kind == ethernet.NDPAdvertisement && p.Source != own && (solicited || toAll)
	}
	return target, sender, ok && sender != own && sender.IsUnicast()
}

// close closes the sockets in the background, because the kernel waits until no CPU uses them. It
// does nothing on a nil session.
func (s *session) close() {
	if s == nil {
		return
	}
	for _, port := range s.ports {
		go func() { _ = port.Close() }()
	}
}
