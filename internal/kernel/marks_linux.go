package kernel

import (
	"encoding/binary"
	"hash/fnv"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Firewall marks of ours, by which the guard hands packets to marked services.
const (
	markPrefix = nft.MarkPrefix
	markMask   = nft.MarkMask
)

// marks says which mark each marked service has. It begins with a hash of the
// service's name, so that directors agree and shared connections find their
// service, and goes on from there where another has that one. What was given out
// is in the guard, where the next process finds it.
type marks struct {
	mu    sync.Mutex
	of    map[netstate.ServiceKey]uint32
	owner map[uint32]netstate.ServiceKey
}

// get returns the mark of a service, the same one each time.
func (m *marks) get(k netstate.ServiceKey) uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mark, known := m.of[k]; known {
		return mark
	}
	mark := firstMark(k)
	for m.taken(mark) {
		mark = markPrefix | (mark+1)&^markMask
	}
	m.put(k, mark)
	return mark
}

// Mark is get for an entry of the guard.
func (m *marks) Mark(k netstate.GuardKey) uint32 { return m.get(markedService(k)) }

// Learn is learn for an entry of the guard.
func (m *marks) Learn(k netstate.GuardKey, mark uint32) { m.learn(markedService(k), mark) }

// taken says that a mark is another service's or none's.
func (m *marks) taken(mark uint32) bool {
	_, owned := m.owner[mark]
	return owned || mark == guard.HiddenMark
}

// learn takes note of a mark that a service was given by an earlier process, and says
// whether it did. What this process knows of either counts for more.
func (m *marks) learn(k netstate.ServiceKey, mark uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.of[k]; known || !isOurs(mark) || m.taken(mark) {
		return false
	}
	m.put(k, mark)
	return true
}

// recognise finds among strays, which are services by marks that nobody is known to
// have, those that the known ones were before they were marked no more. While their
// connections drain the guard does not tell of such a mark, and a new process goes by
// the hash. A service that had to go on from its hash stays unknown.
func (m *marks) recognise(
	strays map[uint32]netstate.Service, known map[netstate.ServiceKey]netstate.Service,
) map[netstate.ServiceKey]netstate.Service {
	if len(strays) == 0 {
		return nil
	}
	counterparts := map[netstate.ServiceKey]netstate.Service{}
	for k := range known {
		k.Marked = true
		mark := firstMark(k)
		if v, stray := strays[mark]; stray && m.learn(k, mark) {
			counterparts[k] = v
		}
	}
	return counterparts
}

// service returns the service that has a mark.
func (m *marks) service(mark uint32) (netstate.ServiceKey, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	k, owned := m.owner[mark]
	return k, owned
}

// forget gives up the mark of a service that is gone.
func (m *marks) forget(k netstate.ServiceKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.owner, m.of[k])
	delete(m.of, k)
}

func (m *marks) put(k netstate.ServiceKey, mark uint32) {
	if m.of == nil {
		m.of, m.owner = map[netstate.ServiceKey]uint32{}, map[uint32]netstate.ServiceKey{}
	}
	m.of[k], m.owner[mark] = mark, k
}

// isOurs says whether a mark is one that services of ours have.
func isOurs(mark uint32) bool { return mark&markMask == markPrefix }

// firstMark is the mark that a service has unless another has it.
func firstMark(k netstate.ServiceKey) uint32 {
	name := append(k.Key.Addr.AsSlice(), byte(k.Protocol))
	name = binary.BigEndian.AppendUint16(name, k.Port)
	h := fnv.New32a()
	h.Write(name)
	sum := h.Sum32()
	// Folded as FNV's authors advise for fewer bits than 32.
	return markPrefix | (sum>>24^sum)&^markMask
}

// markedService is the service whose packets an entry of the guard marks.
func markedService(k netstate.GuardKey) netstate.ServiceKey {
	if k.Further() {
		k.Protocol, k.Port = k.For.Protocol, k.For.Number
	}
	return netstate.ServiceKey{Key: netstate.Key{Addr: k.VIP}, Protocol: k.Protocol, Port: k.Port, Marked: true}
}
