// Package speaker speaks BGP and BFD. It is the only package that imports GoBGP. A Speaker never
// listens for BGP, so port 179 stays free for the network plugin, and it rejects all routes that it
// receives. Start with Start.
package speaker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/osrg/gobgp/v4/api"
	"github.com/osrg/gobgp/v4/pkg/apiutil"
	packet "github.com/osrg/gobgp/v4/pkg/packet/bgp"
	"github.com/osrg/gobgp/v4/pkg/server"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// batchSize bounds the routes of one request, during which GoBGP processes no received message.
const batchSize = 256

// Speaker advertises routes. It is not safe for concurrent use.
type Speaker struct {
	server    *server.BgpServer
	history   *history
	stopWatch context.CancelFunc
	// neighbors are as GoBGP has them.
	neighbors map[netip.Addr]bgp.Neighbor
	// ownsBFD is true once the ports of BFD have been found free. withoutBFD holds the neighbors
	// that wait for that.
	ownsBFD    bool
	withoutBFD map[netip.Addr]bool
	export     export
	// idleSince holds the neighbors that wait before their next attempt.
	idleSince map[netip.Addr]time.Time
	// restarted is Identity.Restarted until the first neighbors have been added.
	restarted bool
}

// Start returns a Speaker without neighbors. It calls changed, which must not block, when a session
// is established or fails.
func Start(ctx context.Context, id bgp.Identity, log *slog.Logger, changed func()) (*Speaker, error) {
	s := &Speaker{history: newHistory(log, changed), neighbors: map[netip.Addr]bgp.Neighbor{}, restarted: id.Restarted}
	s.export.asn = id.ASN
	s.server = server.NewBgpServer(server.LoggerOption(slog.New(handler{history: s.history}), nil))
	go s.server.Serve()
	ctx, s.stopWatch = context.WithCancel(ctx)
	err := s.server.StartBgp(ctx, &api.StartBgpRequest{Global: &api.Global{Asn: id.ASN, RouterId: id.RouterID.String(), ListenPort: -1}})
	if err == nil {
		onPeer := func(*apiutil.WatchEventMessage_PeerEvent, time.Time) { changed() }
		err = errors.Join(s.assignPolicies(ctx),
			s.server.WatchEvent(ctx, server.WatchEventMessageCallbacks{OnPeerUpdate: onPeer}, server.WatchPeer()))
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("starting BGP: %w", err)
	}
	return s, nil
}

// Close ends all sessions with a notification, so that routers remove the routes at once.
func (s *Speaker) Close() {
	s.stopWatch()
	if err := s.remove(context.Background(), slices.Collect(maps.Keys(s.neighbors))); err != nil {
		s.history.log.Warn("Failed to end the BGP sessions in order", "error", err)
	}
	s.server.Stop()
}

// CloseForRestart is Close, except that routers with graceful restart get no notification and so keep the routes.
func (s *Speaker) CloseForRestart() {
	s.stopWatch()
	ctx := context.Background()
	keepsRoutes := func(addr netip.Addr) bool { return s.neighbors[addr].RestartsGracefully() }
	others := slices.DeleteFunc(slices.Collect(maps.Keys(s.neighbors)), keepsRoutes)
	if err := errors.Join(s.remove(ctx, others), s.server.StopBgp(ctx, &api.StopBgpRequest{AllowGracefulRestart: true})); err != nil {
		s.history.log.Warn("Failed to end the BGP sessions in order", "error", err)
	}
}

// Advertise adds or replaces routes of the next hop's family.
func (s *Speaker) Advertise(attributes bgp.Attributes, routes []netip.Prefix) error {
	attributes.Communities = slices.Concat(attributes.Communities, s.export.tags(attributes))
	for batch := range slices.Chunk(routes, batchSize) {
		paths, err := pathsTo(batch)
		for _, path := range paths {
			hop, invalid := packet.NewPathAttributeMpReachNLRI(path.Family, []packet.PathNLRI{{NLRI: path.Nlri}}, attributes.NextHop)
			path.Attrs, err = append(encode(attributes), hop), errors.Join(err, invalid)
		}
		if err == nil {
			_, err = s.server.AddPath(apiutil.AddPathRequest{Paths: paths})
		}
		if err != nil {
			return fmt.Errorf("advertising routes: %w", err)
		}
	}
	return nil
}

// Withdraw removes routes, if there are any.
func (s *Speaker) Withdraw(routes []netip.Prefix) error {
	for batch := range slices.Chunk(routes, batchSize) {
		paths, err := pathsTo(batch)
		for _, path := range paths {
			path.Withdrawal = true
		}
		if err == nil {
			err = s.server.DeletePath(apiutil.DeletePathRequest{Paths: paths})
		}
		if err != nil {
			return fmt.Errorf("withdrawing routes: %w", err)
		}
	}
	return nil
}

func pathsTo(routes []netip.Prefix) ([]*apiutil.Path, error) {
	paths := make([]*apiutil.Path, len(routes))
	for i, route := range routes {
		prefix, err := packet.NewIPAddrPrefix(route)
		if err != nil {
			return nil, err
		}
		paths[i] = (&apiutil.Path{Family: packet.RF_IPv6_UC, Nlri: prefix})
		if route.Addr().Is4() {
			paths[i].Family = packet.RF_IPv4_UC
		}
	}
	return paths, nil
}

// encode returns all attributes except the next hop. GoBGP removes the local preference for another AS.
func encode(a bgp.Attributes) []packet.PathAttributeInterface {
	all := []packet.PathAttributeInterface{
		packet.NewPathAttributeOrigin(packet.BGP_ORIGIN_ATTR_TYPE_IGP),
		packet.NewPathAttributeMultiExitDisc(a.Metric), packet.NewPathAttributeLocalPref(a.LocalPreference),
	}
	var small []uint32
	var large []*packet.LargeCommunity
	for _, c := range a.Communities {
		switch len(c) {
		case 2:
			small = append(small, c[0]<<16|c[1])
		case 3:
			large = append(large, packet.NewLargeCommunity(c[0], c[1], c[2]))
		}
	}
	if len(small) > 0 {
		all = append(all, packet.NewPathAttributeCommunities(small))
	}
	if len(large) > 0 {
		all = append(all, packet.NewPathAttributeLargeCommunities(large))
	}
	return all
}
