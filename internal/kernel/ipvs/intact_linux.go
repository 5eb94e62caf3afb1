package ipvs

import (
	"context"
	"encoding/binary"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The socket options IP_VS_SO_GET_INFO and IP_VS_SO_GET_SERVICE (linux/ip_vs.h). They know only IPv4,
// but cost a fraction of a netlink request.
const (
	getInfo    = 64 + 1024 + 64 + 1
	getService = getInfo + 2
)

// unknownCount means that the services must be counted again.
const unknownCount = -1

// Intact reports whether a service exists and the number of services has not dropped since the
// previous call. It is meant for polling, as IPVS sends no notifications, and its cost is constant.
// The count includes services of other owners, but not IPv6 services.
func (t *Table) Intact(ctx context.Context, k netstate.ServiceKey) (bool, error) {
	if !t.hasIPv4Service(ctx, k) {
		if _, exists, err := t.readService(ctx, k); err != nil || !exists {
			return false, err
		}
	}
	var info [12]byte // struct ip_vs_getinfo
	if t.info.get(ctx, t.ns, getInfo, info[:]) != nil {
		return true, nil //nolint:nilerr // without the count, the service's existence is the result
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.serviceCount
	t.serviceCount = int(binary.NativeEndian.Uint32(info[8:]))
	return t.serviceCount >= before, nil
}

// hasIPv4Service returns true only if an IPv4 service is known to exist.
func (t *Table) hasIPv4Service(ctx context.Context, k netstate.ServiceKey) bool {
	mark := t.marks.MarkOf(k)
	if !k.Key.Addr.Is4() || k.Marked && mark == 0 {
		return false
	}
	var entry [104]byte // struct ip_vs_service_entry
	binary.NativeEndian.PutUint16(entry[0:], uint16(k.Protocol))
	copy(entry[4:], k.Key.Addr.AsSlice())
	binary.BigEndian.PutUint16(entry[8:], k.Port)
	binary.NativeEndian.PutUint32(entry[12:], mark)
	return t.info.get(ctx, t.ns, getService, entry[:]) == nil
}

// infoSocket is opened on first use, and is safe for concurrent use.
type infoSocket struct {
	mu           sync.Mutex
	fd           int
	open, closed bool
}

// get reads a socket option into value, which also holds the request.
func (s *infoSocket) get(ctx context.Context, ns *netns.Namespace, option uintptr, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return errClosed
	}
	if !s.open {
		err := ns.Run(ctx, func() (err error) {
			s.fd, err = unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
			return err
		})
		s.open = err == nil
		if !s.open {
			return err
		}
	}
	length := uint32(len(value))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(s.fd), unix.IPPROTO_IP, option,
		uintptr(unsafe.Pointer(unsafe.SliceData(value))), uintptr(unsafe.Pointer(&length)), 0)
	if errno != 0 {
		return errno
	}
	return ctx.Err()
}

func (s *infoSocket) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open {
		_ = unix.Close(s.fd)
	}
	s.open, s.closed = false, true
}
