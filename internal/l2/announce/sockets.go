package announce

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// retryInterval is the time between attempts to open a socket or join a multicast group.
const retryInterval = time.Second

// socketSpec is the desired state of a socketManager.
type socketSpec struct {
	// index identifies the interface; 0 means none.
	index    int
	families map[ethernet.Family]bool
	groups   map[netip.Addr]struct{}
}

// portUser is the consumer of a socketManager's packet sockets.
type portUser interface {
	// setPort is called after a socket was opened, and with nil before it is closed.
	setPort(ethernet.Family, ethernet.Port)
	// receive handles the next frame of a socket, and reports whether there was one.
	receive(family ethernet.Family, port ethernet.Port, buf []byte) (bool, error)
}

// socketManager keeps the packet sockets and multicast memberships of a socketSpec open, and runs a
// reader for each packet socket. Only one goroutine may call sync and close.
type socketManager struct {
	network ethernet.Network
	user    portUser
	// wake is notified when a reader has failed and sync must be called.
	wake    wakeup.Signal
	spec    socketSpec
	groups  *memberships
	readers sync.WaitGroup
	// retryAt, if not zero, is when sync must be called to retry after an error.
	retryAt time.Time

	// mu guards the fields below, which readers also change. It is acquired before the user's lock.
	mu      sync.Mutex
	ports   map[ethernet.Family]ethernet.Port
	readErr error
}

func newSocketManager(network ethernet.Network, user portUser, wake wakeup.Signal) *socketManager {
	m := &socketManager{network: network, user: user, wake: wake, ports: map[ethernet.Family]ethernet.Port{}}
	m.groups = newMemberships(func() (ethernet.Member, error) { return network.Member(m.spec.index) })
	return m
}

// sync opens and closes sockets to match spec, or the previous spec if it is nil. After an error it
// opens nothing on the same interface before retryAt. The result includes the errors of readers.
func (m *socketManager) sync(spec *socketSpec, now time.Time) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.readErr
	if err != nil {
		m.readErr, m.retryAt = nil, now.Add(retryInterval)
	}
	if spec != nil {
		if spec.index != m.spec.index {
			err = errors.Join(err, m.closeAll())
			m.retryAt = time.Time{}
		}
		m.spec = *spec
	}
	if (spec == nil && m.retryAt.IsZero()) || now.Before(m.retryAt) {
		return err
	}
	m.retryAt = time.Time{}
	if m.spec.index == 0 {
		return err
	}
	if applyErr := m.apply(); applyErr != nil {
		m.retryAt = now.Add(retryInterval)
		return errors.Join(err, applyErr)
	}
	return err
}

// close closes all sockets and waits for their readers.
func (m *socketManager) close() error {
	defer m.readers.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.closeAll()
}

func (m *socketManager) apply() (err error) {
	for _, family := range []ethernet.Family{ethernet.IPv4, ethernet.IPv6} {
		if !m.spec.families[family] {
			err = errors.Join(err, m.closePort(family))
		} else if m.ports[family] == nil {
			err = errors.Join(err, m.openPort(family))
		}
	}
	return errors.Join(err, m.groups.set(m.spec.groups))
}

func (m *socketManager) closeAll() error {
	return errors.Join(m.closePort(ethernet.IPv4), m.closePort(ethernet.IPv6), m.groups.close())
}

func (m *socketManager) openPort(family ethernet.Family) error {
	port, err := m.network.Listen(m.spec.index, family)
	if err != nil {
		return fmt.Errorf("opening the packet socket for IPv%d: %w", family, err)
	}
	m.ports[family] = port
	m.user.setPort(family, port)
	m.readers.Go(func() { m.read(family, port) })
	return nil
}

func (m *socketManager) closePort(family ethernet.Family) error {
	port := m.ports[family]
	if port == nil {
		return nil
	}
	delete(m.ports, family)
	m.user.setPort(family, nil)
	if err := port.Close(); err != nil {
		return fmt.Errorf("closing the packet socket for IPv%d: %w", family, err)
	}
	return nil
}

// read passes frames to the user until the socket is closed or fails.
func (m *socketManager) read(family ethernet.Family, port ethernet.Port) {
	buf := make([]byte, ethernet.MaxFrameLen)
	var err error
	for err == nil {
		err = port.Wait()
		for more := err == nil; more; {
			more, err = m.user.receive(family, port, buf)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ports[family] == port { // Otherwise it was closed on purpose.
		m.readErr = errors.Join(m.readErr, fmt.Errorf("reading the packet socket for IPv%d: %w", family, err), m.closePort(family))
		m.wake.Notify()
	}
}
