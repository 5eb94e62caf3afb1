package neighbor

import (
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// fakeHost answers ARP requests while it is alive.
type fakeHost struct {
	alive atomic.Bool
	// broadcasts counts the broadcast requests.
	broadcasts atomic.Int64
}

func (n *fakeHost) reply(frame []byte) []byte {
	request, err := ethernet.DecodeARP(frame)
	if err != nil {
		return nil
	}
	if request.Destination == ethernet.Broadcast {
		n.broadcasts.Add(1)
	}
	if !n.alive.Load() {
		return nil
	}
	return ethernet.ARP{
		Destination: ownMAC, Source: otherHost, Op: ethernet.ARPReply,
		SenderMAC: otherHost, SenderIP: request.TargetIP, TargetMAC: ownMAC, TargetIP: request.SenderIP,
	}.Encode()
}

func TestPollerFollowsTheLink(t *testing.T) {
	b := newFixture(t)
	target := own4.Next().Next()
	host := &fakeHost{}
	host.alive.Store(true)
	b.reply = host.reply
	p := b.Poller()
	defer p.Close()
	p.Refresh()
	var owner ethernet.MAC
	for range 2 {
		if err := p.Request(target, owner); err != nil {
			t.Fatal(err)
		}
		p.Replies(func(_ netip.Addr, sender ethernet.MAC) { owner = sender })
	}
	if n := host.broadcasts.Load(); owner != otherHost || n != 1 {
		t.Errorf("%s replied after %d broadcasts, want %s after one", owner, n, otherHost)
	}
	b.SetLink(Link{Index: 3, MAC: ownMAC})
	if index, _ := p.Refresh(); index != 0 || !errors.Is(p.Request(target, owner), ErrNotReady) {
		t.Error("the Poller is ready while its link is down")
	}
}
