// Package handshakes records in the kernel, for each real server, whether its new TCP connections
// complete their handshakes. Package passive acts on the result.
//
// The guard and the last hop send packets to an empty Chain of their tables. An Observer fills that
// chain when it is first read, in a transaction of its own, so that a kernel which rejects the
// rules still forwards. Start with Observer; rules.go has the sets and rules, and ports.go
// a director's summary of each port.
package handshakes

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// repairInterval is how often an Observer compares its rules with the kernel's.
const repairInterval = time.Minute

// Chain is the entry to the rules. It neither accepts nor drops a packet.
var Chain = nft.ChainSpec{Name: "handshakes"}

// Placeholder returns Chain for the owner of the table, who must create it but leave its rules alone.
func Placeholder(table *nftables.Table) nft.Chain {
	chain := Chain.In(table)
	chain.KeepRules = true
	return chain
}

// PodMatcher returns a match for packets in which an address belongs to a local pod.
type PodMatcher func(f nft.Family, address nft.AddressField) nft.Expr

// Observer reads the handshakes that pass through one table. It is not safe for concurrent use.
type Observer struct {
	namespace nft.Namespace
	table     *nftables.Table
	chains    []nft.Chain
	// portSets is empty for the last hop.
	portSets []set
	// conn stays open between reads. It is nil while the rules may be missing.
	conn        *netlink.Conn
	installedAt time.Time
	// recent is the content of recentFamilies at the last call of Completed.
	recent []byte
}

// AfterIPVS returns the Observer of a table that sends the packets from IPVS to Chain.
func AfterIPVS(namespace nft.Namespace, table *nftables.Table) *Observer {
	return &Observer{namespace: namespace, table: table, chains: afterIPVS(table), portSets: []set{attempted, answered, admitted, returning}}
}

// AfterDNAT returns the Observer of a table that sends the SYN packets of translated connections to
// Chain, in both directions and with the pod's address.
func AfterDNAT(namespace nft.Namespace, table *nftables.Table, isPod PodMatcher) *Observer {
	return &Observer{namespace: namespace, table: table, chains: afterDNAT(table, isPod)}
}

// Waiting returns the paths that have completed no handshake since a SYN, with the age of that SYN.
// The age starts over after 3 s. It omits a family in which the last call of Completed found nothing.
func (o *Observer) Waiting() (map[netstate.Path]time.Duration, error) {
	return o.read(waiting, o.isRecent)
}

// AllWaiting is Waiting for both families, which costs more.
func (o *Observer) AllWaiting() (map[netstate.Path]time.Duration, error) {
	return o.read(waiting, func(nft.Family) bool { return true })
}

// Completed returns the paths that have completed a handshake within the last minute, with the age
// of the latest one.
func (o *Observer) Completed() (map[netstate.Path]time.Duration, error) {
	return o.read(completed, o.isRecent)
}

func (o *Observer) isRecent(f nft.Family) bool { return slices.Contains(o.recent, byte(f.TableFamily)) }

// Stop ends the recording until the next read.
func (o *Observer) Stop() error {
	o.Close()
	conn, err := o.namespace.Connect()
	if err != nil {
		return err
	}
	if found, err := nft.FindSet(conn, waiting.in(o.table, nft.IPv4)); !found {
		return err
	}
	for _, c := range o.chains {
		conn.FlushChain(c.Chain)
	}
	return conn.Flush()
}

// Close releases the socket, and leaves the rules in place.
func (o *Observer) Close() {
	if o.conn != nil {
		_ = o.conn.Close()
		o.conn = nil
	}
}

func (o *Observer) ensureInstalled() error {
	if o.conn == nil || time.Since(o.installedAt) > repairInterval {
		if err := o.install(); err != nil {
			return fmt.Errorf("adding the rules that observe handshakes: %w", err)
		}
	}
	return nil
}

