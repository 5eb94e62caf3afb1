package speaker

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	packet "github.com/osrg/gobgp/v4/pkg/packet/bgp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// restartCapability is the content of the graceful restart capability. Forwarding has the F bit of each family.
type restartCapability struct {
	Seconds                 uint16
	Restarted, Notification bool
	Forwarding              []bool
}

// helperRouter is a router that supports graceful restart, and that never sends End-of-RIB.
type helperRouter struct {
	*net.TCPListener
	neighbor bgp.Neighbor
	deadline time.Time
}

func newHelperRouter(t *testing.T, restartTime time.Duration) helperRouter {
	t.Helper()
	r := helperRouter{TCPListener: must(net.ListenTCP("tcp", &net.TCPAddr{IP: local.AsSlice()})), deadline: time.Now().Add(time.Minute)}
	t.Cleanup(func() { _ = r.Close() })
	must(0, r.SetDeadline(r.deadline))
	r.neighbor.Peer = bgp.Peer{
		Name: "router", Address: local, Port: netip.MustParseAddrPort(r.Addr().String()).Port(), ASN: 64512,
		Families: bgp.IPv4 | bgp.IPv6, HoldTime: 4 * time.Minute, RestartTime: restartTime,
	}
	return r
}

// establish accepts a session and waits for its first route. It returns the speaker's capability, or nil.
func (r helperRouter) establish(t *testing.T) (conn net.Conn, got *restartCapability) {
	t.Helper()
	conn = must(r.Accept())
	t.Cleanup(func() { _ = conn.Close() })
	must(0, conn.SetDeadline(r.deadline))
	for _, parameter := range nextMessage(t, conn, packet.BGP_MSG_OPEN).(*packet.BGPOpen).OptParams {
		for _, capability := range parameter.(*packet.OptionParameterCapability).Capability {
			if c, ok := capability.(*packet.CapGracefulRestart); ok {
				got = &restartCapability{Seconds: c.Time, Restarted: c.Flags&0x8 != 0, Notification: c.Flags&0x4 != 0}
				for _, family := range c.Tuples {
					got.Forwarding = append(got.Forwarding, family.Flags&0x80 != 0)
				}
			}
		}
	}
	offer := packet.NewOptionParameterCapability([]packet.ParameterCapabilityInterface{
		packet.NewCapFourOctetASNumber(64512), packet.NewCapGracefulRestart(false, true, 120, nil),
	})
	send(conn, must(packet.NewBGPOpenMessage(64512, 240, own.Next(), []packet.OptionParameterInterface{offer})))
	send(conn, packet.NewBGPKeepAliveMessage())
	if update := nextMessage(t, conn, packet.BGP_MSG_UPDATE).(*packet.BGPUpdate); len(update.NLRI) != len(routes) {
		t.Errorf("the first UPDATE is %v, want the routes before End-of-RIB", update)
	}
	return conn, got
}

// endsWithCease reads until the speaker closes the connection.
func endsWithCease(conn net.Conn) bool {
	cease := must(packet.NewBGPNotificationMessage(packet.BGP_ERROR_CEASE, packet.BGP_ERROR_SUB_PEER_DECONFIGURED, nil).Serialize())
	return bytes.HasSuffix(must(io.ReadAll(conn)), cease)
}

func startWithRoutes(t *testing.T, restarted bool, neighbors ...bgp.Neighbor) *Speaker {
	t.Helper()
	s := must(Start(t.Context(), bgp.Identity{ASN: 64513, RouterID: own, Restarted: restarted}, slog.New(slog.DiscardHandler), func() {}))
	must(0, s.Advertise(bgp.Attributes{NextHop: own}, routes))
	must(0, s.SetNeighbors(t.Context(), neighbors))
	return s
}

// With GoBGP's own deferral time, a restarted speaker would send its routes after the router's deadline.
func TestGracefulRestart(t *testing.T) {
	t.Parallel()
	fresh := &restartCapability{Seconds: 90, Forwarding: []bool{false, false}}
	restarted := &restartCapability{Seconds: 90, Restarted: true, Forwarding: []bool{true, true}}
	for name, tc := range map[string]struct {
		restartTime time.Duration
		restarted   bool
		end         func(*Speaker)
		want        *restartCapability
		wantCease   bool
	}{
		"first start":   {90 * time.Second, false, (*Speaker).CloseForRestart, fresh, false},
		"restart":       {90 * time.Second, true, (*Speaker).CloseForRestart, restarted, false},
		"node removed":  {90 * time.Second, false, (*Speaker).Close, fresh, true},
		"not requested": {0, true, (*Speaker).CloseForRestart, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			router := newHelperRouter(t, tc.restartTime)
			s := startWithRoutes(t, tc.restarted, router.neighbor)
			conn, got := router.establish(t)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("the capability (-want +got):\n%s", diff)
			}
			tc.end(s)
			if ceased := endsWithCease(conn); ceased != tc.wantCease {
				t.Errorf("the session ended with Cease: %t, want %t", ceased, tc.wantCease)
			}
		})
	}
}

// The router has no routes to keep when the setting changes, so the new session must not claim a restart.
func TestGracefulRestartIsSwitchedInANewSession(t *testing.T) {
	t.Parallel()
	router := newHelperRouter(t, 0)
	s := startWithRoutes(t, true, router.neighbor)
	defer s.Close()
	conn, _ := router.establish(t)
	for _, want := range []*restartCapability{{Seconds: 90, Forwarding: []bool{false, false}}, nil} {
		router.neighbor.RestartTime = 90*time.Second - router.neighbor.RestartTime
		must(0, s.SetNeighbors(t.Context(), []bgp.Neighbor{router.neighbor}))
		if !endsWithCease(conn) {
			t.Error("the previous session ended without Cease")
		}
		var got *restartCapability
		conn, got = router.establish(t)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the capability (-want +got):\n%s", diff)
		}
	}
}
