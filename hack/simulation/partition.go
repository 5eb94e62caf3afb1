package simulation

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
)

// Partition is a kind of network failure. The host notices only Cable.
type Partition string

// The partitions. Most are those of the rig's package network.
const (
	// API drops all traffic between a node and the API server, and APIRequests only the node's requests.
	API         Partition = "api"
	APIRequests Partition = "api-requests"
	// SlowAPI delays the API server's responses to a node by 2 s.
	SlowAPI Partition = "slow-api"
	// Peers drops all traffic with other nodes, and Servers that with the real servers.
	Peers   Partition = "peers"
	Servers Partition = "servers"
	// Gossip drops a node's gossip and nothing else, as a firewall would.
	Gossip Partition = "gossip"
	// Inbound and Outbound drop one direction of a host's traffic on the LAN, and LAN drops both.
	Inbound  Partition = "inbound"
	Outbound Partition = "outbound"
	LAN      Partition = "lan"
	// Cable is LAN with a loss of carrier.
	Cable Partition = "cable"
	// All is LAN and API.
	All Partition = "all"
)

// Cut adds partitions to those that the node already has.
func (n *Node) Cut(partitions ...Partition) (heal func()) {
	n.pool.Logf("%s is cut: %v", n, partitions)
	healLAN := n.pool.cutLAN(n.Host, partitions...)
	n.editPartitions(partitions, func(p Partition) { n.partitions = append(n.partitions, p) })
	return func() {
		n.pool.Logf("%s is healed: %v", n, partitions)
		healLAN()
		n.editPartitions(partitions, func(p Partition) {
			i := slices.Index(n.partitions, p)
			n.partitions = slices.Delete(n.partitions, i, i+1)
		})
	}
}

func (n *Node) editPartitions(partitions []Partition, edit func(Partition)) {
	n.mu.Lock()
	for _, p := range partitions {
		edit(p)
	}
	n.mu.Unlock()
	if slices.Contains(partitions, Cable) {
		n.kernel.Load().notifyLink()
	}
}

func (n *Node) has(partition Partition) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.partitions, partition)
}

func (p *Pool) cutLAN(host *lan.Host, partitions ...Partition) (heal func()) {
	return p.LAN.Drop(func(from, to *lan.Host, traffic lan.Traffic) bool {
		other := from
		if from == host {
			other = to
		} else if to != host {
			return false
		}
		return slices.ContainsFunc(partitions, func(partition Partition) bool {
			switch partition {
			case LAN, Cable, All:
				return true
			case Inbound:
				return to == host
			case Outbound:
				return from == host
			case Gossip:
				return traffic == lan.Gossip
			case Peers:
				return p.isNode(other.Addr)
			case Servers:
				return slices.Contains(p.Servers, other)
			default:
				return false
			}
		})
	})
}

// Separate cuts off a group of hosts on the LAN, as a failed switch does.
func (p *Pool) Separate(group ...*lan.Host) (heal func()) {
	p.Logf("%v are separated", group)
	rejoin := p.LAN.Separate(group...)
	return func() {
		p.Logf("%v are reconnected", group)
		rejoin()
	}
}

// StopAPI stops the API server, which then refuses connections.
func (p *Pool) StopAPI() (start func()) {
	p.Logf("the API server stops")
	p.api.setStopped(true)
	return func() {
		p.Logf("the API server starts")
		p.api.setStopped(false)
	}
}
