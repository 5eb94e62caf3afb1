package agent

import (
	"errors"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// node is what the agent changes on its node, outside of pods.
type node struct {
	hop     *lasthop.LastHop
	tunnels *kernel.TunnelEnd
	replies *kernel.Replies
}

// openNode changes nothing yet.
func openNode(o options) (*node, error) {
	its := kernel.Options{Sysctls: o.sysctls, StateDir: o.stateDir}
	tunnels, err := kernel.NewTunnelEnd(its)
	if err != nil {
		return nil, err
	}
	replies, err := kernel.NewReplies(its)
	if err != nil {
		return nil, errors.Join(err, tunnels.Close())
	}
	return &node{&lasthop.LastHop{Timeout: kernel.DefaultTimeout}, tunnels, replies}, nil
}

// close gives up the sockets. What is in the kernel stays.
func (n *node) close() { _, _ = n.tunnels.Close(), n.replies.Close() }
