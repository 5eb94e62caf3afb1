package netns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

var (
	// ErrLostReply means that the kernel did not reply in time. The operation may or may not have
	// been applied, so the caller must read the state again.
	ErrLostReply = errors.New("no reply from the kernel")
	// ErrUnsupported means that this kernel or this client cannot express an operation.
	ErrUnsupported = errors.New("not supported")
)

// BatchSize is the number of messages that SendBatch writes at once. Their acknowledgments queue
// in the socket, whose default buffer holds about 200.
const BatchSize = 64

// IsErrno reports whether err matches one of errnos.
func IsErrno(err error, errnos ...unix.Errno) bool {
	return slices.ContainsFunc(errnos, func(errno unix.Errno) bool { return errors.Is(err, errno) })
}

// Dump repeats a netlink dump until no concurrent change interrupts it. Errors start with action.
func Dump[T any](ctx context.Context, action string, dump func() ([]T, error)) ([]T, error) {
	for ctx.Err() == nil {
		list, err := dump()
		if err == nil {
			return list, nil
		}
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("%s: %w", action, err)
		}
	}
	return nil, fmt.Errorf("%s: %w", action, ctx.Err())
}

// NewHandle opens a netlink handle with the namespace's timeout. The caller closes it.
func (n *Namespace) NewHandle(protocol int) (*netlink.Handle, error) {
	handle, err := netlink.NewHandleAt(n.handle, protocol)
	if err != nil {
		return nil, fmt.Errorf("opening netlink: %w", err)
	}
	if err := handle.SetSocketTimeout(n.Timeout); err != nil {
		handle.Close()
		return nil, fmt.Errorf("setting the netlink timeout: %w", err)
	}
	return handle, nil
}

// Execute sends one request on a new socket, and returns the replies of replyType (0 for all).
func (n *Namespace) Execute(req *nl.NetlinkRequest, protocol int, replyType uint16, timeout time.Duration) ([][]byte, error) {
	socket, err := nl.GetNetlinkSocketAt(n.handle, -1, protocol)
	if err != nil {
		return nil, fmt.Errorf("opening netlink: %w", err)
	}
	defer socket.Close()
	limit := unix.NsecToTimeval(timeout.Nanoseconds())
	if err := socket.SetReceiveTimeout(&limit); err != nil {
		return nil, fmt.Errorf("setting the netlink timeout: %w", err)
	}
	req.Sockets = map[int]*nl.SocketHandle{protocol: {Socket: socket}}
	return req.Execute(protocol, replyType)
}

// SendBatch sends count messages in order and returns the kernel's result for each. The kernel
// continues after a message that it rejects. The callback appends one message to data, with number
// as its sequence number. The message must request an acknowledgment and no other reply.
func (n *Namespace) SendBatch(ctx context.Context, protocol, count int, message func(data []byte, number int) []byte) ([]error, error) {
	socket, err := n.openSocket(ctx, protocol)
	if err != nil {
		return nil, err
	}
	defer unix.Close(socket) //nolint:errcheck // every message was acknowledged or has timed out
	results := make([]error, count)
	for done := 0; done < count; {
		next := min(done+BatchSize, count)
		var data []byte
		for number := done; number < next; number++ {
			data = message(data, number)
		}
		if err := unix.Sendto(socket, data, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
			return nil, fmt.Errorf("sending changes to the kernel: %w", err)
		}
		if err := receiveAcks(socket, results, next-done); err != nil {
			return nil, err
		}
		done = next
	}
	return results, nil
}

func (n *Namespace) openSocket(ctx context.Context, protocol int) (socket int, err error) {
	err = n.Run(ctx, func() error {
		socket, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, protocol)
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("opening netlink: %w", err)
	}
	limit := unix.NsecToTimeval(n.Timeout.Nanoseconds())
	if err := unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit); err != nil {
		return 0, fmt.Errorf("setting the netlink timeout: %w", errors.Join(err, unix.Close(socket)))
	}
	return socket, nil
}

// receiveAcks reads count acknowledgments into results, indexed by sequence number. Each is a
// struct nlmsghdr followed by a negative errno.
func receiveAcks(socket int, results []error, count int) error {
	const errorLength = unix.SizeofNlMsghdr + 4
	buffer := make([]byte, 8192)
	for count > 0 {
		n, _, err := unix.Recvfrom(socket, buffer, 0)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.ENOBUFS) {
			return ErrLostReply
		}
		if err != nil {
			return fmt.Errorf("reading netlink acknowledgments: %w", err)
		}
		for data := buffer[:n]; len(data) >= errorLength; count-- {
			length := int(binary.NativeEndian.Uint32(data))
			sequence := binary.NativeEndian.Uint32(data[8:])
			if length < errorLength || int(sequence) >= len(results) {
				return fmt.Errorf("reading netlink acknowledgments: %w: %d bytes", ErrUnsupported, length)
			}
			if errno := int32(binary.NativeEndian.Uint32(data[unix.SizeofNlMsghdr:])); errno != 0 {
				results[sequence] = unix.Errno(-errno)
			}
			data = data[min((length+3)&^3, len(data)):]
		}
	}
	return nil
}
