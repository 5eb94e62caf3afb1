package guard

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/google/nftables"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A verdict map sends the ports of a VirtualServer to one chain, whose name records their netstate.Limit.
// The packets are untracked, so the chain has a set of its own that tells known UDP flows from new ones.

const (
	// limitPrefix has the rate, the protocol and the port. The VIP follows it.
	limitPrefix = "limit-%d-%d-%d-"
	overLimit   = "over the limit"
	// An SCTP packet starts an association if its first chunk is an INIT (RFC 9260, section 3.2).
	chunkTypeOffset, chunkINIT = 12, 1
)

// enforceLimits exempts the packets that another director has already admitted.
func enforceLimits(f nft.Family) nft.Rule {
	return f.Rule("connection limits", nft.Not(nft.IsFromDirector()), f.Service().VerdictMap(limitedKind.name+f.Version))
}

// limitDelegated applies the limits of the services that the cluster's proxy handles for all clients. The set internal
// has no such rule: its clients create no IPVS entry, and the same pod on another node would not be counted.
func limitDelegated(f nft.Family) nft.Rule {
	limit := f.Service().VerdictMap(limitedKind.name + f.Version)
	return f.Rule("connection limits, proxied", f.Service().In("proxied"+f.Version), limit)
}

func limitChain(k netstate.GuardKey) nft.ChainSpec {
	prefix := fmt.Sprintf(limitPrefix, k.Limit.PerSecond, k.Limit.Of.Protocol, k.Limit.Of.Number)
	if k.Limit.PerClient > 0 {
		prefix = fmt.Sprintf(perClientPrefix+"%d-%s", k.Limit.PerClient, prefix)
	}
	return nft.ChainSpec{Name: prefix + strings.ReplaceAll(k.VIP.String(), ":", "-")}
}

// parseLimit returns the zero Limit for a chain that limitChain has not named.
func parseLimit(verdict []byte) (limit netstate.Limit) {
	name := chainOfVerdict(verdict)
	if strings.HasPrefix(name, perClientPrefix) {
		if _, err := fmt.Sscanf(name, perClientPrefix+"%d-%s", &limit.PerClient, &name); err != nil {
			return netstate.Limit{}
		}
	}
	if _, err := fmt.Sscanf(name, limitPrefix, &limit.PerSecond, &limit.Of.Protocol, &limit.Of.Number); err != nil {
		return netstate.Limit{}
	}
	return limit
}

func limitIn(reply []mdnetlink.Message) netstate.Limit {
	return parseLimit(elementField(reply, unix.NFTA_SET_ELEM_DATA, unix.NFTA_DATA_VERDICT))
}

// describeLimit returns the chain of a limit. It adds new flows to knownFlows, and also finds flows in the earlier sets.
func describeLimit(k netstate.GuardKey, earlier []string) nft.Table {
	f := nft.FamilyOf(k.VIP)
	flows := knownFlows(k)
	flow := nft.Key(f.Saddr(), nft.SPort, f.Daddr(), nft.DPort)
	t := nft.Table{Sets: []nft.Set{{Set: flows}}}
	chain := limitChain(k).In(inetTable(), nft.NewRule("open TCP connections", nft.IsTCPWithoutSYN(), nft.Return()))
	for _, set := range withKnownFlows(k, earlier) {
		chain.Add(f.Rule("known UDP flows", nft.IsUDP(), flow.In(set), flow.UpdateIn(set, nft.DefaultTimeout), nft.Return()))
	}
	chain.Add(nft.NewRule("SCTP without INIT",
		nft.L4Proto.Is(unix.IPPROTO_SCTP), nft.TransportHeader.Byte(chunkTypeOffset).IsNot(chunkINIT), nft.Return()))
	overTotal := nft.NewRule(overLimit, nft.OverRate(k.Limit.PerSecond), nft.Drop())
	if k.Limit.PerClient == 0 {
		chain.Add(overTotal)
	} else {
		t.Sets = append(t.Sets, nft.Set{Set: recentClients(k)})
		chain.Add(limitKnownClients(k), overTotal, addNewClients(k))
	}
	chain.Add(f.Rule("new UDP flows", nft.IsUDP(), flow.AddTo(flows.Name, nft.DefaultTimeout)))
	t.Chains = append(t.Chains, chain)
	return t
}

// limits holds the kernel's Limit of ports, which are keyed as in restrictions.
type limits map[netstate.GuardKey]netstate.Limit

