package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Waits count polls instead of elapsed time, so that a pause of the test host does not use them up.
const (
	maxPolls     = 1500
	pollInterval = 20 * time.Millisecond
)

// network connects directors on loopback, and can drop traffic between them.
type network struct {
	t    *testing.T
	port uint16

	mu  sync.Mutex
	cut map[[2]netip.Addr]bool
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	// A port that is free on one loopback address is most likely free on the others.
	l, err := net.Listen("tcp", netip.AddrPortFrom(addrOf(250), 0).String())
	if err != nil {
		t.Fatal(err)
	}
	port := l.Addr().(*net.TCPAddr).AddrPort().Port()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return &network{t: t, port: port, cut: map[[2]netip.Addr]bool{}}
}

// setCut blocks or unblocks traffic in one direction.
func (s *network) setCut(cut bool, from, to netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut[[2]netip.Addr{from, to}] = cut
}

func (s *network) isCut(from, to netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut[[2]netip.Addr{from, to}]
}

// cutTransport drops packets and fails connections where the network is cut.
type cutTransport struct {
	memberlist.NodeAwareTransport
	network *network
	addr    netip.Addr
}

func (c cutTransport) cut(to memberlist.Address) bool {
	addr, err := netip.ParseAddrPort(to.Addr)
	return err == nil && c.network.isCut(c.addr, addr.Addr())
}

func (c cutTransport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if c.cut(to) {
		return time.Now(), nil
	}
	return c.NodeAwareTransport.WriteToAddress(b, to)
}

func (c cutTransport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if c.cut(to) {
		return nil, errors.New("cut")
	}
	return c.NodeAwareTransport.DialAddressTimeout(to, timeout)
}

// director is a running Gossip.
type director struct {
	*Gossip
	t       *testing.T
	node    string
	addr    netip.Addr
	changed wakeup.Signal
	end     context.CancelFunc
	ended   chan struct{}

	mu         sync.Mutex
	faultCount int
}

// addrOf returns director i's address, in a loopback range that is unique to this process.
func addrOf(i int) netip.Addr {
	pid := os.Getpid()
	return netip.AddrFrom4([4]byte{127, byte(pid>>8)%250 + 1, byte(pid), byte(i)})
}

func nodeOf(i int) string { return fmt.Sprintf("lb-%d", i) }

// start starts director i of n, with all others as its peers.
func (s *network) start(i, n int, change func(*Config)) *director {
	s.t.Helper()
	d := &director{t: s.t, node: nodeOf(i), addr: addrOf(i), changed: wakeup.NewSignal(), ended: make(chan struct{})}
	cfg := Config{
		Node: d.node, Instance: d.node + "-1", Pool: "default", Bind: d.addr, Port: s.port, Keys: keyList("a"),
		Wake:    wakeup.NewSignal(),
		Changed: d.changed.Notify,
		Count: func(e Event) {
			d.mu.Lock()
			defer d.mu.Unlock()
			if e == Fault {
				d.faultCount++
			}
		},
		Log: slog.New(slog.DiscardHandler),
		Listen: func(addr netip.AddrPort) (memberlist.NodeAwareTransport, error) {
			transport, err := listen(addr)
			return cutTransport{transport, s, d.addr}, err
		},
	}
	if change != nil {
		change(&cfg)
	}
	var err error
	if d.Gossip, err = New(cfg); err != nil {
		s.t.Fatal(err)
	}
	var peers []Peer
	for j := range n {
		if j+1 != i {
			peers = append(peers, Peer{nodeOf(j + 1), addrOf(j + 1)})
		}
	}
	d.SetPeers(peers)
	d.PublishState(State{APIReachable: true})
	var ctx context.Context
	ctx, d.end = context.WithCancel(context.WithoutCancel(s.t.Context()))
	go (&liveness.Loop{Now: time.Now, Gossip: d.Gossip, Wake: cfg.Wake}).Run(ctx)
	go func() {
		defer close(d.ended)
		if err := d.Run(ctx); err != nil {
			s.t.Errorf("%s: %v", d.node, err)
		}
	}()
	s.t.Cleanup(d.stop)
	return d
}

func (d *director) stop() {
	d.end()
	<-d.ended
}

func (d *director) faults() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.faultCount
}

// await waits until the director's view satisfies a condition.
func (d *director) await(what string, matches func(View) bool) View {
	d.t.Helper()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for poll := 0; ; {
		v := d.View()
		if matches(v) {
			return v
		}
		select {
		case <-d.changed:
		case <-ticker.C:
			poll++
		}
		if poll == maxPolls {
			d.t.Fatalf("%s timed out waiting until %s: %+v", d.node, what, v.Members)
		}
	}
}

// sees matches a live member whose direct messages claim the epoch, or nothing if that is 0.
func sees(node string, epoch int64) func(View) bool {
	return func(v View) bool {
		m, _ := v.Member(node)
		claimed := int64(0)
		if len(m.State.Claims) > 0 {
			claimed = m.State.Claims[0].Epoch
		}
		return m.Liveness.Running() && !m.LastSeen.IsZero() && !m.Relayed && claimed == epoch
	}
}

func isDead(node string) func(View) bool {
	return func(v View) bool { m, _ := v.Member(node); return m.Liveness.Is(liveness.Dead) }
}

func isSilent(node string) func(View) bool {
	return func(v View) bool { m, _ := v.Member(node); return m.Liveness.Lost() }
}

func claiming(epoch int64) State {
	return State{Claims: []Claim{{Group: 0, Epoch: epoch, Confirmed: true}}}
}
