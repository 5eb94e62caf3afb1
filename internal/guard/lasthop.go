package guard

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// lastHopTable is the name of the table of LastHop. It is another one than the guard's:
// a node that is no director has no guard, and another process writes it.
const lastHopTable = "lvs-operator-pods"

// LastHop keeps the nftables table by which a node gives what directors send it to its
// pods. It remembers what it wrote, so that a change costs what the change does. Its
// methods may be called concurrently.
type LastHop struct {
	// NetNS is an open network namespace; 0 is the process's own.
	NetNS int
	// Timeout is how long the kernel may take for one exchange.
	Timeout time.Duration

	mu sync.Mutex
	// written is what the table holds; nil if that is not known.
	written *netstate.LastHop
	// old says that the kernel refused to answer with resets.
	old bool
	// stale says that connection tracking may know connections that are over.
	stale bool
	// given are the addresses of the pods that this process has given connections to.
	given map[netip.Addr]bool
}

// Set makes the table do what is wanted, in one transaction. What an earlier process left
// is replaced, and a table that somebody deleted is made anew. Open connections go on with the
// pods that they have, but those to pods that failed end, and datagrams for pods that are gone
// go to others. Where nothing is wanted there is no table.
func (h *LastHop) Set(ctx context.Context, want netstate.LastHop) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(want.Delivered)+len(want.Services) == 0 {
		return h.remove()
	}
	over := endingsOf(want)
	h.stale = h.stale || over.begun(h.written, h.given)
	h.noteGiven(want)
	if err := h.replace(want); err != nil {
		return err
	}
	if h.stale {
		if err := over.forget(h.NetNS); err != nil {
			return err
		}
		h.stale = false
	}
	return nil
}

func (h *LastHop) noteGiven(want netstate.LastHop) {
	if h.given == nil {
		h.given = map[netip.Addr]bool{}
	}
	for _, backends := range want.Services {
		for _, pod := range backends.Pods {
			h.given[pod.Addr] = true
		}
	}
}

// replace writes what differs from the table, or all of it.
func (h *LastHop) replace(want netstate.LastHop) error {
	if h.written != nil && h.exists() {
		if h.written.Equal(want) {
			return nil
		}
		if err := h.write(func(t *hopWriter) error { return t.change(*h.written, want) }); err == nil {
			h.written = &want
			return nil
		}
		// Somebody may have deleted a part of it.
	}
	h.written = nil
	build := func(t *hopWriter) error { return t.build(want, h.old) }
	err := h.write(build)
	if err != nil && !h.old && errors.Is(orNoNftables(err), ErrNoNftables) {
		h.old = true
		if err = h.write(build); err != nil {
			h.old = false
		}
	}
	if err != nil {
		return fmt.Errorf("writing the table of the node's pods: %w", orNoNftables(err))
	}
	h.written = &want
	return nil
}

// exists says whether there is a table. A set is asked for because the library keeps no errno
// of a dump.
func (h *LastHop) exists() bool {
	conn, err := (Guard{NetNS: h.NetNS, Timeout: h.Timeout}).connect()
	if err != nil {
		return false
	}
	_, err = conn.GetSetByName(hopTable(), ipv4.hopVIPs().Name)
	return err == nil
}

// Remove takes the table away. That there is none is no error.
func (h *LastHop) Remove(ctx context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.remove()
}

func (h *LastHop) remove() error {
	h.written = nil
	if !h.exists() {
		return nil
	}
	err := h.write(func(t *hopWriter) error { t.conn.DelTable(hopTable()); return nil })
	// A kernel that has no nftables has no such table either.
	if err != nil && !errors.Is(orNoNftables(err), ErrNoNftables) {
		return fmt.Errorf("removing the table of the node's pods: %w", err)
	}
	return nil
}

// Watch is Guard.Watch for this table.
func (h *LastHop) Watch(ctx context.Context) (<-chan struct{}, error) {
	return watchTable(ctx, h.NetNS, lastHopTable)
}

// write sends what fill queues as one transaction.
func (h *LastHop) write(fill func(*hopWriter) error) error {
	conn, err := (Guard{NetNS: h.NetNS, Timeout: h.Timeout}).connect()
	if err != nil {
		return err
	}
	if err := fill(&hopWriter{conn: conn}); err != nil {
		return err
	}
	return conn.Flush()
}

