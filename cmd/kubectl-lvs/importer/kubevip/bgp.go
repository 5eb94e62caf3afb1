package kubevip

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

const (
	defaultASN = 65000
	maxASN     = math.MaxUint32 - 1
	maxPeers   = 32
)

// mode returns how clients find a container's VIPs. With BGP, kube-vip puts a VIP on an interface such as lo. Linux
// then answers ARP for it, and the hosts of its network rely on that.
func (s *settings) mode() v1alpha1.AnnounceBy {
	if s == nil || !s.enabled("bgp_enable") {
		return v1alpha1.AnnounceL2
	}
	return v1alpha1.AnnounceBoth
}

func (r *reader) addBGP(s *settings) {
	bgp := &v1alpha1.BGP{LocalASN: s.number("bgp_as", defaultASN, 1, maxASN)}
	holdTime := model.Seconds(int(s.number("bgp_hold_time", 0, 3, 240)))
	if holdTime.Duration == 0 {
		r.Notef(s.at("bgp_enable"), "the peers get the default hold time of 9 s, which is shorter than kube-vip's")
	}
	for _, peer := range r.peersOf(s) {
		if slices.ContainsFunc(bgp.Peers, func(other v1alpha1.BGPPeer) bool { return other.Address == peer.Address }) {
			r.Warnf(s.at("bgp_peers"), "the peer %s is defined twice; its first definition is imported", peer.Address)
			continue
		}
		if len(bgp.Peers) == maxPeers {
			r.Acceptablef(s.at("bgp_peers"), "bgp-peers", "only the first %d peers are imported", maxPeers)
			break
		}
		peer.Name = fmt.Sprintf("peer-%d", len(bgp.Peers)+1)
		peer.HoldTime = holdTime
		if peer.PasswordKey != "" {
			peer.PasswordKey = peer.Name
			r.Warnf(s.pos, "the password for %s is not copied; store it as the key %s of the Secret %s in the operator's namespace",
				peer.Address, peer.Name, v1alpha1.BGPSecret)
		}
		bgp.Peers = append(bgp.Peers, peer)
	}
	for _, name := range []string{"bgp_sourceif", "bgp_sourceip"} {
		if s.has(name) {
			r.Warnf(s.at(name), "%s is not imported: the kernel chooses the source address, unless you set bgp.peers[].sourceNetwork", name)
		}
	}
	switch {
	case len(bgp.Peers) == 0:
		r.Errorf(s.at("bgp_enable"), "BGP is not imported, so the VIPs get no routes: the input has no valid peer; set pool.bgp")
	case r.config.Pool.BGP == nil:
		r.config.Pool.BGP = bgp
	case !reflect.DeepEqual(r.config.Pool.BGP, bgp):
		r.Acceptablef(s.pos, "bgp-peers",
			"these BGP settings are not imported: they differ from the first kube-vip's; add the peers with a nodeSelector")
	}
}

// peersOf returns unnamed peers. Any PasswordKey only marks that the peer has a password.
func (r *reader) peersOf(s *settings) (peers []v1alpha1.BGPPeer) {
	var entries []string
	if list := s.text("bgp_peers"); list != "" {
		entries = strings.Split(list, ",")
	}
	for i, entry := range entries {
		if entry == "" {
			continue
		}
		peer, err := parsePeer(strings.TrimSpace(entry))
		if err != nil {
			r.Errorf(s.at("bgp_peers"), "entry %d of bgp_peers is not imported: %v", i+1, err)
			continue
		}
		peers = append(peers, peer)
	}
	address := s.text("bgp_peeraddress")
	if address == "" {
		return peers
	}
	peer, err := parsePeer(fmt.Sprintf("[%s]:%d::%t", address, s.number("bgp_peeras", defaultASN, 1, maxASN), s.enabled("bgp_multihop")))
	if err != nil {
		r.Errorf(s.at("bgp_peeraddress"), "bgp_peeraddress is not imported: %v", err)
		return peers
	}
	if s.has("bgp_peerpass") {
		peer.PasswordKey = "set"
	}
	return append(peers, peer)
}