// readLimits reads the ports of those entries that have a Limit.
func (g Guard) readLimits(ctx context.Context, entries iter.Seq[netstate.GuardKey]) (limits, error) {
	limited := slices.DeleteFunc(slices.Collect(entries), func(k netstate.GuardKey) bool { return !k.Limits() })
	if len(limited) == 0 {
		return nil, nil
	}
	conn, err := g.namespace().Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	found := limits{}
	for _, k := range limited {
		reply, err := g.getEntry(ctx, conn, setOf(k), k)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", k, err)
		}
		if len(reply) > 0 {
			found[serviceOf(k)] = limitIn(reply)
		}
	}
	return found, nil
}

// queue adds (true) and deletes (false) the entries that have a Limit, and returns the entries that this replaces.
// It also rewrites existing chains, because another program may have flushed them.
func (l limits) queue(conn *nftables.Conn, changes map[netstate.GuardKey]bool, sets flowSets) (replaced []netstate.GuardKey, err error) {
	inherited := l.inheritedSets(changes, sets)
	for k, desired := range changes {
		if old, exists := l[serviceOf(k)]; exists && k.Limits() && desired != (old == k.Limit) {
			delete(l, serviceOf(k))
			err = errors.Join(err, conn.SetDeleteElements(setOf(k).describe(), []nftables.SetElement{elementOf(k)}))
			k.Limit = old
			replaced = append(replaced, k)
		}
	}
	written := map[string]bool{}
	for k, desired := range changes {
		if !desired || !k.Limits() {
			continue
		}
		chain := limitChain(k)
		if !written[chain.Name] {
			written[chain.Name] = true
			err = errors.Join(err, describeLimit(k, inherited[chain.Name]).Queue(conn))
		}
		if _, exists := l[serviceOf(k)]; !exists {
			element := elementOf(k)
			element.VerdictData = chain.JumpVerdict()
			err = errors.Join(err, conn.SetAddElements(setOf(k).describe(), []nftables.SetElement{element}))
		}
	}
	return replaced, err
}

// deleteUnusedLimits ignores errors, because the kernel refuses to delete a chain or a set that is still in use.
func deleteUnusedLimits(conn *nftables.Conn, replaced []netstate.GuardKey, sets flowSets) {
	unused := map[netstate.GuardKey]bool{}
	for _, k := range replaced {
		unused[netstate.GuardKey{VIP: k.VIP, Limit: k.Limit}] = true
	}
	for k := range unused {
		chain := limitChain(k)
		conn.DelChain(chain.In(inetTable()).Chain)
		if conn.Flush() != nil {
			continue
		}
		names := withKnownFlows(k, sets[chain.Name])
		if k.Limit.PerClient > 0 {
			names = append(names, recentClients(k).Name)
		}
		for _, name := range names {
			conn.DelSet(&nftables.Set{Table: inetTable(), Name: name})
			_ = conn.Flush()
		}
	}
}

// listLimited returns the entries that the elements of a verdict map represent.
func (g Guard) listLimited(elements []nftables.SetElement) ([]netstate.GuardKey, error) {
	var entries []netstate.GuardKey
	for _, e := range elements {
		k, ok := parsePorts(e)
		k.Limit = parseLimit(e.Val)
		if ok && k.Limits() {
			entries = append(entries, k)
		}
	}
	return g.intactLimits(entries)
}

// intactLimits returns the entries whose chains have their rules.
func (g Guard) intactLimits(entries []netstate.GuardKey) ([]netstate.GuardKey, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	conn, done, err := g.namespace().Session()
	if err != nil {
		return nil, err
	}
	defer done()
	return slices.DeleteFunc(entries, func(k netstate.GuardKey) bool {
		return !describeLimit(k, flowSetsOf(conn, k)).HasRules(conn)
	}), nil
}

// Dropped returns the attempts that the Limit of each entry has dropped since its last change.
func (g Guard) Dropped(entries []netstate.GuardKey) ([]uint64, error) {
	conn, done, err := g.namespace().Session()
	if err != nil {
		return nil, err
	}
	defer done()
	dropped := make([]uint64, len(entries))
	for i, k := range entries {
		if dropped[i], err = nft.CountedPackets(conn, limitChain(k).In(inetTable()).Chain, overLimit); err != nil {
			return nil, fmt.Errorf("reading the counter of %s: %w", k, err)
		}
	}
	return dropped, nil
}