func hopTable() *nftables.Table {
	return &nftables.Table{Name: lastHopTable, Family: nftables.TableFamilyINet}
}

// hopWriter queues changes of the table.
type hopWriter struct {
	conn *nftables.Conn
	// maps is how many anonymous maps the transaction has.
	maps uint32
}

// build queues the whole table in place of whatever is there.
func (t *hopWriter) build(want netstate.LastHop, old bool) error {
	t.conn.AddTable(hopTable())
	t.conn.DelTable(hopTable())
	t.conn.AddTable(hopTable())
	layout := hopLayout(old)
	for _, s := range layout.sets {
		if err := t.conn.AddSet(s.set, nil); err != nil {
			return err
		}
	}
	if err := layout.build(t.conn); err != nil {
		return err
	}
	return t.change(netstate.LastHop{}, want)
}

// change queues what turns one into the other. It costs what the services do that differ.
func (t *hopWriter) change(have, want netstate.LastHop) error {
	leaving, coming := differing(have, want), differing(want, have)
	for service, backends := range coming.Services {
		_, there := have.Services[service]
		if err := t.give(service, backends, there); err != nil {
			return err
		}
	}
	leave, come := hopElements(leaving), hopElements(coming)
	for _, s := range hopSets() {
		gone := missingIn(leave[s.set.Name], come[s.set.Name])
		gone = slices.DeleteFunc(gone, func(e nftables.SetElement) bool { return isNeeded(want, s.set.Name, e.Key) })
		if err := change(t.conn, s.set, gone, missingIn(come[s.set.Name], leave[s.set.Name])); err != nil {
			return err
		}
	}
	// What leads to a chain has to go before it.
	for service := range leaving.Services {
		if _, stays := want.Services[service]; !stays {
			t.conn.FlushChain(serviceChain(service))
			t.conn.DelChain(serviceChain(service))
		}
	}
	return nil
}

// differing returns what one has otherwise than another, or alone.
func differing(one, other netstate.LastHop) netstate.LastHop {
	part := netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}, Tunneled: map[netip.Addr]uint16{},
	}
	for vip, size := range one.Tunneled {
		if other.Tunneled[vip] != size {
			part.Tunneled[vip] = size
		}
	}
	for _, link := range one.Returning {
		if !slices.Contains(other.Returning, link) {
			part.Returning = append(part.Returning, link)
		}
	}
	for service := range one.Delivered {
		if _, both := other.Delivered[service]; !both {
			part.Delivered[service] = netstate.Present{}
		}
	}
	for service, backends := range one.Services {
		if also, both := other.Services[service]; !both || !also.Equal(backends) {
			part.Services[service] = backends
		}
	}
	return part
}

// isNeeded says whether an element that one service gives up is another's too: services share
// VIPs and pods.
func isNeeded(want netstate.LastHop, set string, key []byte) bool {
	addr, _ := netip.AddrFromSlice(key)
	if f := familyOf(addr); set == f.hopVIPs().Name {
		for service := range want.Delivered {
			if service.Key.Addr == addr {
				return true
			}
		}
	}
	pod, _ := netip.AddrFromSlice(key[:len(key)/2])
	if f := familyOf(pod); !pod.IsValid() || set != f.hopAskers().Name {
		return false
	}
	for _, backends := range want.Services {
		if slices.ContainsFunc(backends.Pods, func(b netstate.Backend) bool { return b.Addr == pod }) {
			return true
		}
	}
	return false
}