// parsePeer parses ADDRESS:AS[:PASSWORD[:MULTIHOP[:PORT[:MPBGP[:BFD]]]]]. Errors quote nothing, because of the password.
func parsePeer(text string) (peer v1alpha1.BGPPeer, err error) {
	address, rest, _ := strings.Cut(text, ":")
	if strings.HasPrefix(text, "[") {
		address, rest, _ = strings.Cut(text[1:], "]:")
	}
	var fields [6]string
	copy(fields[:], strings.Split(rest, ":"))
	addr, _ := netip.ParseAddr(address)
	asn, asnErr := strconv.ParseUint(fields[0], 10, 32)
	multihop, multihopErr := strconv.ParseBool(cmp.Or(fields[2], "false"))
	port, portErr := strconv.ParseUint(cmp.Or(fields[3], "0"), 10, 16)
	switch {
	case !addr.IsGlobalUnicast() || addr.Zone() != "":
		return peer, errors.New("a peer needs a global unicast address, not an interface, a name or a variable")
	case cmp.Or(asnErr, multihopErr, portErr) != nil || asn == 0 || asn > maxASN:
		return peer, errors.New("it is not ADDRESS:AS[:PASSWORD[:MULTIHOP[:PORT]]]")
	}
	peer = v1alpha1.BGPPeer{Address: v1alpha1.IPAddress(addr.Unmap().String()), ASN: int64(asn), Port: int32(port)}
	if fields[1] != "" {
		peer.PasswordKey = "set"
	}
	if multihop {
		peer.Hops = math.MaxUint8
	}
	if fields[4] != "" {
		peer.Families = []v1alpha1.BGPFamily{v1alpha1.BGPFamilyIPv4, v1alpha1.BGPFamilyIPv6}
	}
	peer.BFD, err = parseBFD(fields[5])
	return peer, err
}

// parseBFD parses ENABLED;RECEIVE;TRANSMIT;MULTIPLIER. Directors use the longer interval in both directions.
func parseBFD(text string) (*v1alpha1.BFD, error) {
	var fields [4]string
	copy(fields[:], strings.Split(text, ";"))
	enabled, err := strconv.ParseBool(cmp.Or(fields[0], "false"))
	receive, receiveErr := strconv.Atoi(cmp.Or(fields[1], "300"))
	transmit, transmitErr := strconv.Atoi(cmp.Or(fields[2], "300"))
	multiplier, multiplierErr := strconv.Atoi(cmp.Or(fields[3], "3"))
	if err == nil && !enabled {
		return nil, nil
	}
	interval := max(receive, transmit)
	if cmp.Or(err, receiveErr, transmitErr, multiplierErr) != nil || interval < 50 || interval > 10_000 || multiplier < 2 || multiplier > 50 {
		return nil, errors.New("BFD needs intervals from 50 to 10000 ms, and a multiplier from 2 to 50")
	}
	bfd := &v1alpha1.BFD{Multiplier: int32(multiplier)}
	bfd.Interval.Duration = time.Duration(interval) * time.Millisecond
	return bfd, nil
}

// setAnnouncements keeps the mode of each VIP. With BGP, directors would otherwise use both ways for all.
func (r *reader) setAnnouncements() {
	bgp := r.config.Pool.BGP
	if bgp == nil {
		return
	}
	add := func(s *settings, addresses []v1alpha1.AddressRange) {
		policy := v1alpha1.BGPRange{Addresses: addresses, Announce: s.mode()}
		bgp.Ranges = append(bgp.Ranges, policy)
		for _, a := range addresses {
			if policy.Announce != v1alpha1.AnnounceL2 {
				model.ReportUnreached(r.Report, s.at("bgp_enable"), bgp, policy, a)
			}
		}
	}
	if r.controlPlane != nil {
		add(r.controlPlane, []v1alpha1.AddressRange{v1alpha1.AddressRange(r.config.Chart.ControlPlane.String())})
	}
	for _, rule := range r.config.Pool.Allow {
		if rule.Egress != v1alpha1.PermissionAllowed {
			add(r.services, rule.Addresses)
			continue
		}
		// Replies need the route before any pod is ready. The first matching range applies.
		policy := v1alpha1.BGPRange{Addresses: rule.Addresses, Announce: r.services.mode(), Withdraw: v1alpha1.WithdrawNever}
		if policy.Announce != v1alpha1.AnnounceL2 {
			bgp.Ranges = slices.Insert(bgp.Ranges, 0, policy)
		}
	}
	if r.services.mode() != v1alpha1.AnnounceL2 {
		// kube-vip withdraws the route of a Service without endpoints.
		bgp.Withdraw = v1alpha1.WithdrawWhenUnavailable
	}
}