func (o *Observer) read(s set, wanted func(nft.Family) bool) (map[netstate.Path]time.Duration, error) {
	if err := o.ensureInstalled(); err != nil {
		return nil, err
	}
	if s == completed {
		o.recent = nil
		if err := o.dump(recentFamilies, func(attributes []byte) {
			eachElement(attributes, func(key, _ []byte) { o.recent = append(o.recent, key...) })
		}); err != nil {
			return nil, err
		}
	}
	ages := map[netstate.Path]time.Duration{}
	for _, f := range nft.Families {
		if !wanted(f) {
			continue
		}
		if err := o.dump(s.of(f), func(attributes []byte) { decodeElements(attributes, f, s.timeout, ages) }); err != nil {
			return nil, err
		}
	}
	return ages, nil
}

func (o *Observer) install() error {
	o.Close()
	t := nft.Table{Chains: o.chains, Sets: []nft.Set{{Set: recentFamiliesIn(o.table)}}}
	for _, f := range nft.Families {
		for _, s := range append([]set{waiting, completed, skipped, clients}, o.portSets...) {
			t.Sets = append(t.Sets, nft.Set{Set: s.in(o.table, f)})
		}
	}
	conn, err := o.namespace.Connect()
	if err != nil {
		return err
	}
	if !nft.HasChain(conn, Chain.In(o.table).Chain) {
		return fmt.Errorf("the table %s does not exist", o.table.Name)
	}
	if err := o.namespace.Ensure(t); err != nil {
		return err
	}
	if o.installedAt.IsZero() {
		if err := o.forgetClients(conn); err != nil {
			return err
		}
	}
	o.installedAt = time.Now()
	o.conn, err = o.namespace.Dial()
	return err
}

// dump passes each message about a set to decode. The nftables library would open a socket for each dump,
// and hide why one failed.
func (o *Observer) dump(name string, decode func(attributes []byte)) error {
	request := netlink.NewAttributeEncoder()
	request.String(unix.NFTA_SET_ELEM_LIST_TABLE, o.table.Name)
	request.String(unix.NFTA_SET_ELEM_LIST_SET, name)
	attributes, err := request.Encode()
	if err := errors.Join(err, o.conn.SetDeadline(time.Now().Add(o.namespace.Timeout))); err != nil {
		return err
	}
	header := []byte{byte(o.table.Family), unix.NFNETLINK_V0, 0, 0} // struct nfgenmsg
	replies, err := o.conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETSETELEM, Flags: netlink.Request | netlink.Dump},
		Data:   slices.Concat(header, attributes),
	})
	if err != nil {
		o.Close() // The table may have been replaced.
		return fmt.Errorf("reading the set %s: %w", name, err)
	}
	for _, reply := range replies {
		decode(reply.Data[min(len(header), len(reply.Data)):])
	}
	return nil
}

// eachElement visits the elements in the attributes of one message.
func eachElement(attributes []byte, visit func(key, expiration []byte)) {
	elements, err := netlink.NewAttributeDecoder(nft.Attribute(attributes, unix.NFTA_SET_ELEM_LIST_ELEMENTS))
	for err == nil && elements.Next() {
		element := elements.Bytes()
		key := nft.Attribute(nft.Attribute(element, unix.NFTA_SET_ELEM_KEY), unix.NFTA_DATA_VALUE)
		visit(key, nft.Attribute(element, unix.NFTA_SET_ELEM_EXPIRATION))
	}
}

// decodeElements adds the well-formed paths of one message to ages.
func decodeElements(attributes []byte, f nft.Family, timeout time.Duration, ages map[netstate.Path]time.Duration) {
	eachElement(attributes, func(key, left []byte) {
		if n := int(f.AddressLen); len(key) == 2*n+4 && len(left) == 8 {
			ages[netstate.Path{To: decodePort(key, f), Via: nft.ParseAddress(key[n+4:])}] = decodeAge(left, timeout)
		}
	})
}

func decodePort(key []byte, f nft.Family) netip.AddrPort {
	return netip.AddrPortFrom(nft.ParseAddress(key[:f.AddressLen]), binary.BigEndian.Uint16(key[f.AddressLen:]))
}

func decodeAge(expiration []byte, timeout time.Duration) time.Duration {
	return timeout - time.Duration(min(binary.BigEndian.Uint64(expiration), uint64(timeout.Milliseconds())))*time.Millisecond
}
