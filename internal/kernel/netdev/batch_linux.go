package netdev

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ApplyAddresses adds and deletes addresses in batches, and returns the error of each change. A change
// that the kernel rejects, for example because the address exists, is retried with ApplyAddress.
func (l *Links) ApplyAddresses(ctx context.Context, changes []netstate.AddressChange) []error {
	l.convertMu.RLock()
	defer l.convertMu.RUnlock()
	if len(changes) > netns.BatchSize {
		l.batchMu.Lock()
		defer l.batchMu.Unlock()
	}
	find := l.CachingFinder()
	retry := map[int]bool{}
	var messages []vipMessage
	var owners []int // index of each message's change
	for i, change := range changes {
		link, err := find(change.Entry.Link)
		if err != nil || mayBeProxy(change.Entry) || l.foreign.find(link.Attrs().Index, change.Entry.Addr).IsValid() {
			retry[i] = true
			continue
		}
		for _, message := range vipMessages(change, link.Attrs().Index) {
			messages, owners = append(messages, message), append(owners, i)
		}
	}
	results, err := l.ns.SendBatch(ctx, unix.NETLINK_ROUTE, len(messages), func(data []byte, number int) []byte {
		start := len(data)
		data = append(data, messages[number].data...)
		// The sequence number of struct nlmsghdr.
		binary.NativeEndian.PutUint32(data[start+8:], uint32(number))
		return data
	})
	if err != nil {
		return slices.Repeat([]error{err}, len(changes))
	}
	for number, result := range results {
		if result != nil && !netns.IsErrno(result, messages[number].ignored...) {
			retry[owners[number]] = true
		}
	}
	errs := make([]error, len(changes))
	for i, change := range changes {
		if retry[i] {
			errs[i] = l.applyAddressLocked(ctx, change)
		}
	}
	return errs
}

// vipMessage is an rtnetlink message and the errors that count as success.
type vipMessage struct {
	data    []byte
	ignored []unix.Errno
}

// vipMessages returns the messages that add or delete a VIP. A local route with a custom source is
// added before the kernel's own is deleted, so there always is one. It is deleted explicitly: see
// deleteAddress.
func vipMessages(change netstate.AddressChange, link int) []vipMessage {
	addr, source := change.Entry.Addr, change.Value.Source
	if change.Verb == netstate.Del {
		messages := []vipMessage{{addressMessage(unix.RTM_DELADDR, unix.NLM_F_ACK, change.Entry, link), []unix.Errno{unix.EADDRNOTAVAIL}}}
		if addr.Is4() {
			messages = append(messages, vipMessage{
				localRouteMessage(unix.RTM_DELROUTE, unix.NLM_F_ACK, addr, netip.Addr{}, link), []unix.Errno{unix.ESRCH},
			})
		}
		return messages
	}
	messages := []vipMessage{{data: addressMessage(unix.RTM_NEWADDR, unix.NLM_F_CREATE|unix.NLM_F_EXCL|unix.NLM_F_ACK, change.Entry, link)}}
	if addr.Is4() && source.IsValid() {
		messages = append(messages,
			vipMessage{data: localRouteMessage(unix.RTM_NEWROUTE, unix.NLM_F_CREATE|unix.NLM_F_ACK, addr, source, link)},
			vipMessage{data: localRouteMessage(unix.RTM_DELROUTE, unix.NLM_F_ACK, addr, addr, link)})
	}
	return messages
}

// addressMessage serializes the address that vipAddress returns.
func addressMessage(kind, flags int, k netstate.AddressKey, link int) []byte {
	address := vipAddress(k)
	request := nl.NewNetlinkRequest(kind, flags)
	header := nl.NewIfAddrmsg(Family(k.Addr))
	header.Prefixlen, header.Index = uint8(k.Addr.BitLen()), uint32(link)
	header.Scope = uint8(address.Scope)
	request.AddData(header)
	request.AddData(nl.NewRtAttr(unix.IFA_LOCAL, k.Addr.AsSlice()))
	request.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, k.Addr.AsSlice()))
	request.AddData(nl.NewRtAttr(unix.IFA_FLAGS, binary.NativeEndian.AppendUint32(nil, uint32(address.Flags))))
	if address.ValidLft > 0 {
		lifetimes := nl.IfaCacheInfo{IfaCacheinfo: unix.IfaCacheinfo{Valid: uint32(address.ValidLft), Prefered: uint32(address.PreferedLft)}} //nolint:misspell // The kernel's spelling.
		request.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, lifetimes.Serialize()))
	}
	return request.Serialize()
}

// localRouteMessage serializes the local route of an IPv4 VIP. A zero source matches any route.
func localRouteMessage(kind, flags int, addr, source netip.Addr, link int) []byte {
	request := nl.NewNetlinkRequest(kind, flags)
	header := &nl.RtMsg{RtMsg: unix.RtMsg{
		Family: unix.AF_INET, Dst_len: uint8(addr.BitLen()),
		Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL, Scope: unix.RT_SCOPE_HOST, Protocol: unix.RTPROT_KERNEL,
	}}
	request.AddData(header)
	request.AddData(nl.NewRtAttr(unix.RTA_DST, addr.AsSlice()))
	if source.IsValid() {
		request.AddData(nl.NewRtAttr(unix.RTA_PREFSRC, source.AsSlice()))
	}
	request.AddData(nl.NewRtAttr(unix.RTA_OIF, binary.NativeEndian.AppendUint32(nil, uint32(link))))
	return request.Serialize()
}

// Family returns the netlink address family of addr.
func Family(addr netip.Addr) int {
	if addr.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// FromIP converts an address from netlink. It returns the zero Addr for nil, and does not unmap.
func FromIP(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr
}
