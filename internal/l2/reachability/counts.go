package reachability

// Counts are what ReadCounts has counted of one service on one director: packets that
// begin something, which are TCP's with SYN and without ACK, and all of UDP and SCTP.
// Packets of TCP connections that IPVS does not know are no sign of a firewall.
type Counts struct {
	// Arrived counts them before any firewall sees them, Taken where IPVS gets them.
	// Whoever reads both reads Arrived first: else packets that come in between look lost.
	Arrived, Taken uint64
}

// enoughArrived is how many packets have to be missing before that means anything. A
// client sends TCP's SYN three times within 3 s.
const enoughArrived = 3

// Sign returns what happened since an earlier reading. A counter that fell was made
// anew, and says nothing. Neither does a service that has no server up: do not ask then.
func (c Counts) Sign(before Counts) Sign {
	switch {
	case c.Arrived < before.Arrived || c.Taken < before.Taken:
		return NoSign
	case c.Taken > before.Taken:
		return Takes
	case c.Arrived-before.Arrived >= enoughArrived:
		return Drops
	default:
		return NoSign
	}
}
