package ipvs

import (
	"encoding/binary"
	"hash/fnv"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// The range of firewall marks that the guard sets for marked services.
const (
	markPrefix = nft.MarkPrefix
	markMask   = nft.MarkMask
)

// Marks assigns a firewall mark to each marked service. The mark is a hash of the service key, so
// that directors agree and synchronized connections find their service. A collision takes the next
// free mark. The guard stores the assignments, and the next process learns them from there. The
// zero value is ready for concurrent use.
type Marks struct {
	mu        sync.Mutex
	byService map[netstate.ServiceKey]uint32
	owner     map[uint32]netstate.ServiceKey
}

// get returns the mark of a service, assigning one if necessary.
func (m *Marks) get(k netstate.ServiceKey) uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mark, known := m.byService[k]; known {
		return mark
	}
	mark := firstMark(k)
	for m.taken(mark) {
		mark = markPrefix | (mark+1)&^markMask
	}
	m.put(k, mark)
	return mark
}

// MarkOf returns the mark of a service, or 0 if it has none.
func (m *Marks) MarkOf(k netstate.ServiceKey) uint32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.byService[k]
}

// Mark returns the mark of a guard entry's service, assigning one if necessary.
func (m *Marks) Mark(k netstate.GuardKey) uint32 { return m.get(markedService(k)) }

// Learn adopts the mark that the guard has for an entry.
func (m *Marks) Learn(k netstate.GuardKey, mark uint32) { m.learn(markedService(k), mark) }

func (m *Marks) taken(mark uint32) bool {
	_, owned := m.owner[mark]
	return owned || mark == guard.HiddenMark || mark == guard.UnscheduledMark
}

// learn adopts a mark that an earlier process assigned, and reports whether it did. Assignments of
// this process take precedence.
func (m *Marks) learn(k netstate.ServiceKey, mark uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.byService[k]; known || !isOurs(mark) || m.taken(mark) {
		return false
	}
	m.put(k, mark)
	return true
}

// recognize returns those strays (services with unassigned marks) that are the marked predecessors
// of the given services. The guard no longer lists such a mark while its connections drain, so a
// new process relies on the hash. A service whose hash collided is not recognized.
func (m *Marks) recognize(
	strays map[uint32]netstate.Service, known map[netstate.ServiceKey]netstate.Service,
) map[netstate.ServiceKey]netstate.Service {
	if len(strays) == 0 {
		return nil
	}
	predecessors := map[netstate.ServiceKey]netstate.Service{}
	for k := range known {
		k.Marked = true
		mark := firstMark(k)
		if v, stray := strays[mark]; stray && m.learn(k, mark) {
			predecessors[k] = v
		}
	}
	return predecessors
}

// MarkedService returns the service that has a mark.
func (m *Marks) MarkedService(mark uint32) (netstate.ServiceKey, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	k, owned := m.owner[mark]
	return k, owned
}

// forget releases the mark of a deleted service.
func (m *Marks) forget(k netstate.ServiceKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.owner, m.byService[k])
	delete(m.byService, k)
}

func (m *Marks) put(k netstate.ServiceKey, mark uint32) {
	if m.byService == nil {
		m.byService, m.owner = map[netstate.ServiceKey]uint32{}, map[uint32]netstate.ServiceKey{}
	}
	m.byService[k], m.owner[mark] = mark, k
}

func isOurs(mark uint32) bool { return mark&markMask == markPrefix }

// firstMark returns the mark of a service if there is no collision. All versions must agree on it.
func firstMark(k netstate.ServiceKey) uint32 {
	name := append(k.Key.Addr.AsSlice(), byte(k.Protocol))
	name = binary.BigEndian.AppendUint16(name, k.Port)
	h := fnv.New32a()
	h.Write(name)
	sum := h.Sum32()
	// XOR-folding is the recommended way to shorten an FNV hash.
	return markPrefix | (sum>>24^sum)&^markMask
}

// markedService returns the service whose packets a guard entry marks.
func markedService(k netstate.GuardKey) netstate.ServiceKey {
	if k.IsExtraPort() {
		k.Protocol, k.Port = k.For.Protocol, k.For.Number
	}
	return netstate.ServiceKey{Key: netstate.Key{Addr: k.VIP}, Protocol: k.Protocol, Port: k.Port, Marked: true}
}
