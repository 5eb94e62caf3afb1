package capture

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// minRetransmissions of one segment count as a stall. Ordinary loss rarely takes as many.
	minRetransmissions = 3
	// overdue is several times the usual retransmission timeout.
	overdue = time.Second
	// finLength is the sequence space of a FIN.
	finLength = 1
)

// after compares sequence numbers, which wrap around.
func after(a, b uint32) bool { return int32(a-b) > 0 }

// retransmissions follows the segment that a sender repeated last.
type retransmissions struct {
	seq, ack uint32
	length   int
	// transmissions counts consecutive segments with that sequence number.
	transmissions int
}

func (r *retransmissions) sent(p packet) {
	if p.payload <= 1 {
		return // Keepalives and window probes can repeat one byte.
	}
	if p.seq != r.seq || r.transmissions == 0 {
		*r = retransmissions{seq: p.seq, ack: p.ack}
	}
	r.transmissions++
	r.length = p.length
}

func (r *retransmissions) acknowledged(ack uint32) {
	if after(ack, r.seq) {
		r.transmissions = 0
	}
}

// answered takes the sender's own acknowledgment. A response is the only sign of success on a director that sees no replies.
func (r *retransmissions) answered(ack uint32) {
	if after(ack, r.ack+finLength) {
		r.transmissions = 0
	}
}

func (r *retransmissions) stalledBytes() int {
	if r.transmissions < minRetransmissions {
		return 0
	}
	return r.length
}

// upload compares the data that has arrived from a client with its sequence numbers. Duplicates can hide a
// loss, but never feign one.
type upload struct {
	// link is the interface of the SYN, or 0. Other interfaces carry copies of the same segments.
	link int
	// sent is the highest sequence number, and received the initial one plus all bytes that arrived.
	sent, received uint32
	lackingSince   time.Time
}

func (u *upload) arrived(p packet, link int, now time.Time) {
	isCopy := u.link != 0 && u.link != link
	if p.kind == telemetry.SYN && !isCopy {
		*u = upload{link: link, sent: p.seq + 1, received: p.seq + 1}
	}
	if link != u.link || p.kind == telemetry.Reset {
		return
	}
	if u.lacking() == 0 {
		u.lackingSince = now
	}
	u.received += p.payload
	if end := p.seq + p.payload; after(end, u.sent) {
		u.sent = end
	}
}

func (u *upload) lacking() int {
	if !after(u.sent, u.received+finLength) {
		return 0
	}
	return int(u.sent - u.received)
}

func (u *upload) missingBytes(now time.Time) int {
	if now.Sub(u.lackingSince) < overdue {
		return 0
	}
	return u.lacking()
}
