package app

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	directorcontroller "github.com/lvs-operator/lvs-operator/controllers/director"
)

const (
	// membershipTimeout bounds the check of whether the node should still run a director.
	membershipTimeout = time.Second
	// successorTimeout bounds the check of whether the API server's VIP has another director.
	successorTimeout = 5 * time.Second
	// cleanupTimeout bounds the cleanup at exit.
	cleanupTimeout = 15 * time.Second
	// withdrawInterval is the time between attempts to delete the Director object.
	withdrawInterval = time.Second
)

// stoppedDirector is the part of director.Director that is used at exit.
type stoppedDirector interface {
	MembershipKnown() bool
	PoolName() string
	Cleanup(context.Context) error
}

// isRemoved reports whether the director had left its pool, or the API server shows that the node should no longer
// run one. Without a response, it returns false.
func isRemoved(
	ctx context.Context, d stoppedDirector, live client.Client, node string, installation directorcontroller.Installation, log *slog.Logger,
) bool {
	if d.MembershipKnown() && d.PoolName() == "" {
		return true
	}
	belongs, err := belongs(ctx, live, node, installation)
	if err == nil && !belongs {
		checking, cancel := context.WithTimeout(ctx, successorTimeout)
		defer cancel()
		belongs, err = installation.MustStay(checking, node, d.PoolName())
	}
	if err != nil {
		log.Warn("Failed to check whether this node should still run a director; leaving the kernel unchanged", "error", err)
	}
	// Most exits are restarts, and a cleanup would end the connections that the kernel still forwards. If the
	// answer is unknown, everything therefore stays for the next process.
	return err == nil && !belongs
}

// cleanupIfRemoved cleans up the node at exit if isRemoved is true.
func cleanupIfRemoved(ctx context.Context, d stoppedDirector, live client.Client, node string, installation directorcontroller.Installation, log *slog.Logger) error {
	if !isRemoved(ctx, d, live, node, installation, log) {
		return nil
	}
	log.Info("This node no longer runs a director; cleaning up")
	cleaning, done := context.WithTimeout(ctx, cleanupTimeout)
	defer done()
	if err := d.Cleanup(cleaning); err != nil {
		return err
	}
	// If the DaemonSet starts no successor here, nothing else would delete the Director object.
	var last error
	if err := wait.PollUntilContextCancel(cleaning, withdrawInterval, true, func(ctx context.Context) (bool, error) {
		last = directorcontroller.Withdraw(ctx, live, live, node, time.Now())
		return last == nil, nil
	}); err != nil {
		return fmt.Errorf("leaving the DirectorPool: %w", cmp.Or(last, err))
	}
	return nil
}

// belongs reports whether both a pool and the DaemonSet select the node. Without the DaemonSet no
// director follows, and the kernel would keep answering for VIPs that have moved.
func belongs(ctx context.Context, live client.Client, node string, installation directorcontroller.Installation) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	if pool, err := directorcontroller.PoolOf(ctx, live, node, installation); err != nil || pool == nil {
		return false, err
	}
	return installation.Selects(ctx, node)
}
