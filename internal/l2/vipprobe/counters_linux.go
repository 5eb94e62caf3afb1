package vipprobe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const netlinkTimeout = 5 * time.Second

// The counting chains. Each has one set per family, named after it, with a counter per element.
var (
	// Before any firewall.
	arrivedChain = nft.ChainSpec{Name: "arrived", Hook: nftables.ChainHookPrerouting, Priority: -400}
	// After the firewalls of the input hook, and before the guard marks and hides packets at 89.
	acceptedChain = nft.ChainSpec{Name: "taken", Hook: nftables.ChainHookInput, Priority: 80}
	// The order matters: see Counts.
	counterChains = []nft.ChainSpec{arrivedChain, acceptedChain}
)

// ReadCounts returns the counters of the services on this director. A service is counted from the
// first call that includes it until a call omits it, and restarts at 0 if the ruleset is flushed.
// A call without services removes the counting chains, which cost time for every packet.
//
// ReadCounts uses the network namespace of the calling thread, and needs CAP_NET_ADMIN and Linux 5.7.
// It must not be called concurrently.
func ReadCounts(ctx context.Context, services []netstate.ServiceKey) (map[netstate.ServiceKey]Counts, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	namespace := nft.Namespace{Timeout: netlinkTimeout}
	conn, err := namespace.Connect()
	if err != nil {
		return nil, err
	}
	counts := map[netstate.ServiceKey]Counts{}
	for _, service := range services {
		if service.Key.Addr.IsValid() {
			counts[service] = Counts{}
		}
	}
	if len(counts) == 0 {
		return counts, removeCounters(conn)
	}
	if err := namespace.Ensure(describeCounters()); err != nil {
		return nil, fmt.Errorf("creating the counters: %w", err)
	}
	for _, chain := range counterChains {
		for _, f := range nft.Families {
			if err := syncSet(conn, chain, f, counts); err != nil {
				return nil, fmt.Errorf("reading the counters in set %s: %w", counterSet(chain, f).Name, err)
			}
		}
	}
	return counts, nil
}

// syncSet copies the counters of one set to counts, and makes the set's elements match its keys.
func syncSet(conn *nftables.Conn, chain nft.ChainSpec, f nft.Family, counts map[netstate.ServiceKey]Counts) error {
	set := counterSet(chain, f)
	have, err := conn.GetSetElements(set)
	if err != nil {
		return err
	}
	existing := map[string]nftables.SetElement{}
	for i, element := range have {
		existing[string(element.Key)] = element
		have[i] = nftables.SetElement{Key: element.Key}
	}
	var want []nftables.SetElement
	for service, c := range counts {
		if !f.Contains(service.Key.Addr) {
			continue
		}
		key := nft.ServiceKey(service.Key.Addr, service.Protocol, service.Port)
		want = append(want, nftables.SetElement{Key: key})
		switch element, found := existing[string(key)]; {
		case !found:
		case element.Counter == nil:
			return errors.New("the kernel does not support per-element counters")
		case chain == arrivedChain:
			c.Arrived = element.Counter.Packets
		default:
			c.Accepted = element.Counter.Packets
		}
		counts[service] = c
	}
	if err := nft.QueueElements(conn, set, nft.Difference(have, want), nft.Difference(want, have)); err != nil {
		return err
	}
	return conn.Flush()
}

// counterTable is the guard's table, so removing the guard also removes the counters.
func counterTable() *nftables.Table {
	return &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
}

func counterSet(chain nft.ChainSpec, f nft.Family) *nftables.Set {
	set := f.NewSet(counterTable(), chain.Name, f.ServiceType())
	set.Counter = true
	return set
}

func removeCounters(conn *nftables.Conn) error {
	for _, spec := range counterChains {
		if chain := spec.In(counterTable()).Chain; nft.HasChain(conn, chain) {
			conn.FlushChain(chain)
			conn.DelChain(chain)
			conn.DelSet(counterSet(spec, nft.IPv4))
			conn.DelSet(counterSet(spec, nft.IPv6))
		}
	}
	return conn.Flush()
}

func describeCounters() nft.Table {
	t := nft.NewTable(counterTable())
	for _, chain := range counterChains {
		t.AddChain(counterTable(), chain)
		for _, f := range nft.Families {
			set := counterSet(chain, f)
			t.Sets = append(t.Sets, nft.Set{Set: set})
			t.Append(chain,
				f.Rule("SYN", nft.TCPFlagsAre(flagSYN|flagACK, flagSYN), f.Service().In(set.Name)),
				f.Rule("not TCP", nft.Not(nft.IsTCP()), f.Service().In(set.Name)))
		}
	}
	return t
}