// hopElements returns the elements of each set, by their keys and values.
func hopElements(of netstate.LastHop) map[string]map[string]nftables.SetElement {
	all := map[string]map[string]nftables.SetElement{}
	add := func(to *nftables.Set, element nftables.SetElement) {
		if all[to.Name] == nil {
			all[to.Name] = map[string]nftables.SetElement{}
		}
		all[to.Name][string(element.Key)+string(element.Val)] = element
	}
	for _, link := range of.Returning {
		add(hopReturning(), nftables.SetElement{Key: interfaceName(link)})
	}
	for vip, size := range of.Tunneled {
		add(familyOf(vip).hopSizes(), nftables.SetElement{Key: vip.AsSlice(), Val: binaryutil.BigEndian.PutUint16(size)})
	}
	for service := range of.Delivered {
		f := familyOf(service.Key.Addr)
		add(f.hopVIPs(), nftables.SetElement{Key: service.Key.Addr.AsSlice()})
		add(f.hopDelivered(), nftables.SetElement{Key: serviceElement(service)})
	}
	for service, backends := range of.Services {
		f := familyOf(service.Key.Addr)
		add(f.hopServed(), nftables.SetElement{Key: serviceElement(service)})
		add(f.hopChains(), nftables.SetElement{
			Key: serviceElement(service), VerdictData: &expr.Verdict{Kind: expr.VerdictGoto, Chain: serviceChain(service).Name},
		})
		for _, pod := range backends.Pods {
			add(f.hopAskers(), nftables.SetElement{Key: slices.Concat(pod.Addr.AsSlice(), pod.Addr.AsSlice())})
		}
	}
	return all
}

func missingIn(from, in map[string]nftables.SetElement) []nftables.SetElement {
	var missing []nftables.SetElement
	for key, element := range from {
		if _, there := in[key]; !there {
			missing = append(missing, element)
		}
	}
	return missing
}

func serviceElement(service netstate.ServiceKey) []byte {
	return elementKey(netstate.GuardKey{VIP: service.Key.Addr, Protocol: service.Protocol, Port: service.Port})
}

// give queues the rule that gives a service's connections to its pods.
func (t *hopWriter) give(service netstate.ServiceKey, backends netstate.Backends, there bool) error {
	f := familyOf(service.Key.Addr)
	slots := slotsOf(backends)
	t.maps++
	// IDs of sets are those of one transaction; hopSets has the first.
	pods := &nftables.Set{
		Table: hopTable(), Name: "__map%d", ID: firstMap + t.maps, Anonymous: true, Constant: true, IsMap: true,
		KeyType: nftables.TypeInteger, DataType: nftables.MustConcatSetType(f.addressType, nftables.TypeInetService),
	}
	elements := make([]nftables.SetElement, len(slots))
	for i, pod := range slots {
		elements[i] = nftables.SetElement{Key: binaryutil.NativeEndian.PutUint32(uint32(i)), Val: append(pod.Addr.AsSlice(), byte(pod.Port>>8), byte(pod.Port), 0, 0)}
	}
	chain := serviceChain(service)
	if there {
		t.conn.FlushChain(chain)
	} else {
		t.conn.AddChain(chain)
	}
	if err := t.conn.AddSet(pods, elements); err != nil {
		return err
	}
	for _, exprs := range f.refuse(backends.Refused) {
		t.conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: exprs})
	}
	t.conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: concat(
		f.choose(backends, uint32(len(slots))),
		[]expr.Any{
			&expr.Lookup{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, IsDestRegSet: true, SetName: pods.Name, SetID: pods.ID},
			&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.nfproto), RegAddrMin: unix.NFT_REG_1, RegProtoMin: f.protocolInPort},
		},
	)})
	return nil
}

// choose puts the number of a slot into the first register: the next one, or the one of the
// client's address.
func (f family) choose(by netstate.Backends, slots uint32) []expr.Any {
	if !by.Persistent {
		return []expr.Any{&expr.Numgen{Register: unix.NFT_REG_1, Modulus: slots, Type: unix.NFT_NG_INCREMENTAL}}
	}
	network, _ := netip.AddrFromSlice(slices.Repeat([]byte{0xff}, int(f.size)))
	mask, _ := network.Prefix(int(by.PersistencePrefix))
	return []expr.Any{
		f.address(f.source),
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: f.size,
			Mask: mask.Addr().AsSlice(), Xor: make([]byte, f.size),
		},
		&expr.Hash{SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Length: f.size, Modulus: slots, Seed: hashSeed, Type: expr.HashTypeJenkins},
	}
}

// hashSeed is the same on every node and in every version: with another one clients would
// change their pods.
const hashSeed = 0x6c767321

// serviceChain is the chain of a service, by a name that nft reads.
func serviceChain(service netstate.ServiceKey) *nftables.Chain {
	name := fmt.Sprintf("%s-%s-%d", strings.ToLower(service.Protocol.String()), service.Key.Addr, service.Port)
	return &nftables.Chain{Table: hopTable(), Name: strings.ReplaceAll(name, ":", "-")}
}
