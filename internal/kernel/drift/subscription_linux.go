package drift

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"

	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Subscription receives the notifications of some netlink groups, except those of new neighbors.
type Subscription struct {
	protocol, netNS int
	groups          []uint32
	// conn is nil after a failure.
	conn *mdnetlink.Conn
}

// Subscribe starts to queue rtnetlink notifications. netNS is as for Watch. The caller reads the initial
// state afterward, so that it misses no change, and must then call Follow.
func Subscribe(netNS int, groups ...uint32) (*Subscription, error) {
	s := &Subscription{protocol: unix.NETLINK_ROUTE, groups: groups, netNS: netNS}
	return s, s.open()
}

func (s *Subscription) open() error {
	s.conn = nil
	conn, err := mdnetlink.Dial(s.protocol, &mdnetlink.Config{NetNS: s.netNS})
	if err != nil {
		return err
	}
	// The buffer and the filter only save work. A filter loads the message type as big-endian.
	_ = conn.SetReadBuffer(bufferBytes)
	ignored := binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, unix.RTM_NEWNEIGH))
	program, _ := bpf.Assemble([]bpf.Instruction{
		bpf.LoadAbsolute{Off: 4, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(ignored), SkipTrue: 1},
		bpf.RetConstant{Val: bufferBytes},
		bpf.RetConstant{},
	})
	_ = conn.SetBPF(program)
	for _, group := range s.groups {
		if err := conn.JoinGroup(group); err != nil {
			return errors.Join(err, conn.Close())
		}
	}
	s.conn = conn
	return nil
}

// Follow passes each notification to handle without delay, until ctx ends. After a loss it replaces the
// socket, whose queue ends in the middle of a transaction, and then calls lost.
func (s *Subscription) Follow(ctx context.Context, handle func(mdnetlink.Message), lost func()) {
	for {
		pause := retryInterval
		if s.conn != nil && errors.Is(read(ctx, s.conn, handle), unix.ENOBUFS) {
			pause = minInterval
		}
		if !wakeup.Sleep(ctx, pause) {
			return
		}
		if s.open() == nil {
			lost()
		}
	}
}

// Signal runs Follow in the background, and signals each loss and each relevant notification. The channel
// is closed when ctx ends.
func (s *Subscription) Signal(ctx context.Context, relevant func(mdnetlink.Message) bool) <-chan struct{} {
	changed := wakeup.NewSignal()
	go func() {
		defer close(changed)
		s.Follow(ctx, func(m mdnetlink.Message) {
			if relevant(m) {
				changed.Notify()
			}
		}, changed.Notify)
	}()
	return changed
}

func read(ctx context.Context, conn *mdnetlink.Conn, handle func(mdnetlink.Message)) error {
	closeConn := sync.OnceFunc(func() { _ = conn.Close() })
	defer closeConn()
	defer context.AfterFunc(ctx, closeConn)()
	for {
		messages, err := conn.Receive()
		if err != nil {
			return err
		}
		for _, m := range messages {
			handle(m)
		}
	}
}
