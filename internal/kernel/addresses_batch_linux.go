package kernel

import (
	"context"
	"encoding/binary"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// isVIPChange says whether an operation adds a VIP to an interface or takes it off, of which
// many can share an exchange.
func isVIPChange(op netstate.Op) bool {
	change, is := op.(netstate.AddressChange)
	return is && change.Verb != netstate.Set
}

// applyVIPs does for many VIPs what applyAddress does with one. What is not as the kernel
// expects it, as when a VIP is there already, is done by itself.
func (c *Client) applyVIPs(ctx context.Context, ops []netstate.Op, errs []error) {
	if len(ops) > atOnce {
		c.addressing.Lock()
		defer c.addressing.Unlock()
	}
	links := c.lookOnce()
	again := map[int]bool{}
	var messages []vipMessage
	var owners []int // operations by the numbers of their messages
	for i, op := range ops {
		change, _ := op.(netstate.AddressChange)
		link, err := links(change.Entry.Link)
		if err != nil {
			again[i] = true
			continue
		}
		for _, message := range changeVIP(change, link.Attrs().Index) {
			messages, owners = append(messages, message), append(owners, i)
		}
	}
	answers, err := c.exchangeAll(ctx, unix.NETLINK_ROUTE, len(messages), func(data []byte, number int) []byte {
		start := len(data)
		data = append(data, messages[number].data...)
		// The sequence number of struct nlmsghdr.
		binary.NativeEndian.PutUint32(data[start+8:], uint32(number))
		return data
	})
	if err != nil {
		fill(errs, 0, err)
		return
	}
	for number, answer := range answers {
		if answer != nil && !isErrno(answer, messages[number].done...) {
			again[owners[number]] = true
		}
	}
	for i, op := range ops {
		if again[i] {
			errs[i] = c.carryOut(ctx, op)
		} else {
			c.noteApplied(op)
		}
	}
}

// vipMessage is a message to rtnetlink, with the answers that say that nothing is left to
// do.
type vipMessage struct {
	data []byte
	done []unix.Errno
}

// changeVIP returns the messages that add a VIP to a link or take it off. An IPv4 VIP that is
// to have a source gets its local route with that one before the kernel's own route goes:
// there is no moment without one. Of such a route kernels differ in whether it goes along
// with the address.
func changeVIP(change netstate.AddressChange, link int) []vipMessage {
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

// addressMessage is a message about a VIP on a link, as vipAddress has it.
func addressMessage(kind, flags int, k netstate.AddressKey, link int) []byte {
	address := vipAddress(k)
	request := nl.NewNetlinkRequest(kind, flags)
	header := nl.NewIfAddrmsg(familyOf(k.Addr))
	header.Prefixlen, header.Index = uint8(k.Addr.BitLen()), uint32(link)
	request.AddData(header)
	request.AddData(nl.NewRtAttr(unix.IFA_LOCAL, k.Addr.AsSlice()))
	request.AddData(nl.NewRtAttr(unix.IFA_ADDRESS, k.Addr.AsSlice()))
	request.AddData(nl.NewRtAttr(unix.IFA_FLAGS, binary.NativeEndian.AppendUint32(nil, uint32(address.Flags))))
	if address.ValidLft > 0 {
		lifetimes := nl.IfaCacheInfo{IfaCacheinfo: unix.IfaCacheinfo{Valid: uint32(address.ValidLft), Prefered: uint32(address.PreferedLft)}}
		request.AddData(nl.NewRtAttr(unix.IFA_CACHEINFO, lifetimes.Serialize()))
	}
	return request.Serialize()
}

// localRouteMessage is a message about the route of an IPv4 VIP in the table local that
// gives packets to it a source; about whichever there is if source is the zero Addr.
func localRouteMessage(kind, flags int, addr, source netip.Addr, link int) []byte {
	request := nl.NewNetlinkRequest(kind, flags)
	header := &nl.RtMsg{RtMsg: unix.RtMsg{
		Family: unix.AF_INET, Dst_len: uint8(addr.BitLen()),
		Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL, Scope: unix.RT_SCOPE_HOST, Protocol: protoKernel,
	}}
	request.AddData(header)
	request.AddData(nl.NewRtAttr(unix.RTA_DST, addr.AsSlice()))
	if source.IsValid() {
		request.AddData(nl.NewRtAttr(unix.RTA_PREFSRC, source.AsSlice()))
	}
	request.AddData(nl.NewRtAttr(unix.RTA_OIF, binary.NativeEndian.AppendUint32(nil, uint32(link))))
	return request.Serialize()
}

func familyOf(addr netip.Addr) int {
	if addr.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}
