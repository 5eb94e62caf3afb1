package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// pingTimeout is how long Status waits for a guest's agent.
const pingTimeout = 10 * time.Second

// Member is the status of a node or host.
type Member struct {
	Name string
	// Addresses holds the LAN addresses and, for a node, the management address.
	Addresses []string
	// State is "running", "booting" (the agent does not answer) or "off" for a node. For a host it
	// is "stopped" if its responder is not running, and otherwise "running".
	State string
	Cuts  []Cut
	// Pods is a node's pod network.
	Pods PodNetwork
}

// Status returns the status of every node and host.
func (l *Lab) Status(ctx context.Context) ([]Member, error) {
	s, err := readState(l.config.Name)
	if err != nil {
		return nil, err
	}
	nodes := l.config.Nodes()
	members := make([]Member, len(nodes))
	var group sync.WaitGroup
	for i, n := range nodes {
		group.Go(func() {
			members[i] = Member{
				Name: n.Name, State: l.nodeState(ctx, n.Name), Cuts: s.Cuts[n.Name], Pods: n.Pods,
				Addresses: []string{n.LAN.Addr().String(), n.LAN6.Addr().String(), n.Management.Addr().String()},
			}
		})
	}
	group.Wait()
	for _, host := range Hosts() {
		members = append(members, l.hostMember(host))
	}
	return members, nil
}

func (l *Lab) nodeState(ctx context.Context, name string) string {
	if _, running := l.recorded(nodeProcess(name)); !running {
		return "off"
	}
	limited, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	if code, err := l.Exec(limited, name, []string{"true"}, wire.Streams{}); err != nil || code != 0 {
		return "booting"
	}
	return "running"
}

func (l *Lab) hostMember(host Host) Member {
	member := Member{Name: host.Name, State: "running"}
	if host.LAN.IsValid() {
		member.Addresses = []string{host.LAN.Addr().String(), host.LAN6.Addr().String()}
	}
	switch host.Name {
	case Router:
		member.Addresses = append(member.Addresses, "192.168.12.1", "fd00:12::1")
	case Far:
		member.Addresses = []string{"192.168.12.10", "fd00:12::10"}
	}
	if host.Responder {
		if _, running := l.recorded(responderProcess(host.Name)); !running {
			member.State = "stopped"
		}
	}
	return member
}
