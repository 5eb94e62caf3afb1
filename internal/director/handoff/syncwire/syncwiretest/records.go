package syncwiretest

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Timeout is that of the records below.
const Timeout = 900 * time.Second

// Established returns the record of a TCP connection from a numbered client, with direct routing.
func Established(client int, vip, server string) syncwire.Record {
	to := netip.MustParseAddrPort(vip)
	from := netip.AddrFrom4([4]byte{198, 18, byte(client >> 8), byte(client)})
	if to.Addr().Is6() {
		from = netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 9, 14: byte(client >> 8), 15: byte(client)})
	}
	return syncwire.Record{
		Flow:   syncwire.Flow{Protocol: netstate.TCP, Client: netip.AddrPortFrom(from, uint16(1024+client>>16)), VIP: to},
		Server: netip.AddrPortFrom(netip.MustParseAddr(server), to.Port()), Flags: syncwire.MethodFlags(netstate.DR), State: 1, Timeout: Timeout,
	}
}

// Closing returns a connection's record after the client's FIN.
func Closing(r syncwire.Record) syncwire.Record {
	const finWait = 4
	r.Flags, r.State = r.Flags|syncwire.Inactive, finWait
	return r
}

// UDP returns the record of a flow with the same addresses.
func UDP(r syncwire.Record) syncwire.Record {
	r.Protocol, r.Flags, r.State = netstate.UDP, r.Flags|syncwire.Inactive, 0
	return r
}

// Template returns the template of a connection, as ip_vs_sched_persist creates it. mark is 0 for an unmarked service.
func Template(r syncwire.Record, mark uint32) syncwire.Record {
	r.Client, r.Flags, r.State = netip.AddrPortFrom(r.Client.Addr(), 0), r.Flags|syncwire.Template|syncwire.Inactive, 0
	if mark != 0 {
		raw := make([]byte, r.VIP.Addr().BitLen()/8)
		binary.BigEndian.PutUint32(raw, mark)
		vip, _ := netip.AddrFromSlice(raw)
		r.Protocol, r.Mark, r.VIP, r.Server = 0, mark, netip.AddrPortFrom(vip, 0), netip.AddrPortFrom(r.Server.Addr(), 0)
	}
	return r
}

// Describe returns a sorted line for each record, such as "3 TCP 10.0.0.7" or "4 template 10.0.0.7". The number is the client's.
func Describe(records []syncwire.Record) (lines []string) {
	for _, r := range records {
		kind := r.Protocol.String()
		if r.IsTemplate() {
			kind = "template"
		} else if r.Protocol == netstate.TCP && !r.Replaces() {
			kind = "closing"
		}
		client := r.Client.Addr().As16()
		lines = append(lines, fmt.Sprint(binary.BigEndian.Uint16(client[14:]), " ", kind, " ", r.Server.Addr()))
	}
	slices.Sort(lines)
	return lines
}
