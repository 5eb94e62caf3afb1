package nft

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/nftables"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// ErrNoNftables means that the kernel lacks nf_tables or one of its required modules.
var ErrNoNftables = errors.New("the kernel lacks required nftables support")

// Namespace gives access to the nftables of a network namespace.
type Namespace struct {
	// NetNS is the file descriptor of the namespace, or 0 for that of the calling thread.
	NetNS int
	// Timeout limits each exchange with the kernel.
	Timeout time.Duration
}

// Connect opens a connection for one transaction.
func (n Namespace) Connect() (*nftables.Conn, error) { return n.connect() }

// Session opens a connection for many reads, and for transactions until one fails. Connect opens a socket for
// each request, and closing one can wait for an RCU grace period.
func (n Namespace) Session() (conn *nftables.Conn, done func(), err error) {
	const timeouts = 3
	n.Timeout *= timeouts
	conn, err = n.connect(nftables.AsLasting())
	if err != nil {
		// Without netfilter, callers expect the error from their first request.
		conn, err = n.connect()
	}
	return conn, func() { _ = conn.CloseLasting() }, err
}

func (n Namespace) connect(options ...nftables.ConnOption) (*nftables.Conn, error) {
	options = append(options,
		nftables.WithNetNSFd(n.NetNS),
		nftables.WithSockOptions(func(conn *mdnetlink.Conn) error {
			return errors.Join(
				conn.SetDeadline(time.Now().Add(n.Timeout)), conn.SetWriteBuffer(MaxBatchBytes), conn.SetReadBuffer(receiveBufferBytes),
				// Keep errors from quoting the messages that caused them.
				conn.SetOption(mdnetlink.CapAcknowledge, true),
			)
		}),
	)
	conn, err := nftables.New(options...)
	if err != nil {
		return nil, fmt.Errorf("opening nftables: %w", err)
	}
	return conn, nil
}

// Dial opens a raw netfilter socket, for requests that the nftables library does not support.
func (n Namespace) Dial() (*mdnetlink.Conn, error) {
	conn, err := mdnetlink.Dial(unix.NETLINK_NETFILTER, &mdnetlink.Config{NetNS: n.NetNS})
	if err != nil {
		return nil, fmt.Errorf("opening a netfilter socket: %w", err)
	}
	return conn, nil
}

// HasSet reports whether a set exists. Use it to test for a table too, because the library discards
// the errno of a failed dump.
func HasSet(conn *nftables.Conn, set *nftables.Set) bool {
	_, err := conn.GetSetByName(set.Table, set.Name)
	return err == nil
}

// FindSet is HasSet for a caller that must not mistake a failed request for a missing set.
func FindSet(conn *nftables.Conn, set *nftables.Set) (found bool, _ error) {
	_, err := conn.GetSetByName(set.Table, set.Name)
	if err != nil && !isAbsent(err) {
		return false, fmt.Errorf("looking up the set %s of the nftables table %s: %w", set.Name, set.Table.Name, err)
	}
	return err == nil, nil
}

// isAbsent reports whether a lookup failed because the object or nf_tables is missing. See HasNFTables for EINVAL.
func isAbsent(err error) bool { return IsUnsupported(err) || IsErrno(err, unix.EINVAL) }

// DeleteTableOf deletes the table of a set, if the set exists. Even a failed transaction costs an RCU grace period.
func (n Namespace) DeleteTableOf(set *nftables.Set) error {
	conn, err := n.Connect()
	if err != nil {
		return err
	}
	if found, err := FindSet(conn, set); !found {
		return err
	}
	conn.DelTable(set.Table)
	if err := conn.Flush(); err != nil && !IsErrno(err, unix.ENOENT) {
		return fmt.Errorf("removing the nftables table %s: %w", set.Table.Name, err)
	}
	return nil
}

// Attribute returns the value of the first netlink attribute of a type, or nil.
func Attribute(data []byte, kind uint16) []byte {
	attributes, err := mdnetlink.NewAttributeDecoder(data)
	for err == nil && attributes.Next() {
		if attributes.Type() == kind {
			return attributes.Bytes()
		}
	}
	return nil
}

// IsUnsupported reports whether err is how a kernel responds if it lacks nf_tables, the inet family
// or an expression. A missing table or set causes the same error.
func IsUnsupported(err error) bool {
	return IsErrno(err, unix.ENOENT, unix.EOPNOTSUPP, unix.EAFNOSUPPORT, unix.EPROTONOSUPPORT)
}

// WrapUnsupported adds ErrNoNftables to an error for which IsUnsupported is true.
func WrapUnsupported(err error) error {
	if IsUnsupported(err) {
		return fmt.Errorf("%w: %w", ErrNoNftables, err)
	}
	return err
}

// IsErrno reports whether err wraps one of errnos.
func IsErrno(err error, errnos ...unix.Errno) bool {
	return slices.ContainsFunc(errnos, func(errno unix.Errno) bool { return errors.Is(err, errno) })
}
