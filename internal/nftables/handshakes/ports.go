package handshakes

import (
	"net/netip"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const (
	portTimeout = 30 * time.Second
	// maxPorts is small, because an idle director also reads the set attempted.
	maxPorts = 1 << 12
)

// A full set ends its rule, so these sets come after those of passive detection.
var (
	// attempted holds a port from its latest recorded SYN.
	attempted = set{name: "handshake-attempted", timeout: portTimeout, size: maxPorts, fields: 2}
	// answered holds an attempted port from the latest sign that a client received a SYN-ACK. It must never be full.
	answered = set{name: "handshake-answered", timeout: portTimeout, size: 2 * maxPorts, fields: 2}
	// admitted holds a port and a client from a completed handshake until the client's next SYN. A client
	// that a new policy refuses thus counts only once.
	admitted = set{name: "handshake-admitted", timeout: time.Hour, size: 2 * maxPorts, fields: 3}
	// returning holds a port from the SYN of an admitted client until any client is answered.
	returning = set{name: "handshake-returning", timeout: portTimeout, size: maxPorts, fields: 2}
)

func clientOfPort(p nft.TCPPacket) nft.Value { return nft.Key(p.Daddr, p.DPort, p.Saddr) }

func recordAttempt(f nft.Family, p nft.TCPPacket) nft.Expr {
	port := nft.Key(p.Daddr, p.DPort)
	client := clientOfPort(p)
	return nft.All(attempted.update(f, port), client.In(admitted.of(f)), client.DeleteFrom(admitted.of(f)), returning.update(f, port))
}

func recordAnswer(f nft.Family, p nft.TCPPacket) nft.Expr {
	port := nft.Key(p.Daddr, p.DPort)
	return nft.All(port.In(attempted.of(f)), port.DeleteFrom(returning.of(f)), answered.update(f, port))
}

// recordReset counts a SYN scan as answered: the scanner resets a connection only after a SYN-ACK.
func recordReset(f nft.Family, p nft.TCPPacket) nft.Rule {
	return f.Rule("RST", p.FlagsAre(nft.TCPRST, nft.TCPRST), nft.Key(p.Saddr, p.SPort).In(clients.of(f)), recordAnswer(f, p))
}

// forgetClients removes the clients that the kernel has recorded for an earlier process. A port may have had another
// owner then, which this process cannot know.
func (o *Observer) forgetClients(conn *nftables.Conn) error {
	if len(o.portSets) == 0 {
		return nil
	}
	for _, f := range nft.Families {
		conn.FlushSet(admitted.in(o.table, f))
	}
	return conn.Flush()
}

// Port summarizes the last 30 s of a TCP port, over all its servers.
type Port struct {
	// AttemptedAt is the time of the latest SYN. AnsweredAt is when a client last reacted to a SYN-ACK, or zero.
	AttemptedAt, AnsweredAt time.Time
	// ReturningClient means that a client whose previous handshake completed has sent a SYN since AnsweredAt.
	ReturningClient bool
}

// Ports returns the ports to which clients have recently connected. It needs an Observer from AfterIPVS.
func (o *Observer) Ports() (map[netip.AddrPort]Port, error) {
	if err := o.ensureInstalled(); err != nil {
		return nil, err
	}
	ports := map[netip.AddrPort]Port{}
	for _, f := range nft.Families {
		if err := o.addPorts(ports, f); err != nil {
			return nil, err
		}
	}
	return ports, nil
}

// addPorts reads the answers last, so that they cover the attempts.
func (o *Observer) addPorts(ports map[netip.AddrPort]Port, f nft.Family) error {
	attempts, err := o.updateTimes(attempted, f)
	if err != nil || len(attempts) == 0 {
		return err
	}
	returns, err := o.updateTimes(returning, f)
	if err != nil {
		return err
	}
	answers, err := o.updateTimes(answered, f)
	for port, at := range attempts {
		ports[port] = Port{AttemptedAt: at, AnsweredAt: answers[port], ReturningClient: !returns[port].IsZero()}
	}
	return err
}

func (o *Observer) updateTimes(s set, f nft.Family) (map[netip.AddrPort]time.Time, error) {
	times := map[netip.AddrPort]time.Time{}
	now := time.Now()
	err := o.dump(s.of(f), func(attributes []byte) {
		eachElement(attributes, func(key, left []byte) {
			if len(key) == int(f.AddressLen)+4 && len(left) == 8 {
				times[decodePort(key, f)] = now.Add(-decodeAge(left, s.timeout))
			}
		})
	})
	return times, err
}
