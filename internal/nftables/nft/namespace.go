package nft

import (
	"errors"
	"fmt"
	"time"

	"github.com/google/nftables"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// ErrNoNftables means that the kernel can't hold the guard: nf_tables or one of its
// parts is missing.
var ErrNoNftables = errors.New("the kernel has no nftables for the guard")

// Namespace is a network namespace whose nftables are read and written.
type Namespace struct {
	// NetNS is an open network namespace; 0 is the process's own.
	NetNS int
	// Timeout is how long the kernel may take for one exchange.
	Timeout time.Duration
}

// Connect opens a connection for one transaction.
func (n Namespace) Connect() (*nftables.Conn, error) {
	conn, err := nftables.New(
		nftables.WithNetNSFd(n.NetNS),
		nftables.WithSockOptions(func(conn *mdnetlink.Conn) error {
			return errors.Join(
				conn.SetDeadline(time.Now().Add(n.Timeout)), conn.SetWriteBuffer(BatchSize), conn.SetReadBuffer(answersSize),
				// An error would come with the message that it is about, for each of them.
				conn.SetOption(mdnetlink.CapAcknowledge, true),
			)
		}),
	)
	if err != nil {
		return nil, fmt.Errorf("opening nftables: %w", err)
	}
	return conn, nil
}

// OrNoNftables marks the answers of a kernel that lacks nf_tables, the inet family
// or an expression.
func OrNoNftables(err error) error {
	if IsErrno(err, unix.ENOENT, unix.EOPNOTSUPP, unix.EAFNOSUPPORT, unix.EPROTONOSUPPORT) {
		return fmt.Errorf("%w: %w", ErrNoNftables, err)
	}
	return err
}

// IsErrno says whether err is one of errnos.
func IsErrno(err error, errnos ...unix.Errno) bool {
	for _, errno := range errnos {
		if errors.Is(err, errno) {
			return true
		}
	}
	return false
}
