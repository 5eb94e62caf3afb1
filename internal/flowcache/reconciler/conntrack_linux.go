package reconciler

import (
	"errors"
	"io/fs"
	"strconv"

	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
)

const conntrackTCP = "netfilter/nf_conntrack_tcp_"

// relaxConntrack adapts connection tracking to seeing only some packets. It would consider the others'
// successors invalid, and forget an idle connection after 5 minutes because it missed an acknowledgment.
// The settings are never restored, because connections depend on them for as long as they stay open.
func relaxConntrack(tree sysctl.Tree) error {
	established, err := tree.ReadInt(conntrackTCP + "timeout_established")
	if errors.Is(err, fs.ErrNotExist) {
		return nil // The module is not loaded.
	}
	if err != nil {
		return err
	}
	for name, least := range map[string]int{"be_liberal": 1, "timeout_unacknowledged": established, "timeout_max_retrans": established} {
		found, err := tree.ReadInt(conntrackTCP + name)
		if err == nil && found < least {
			err = tree.Write(conntrackTCP+name, strconv.Itoa(least))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
