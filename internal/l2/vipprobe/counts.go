package vipprobe

// Counts are the packet counters of one service on one director. They count TCP packets with SYN
// but not ACK, and all UDP and SCTP packets. Other TCP packets may belong to connections that IPVS
// does not know, which does not indicate a firewall.
type Counts struct {
	// Arrived counts packets before any firewall, and Accepted just before IPVS. Arrived must be
	// read first, or packets that arrive between the two reads appear lost.
	Arrived, Accepted uint64
}

// minDropped is the number of missing packets that indicates a firewall. A client sends its SYN
// three times within 3 s.
const minDropped = 3

// Observation compares the counters with an earlier reading. A counter that decreased was
// recreated, which is inconclusive. Do not use it for a service without a healthy server.
func (c Counts) Observation(before Counts) Observation {
	switch {
	case c.Arrived < before.Arrived || c.Accepted < before.Accepted:
		return Inconclusive
	case c.Accepted > before.Accepted:
		return Accepting
	case c.Arrived-before.Arrived >= minDropped:
		return Dropping
	default:
		return Inconclusive
	}
}
