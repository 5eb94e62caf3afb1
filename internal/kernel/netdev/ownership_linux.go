package netdev

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// NodeAddresses are the addresses of all links, from one dump. Its other maps are keyed by link index.
type NodeAddresses struct {
	// VIPs are the /32 and /128 addresses of netstate.DummyLink.
	VIPs map[netip.Addr]struct{}
	// Copies are the VIPs that a director has added to other links.
	Copies map[int][]netip.Addr
	// Foreign are the VIPs that another program has added to other links. They are never deleted.
	Foreign map[int][]netip.Prefix
	// Own are all addresses except the /32 and /128 of a VIP.
	Own map[int][]netip.Prefix
	// Ranks has the ranks of Own.
	Ranks map[int]netstate.AddressRanks
}

// NodeAddresses lists all addresses and separates the VIPs from the node's own.
func (l *Links) NodeAddresses(ctx context.Context) (NodeAddresses, error) {
	dummy, err := l.Resolve(netstate.DummyLink)
	if err != nil {
		return NodeAddresses{}, err
	}
	list, err := l.ListAddresses(ctx, nil)
	if err != nil {
		return NodeAddresses{}, err
	}
	all := NodeAddresses{
		VIPs: map[netip.Addr]struct{}{}, Copies: map[int][]netip.Addr{}, Foreign: map[int][]netip.Prefix{},
		Own: map[int][]netip.Prefix{}, Ranks: map[int]netstate.AddressRanks{},
	}
	for _, a := range list {
		if prefix := prefixOf(a); a.LinkIndex == dummy.Index && prefix.IsSingleIP() {
			all.VIPs[prefix.Addr()] = struct{}{}
		}
	}
	for _, a := range list {
		if a.LinkIndex != dummy.Index {
			all.add(a.LinkIndex, prefixOf(a), a.Flags)
		}
	}
	l.foreign.byLink.Store(&all.Foreign)
	return all, nil
}

func (n NodeAddresses) add(link int, prefix netip.Prefix, flags int) {
	_, isVIP := n.VIPs[prefix.Addr()]
	if !isVIP || !prefix.IsSingleIP() {
		n.Own[link] = append(n.Own[link], prefix)
		if n.Ranks[link] == nil {
			n.Ranks[link] = netstate.AddressRanks{}
		}
		n.Ranks[link][prefix] = RankOf(flags)
	}
	if isVIP && isCopy(prefix, flags) {
		n.Copies[link] = append(n.Copies[link], prefix.Addr())
	} else if isVIP {
		n.Foreign[link] = append(n.Foreign[link], prefix)
	}
}

// RankOf returns the rank of an address with the given IFA_F_* flags. For IPv6, IFA_F_SECONDARY means temporary.
func RankOf(flags int) netstate.AddressRank {
	switch {
	case flags&(unix.IFA_F_SECONDARY|unix.IFA_F_DEPRECATED|unix.IFA_F_DADFAILED) != 0:
		return netstate.TransientAddress
	case flags&unix.IFA_F_PERMANENT == 0:
		return netstate.LeasedAddress
	default:
		return netstate.PermanentAddress
	}
}

// isCopy recognizes vipAddress by its flags, which have been the same in every release.
func isCopy(prefix netip.Prefix, flags int) bool {
	ours := unix.IFA_F_NOPREFIXROUTE
	if prefix.Addr().Is6() {
		ours |= unix.IFA_F_NODAD
	}
	return prefix.IsSingleIP() && flags&ours == ours
}

// foreignVIPs holds NodeAddresses.Foreign of the last dump. A dump for each change would cost quadratic time.
type foreignVIPs struct {
	byLink atomic.Pointer[map[int][]netip.Prefix]
}

// find returns a VIP as another program has added it to a link, or the zero Prefix.
func (f *foreignVIPs) find(link int, addr netip.Addr) netip.Prefix {
	if all := f.byLink.Load(); all != nil {
		if i := slices.IndexFunc((*all)[link], func(p netip.Prefix) bool { return p.Addr() == addr }); i >= 0 {
			return (*all)[link][i]
		}
	}
	return netip.Prefix{}
}
