package announce

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// groupsPerSocket limits the groups joined on one socket. The kernel charges them to the socket's
// option memory (net.core.optmem_max), and the usual 20 KiB hold 365.
const groupsPerSocket = 200

// memberships keeps an interface in a set of multicast groups, using as many sockets as needed.
type memberships struct {
	open     func() (ethernet.Member, error)
	sockets  []*memberSocket
	socketOf map[netip.Addr]*memberSocket
}

type memberSocket struct {
	ethernet.Member
	groups int
	// full is set if the kernel rejected a group before groupsPerSocket was reached.
	full bool
}

func newMemberships(open func() (ethernet.Member, error)) *memberships {
	return &memberships{open: open, socketOf: map[netip.Addr]*memberSocket{}}
}

// set joins the groups in want and leaves all others. After an error, call it again to finish.
func (m *memberships) set(want map[netip.Addr]struct{}) error {
	var errs error
	for group, s := range m.socketOf {
		if _, ok := want[group]; !ok {
			errs = errors.Join(errs, m.leave(group, s))
		}
	}
	for group := range want {
		if m.socketOf[group] != nil {
			continue
		}
		if err := m.join(group); err != nil {
			// The remaining groups would most likely fail too.
			return errors.Join(errs, fmt.Errorf("joining %s: %w", group, err))
		}
	}
	return errs
}

func (m *memberships) leave(group netip.Addr, s *memberSocket) error {
	delete(m.socketOf, group)
	s.groups--
	s.full = false
	if err := s.Leave(group); err != nil {
		return fmt.Errorf("leaving %s: %w", group, err)
	}
	return nil
}

func (m *memberships) join(group netip.Addr) error {
	for {
		s, err := m.socketWithSpace()
		if err != nil {
			return err
		}
		err = s.Join(group)
		if err == nil {
			s.groups++
			m.socketOf[group] = s
			return nil
		}
		if s.groups == 0 {
			return err
		}
		// The socket was not empty, so it may have run out of option memory.
		s.full = true
	}
}

func (m *memberships) socketWithSpace() (*memberSocket, error) {
	for _, s := range m.sockets {
		if s.groups < groupsPerSocket && !s.full {
			return s, nil
		}
	}
	opened, err := m.open()
	if err != nil {
		return nil, fmt.Errorf("opening a socket: %w", err)
	}
	s := &memberSocket{Member: opened}
	m.sockets = append(m.sockets, s)
	return s, nil
}

// close leaves all groups.
func (m *memberships) close() error {
	var errs error
	for _, s := range m.sockets {
		errs = errors.Join(errs, s.Close())
	}
	m.sockets = nil
	clear(m.socketOf)
	return errs
}
