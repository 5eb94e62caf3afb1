// Package agent is the command realserver agent: on a node of a cluster it makes
// the pods that VirtualServers select real servers. The commands for hosts outside
// a cluster know nothing of it.
package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/nodeaddresses"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
	"github.com/lvs-operator/lvs-operator/internal/realserver/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/realserver/pods"
)

const usage = `realserver agent makes the pods of this node that VirtualServers select real
servers. Pods on the directors' network get VIPs on lo, and sysctls that keep them from
answering ARP for these. For other pods the node takes what directors send and hands it
on. It runs as a DaemonSet. When it ends it leaves everything in place; the next one
takes over.

Usage:
  realserver agent [flags]

Exit status: 0 done; 1 failure; 2 misuse.

Flags:
`

// Run runs the command and returns its exit status. Args are those after the word
// agent.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := parse(args, os.Getenv)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, usage, o.flags.FlagUsages())
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "realserver agent: %v\n", err)
		return 2
	}
	if err := serve(ctx, o, stderr); err != nil {
		fmt.Fprintf(stderr, "realserver agent: %s\n", strings.ReplaceAll(err.Error(), "\n", "; "))
		return 1
	}
	return 0
}

// serve runs the agent until ctx ends.
func serve(ctx context.Context, o options, stderr io.Writer) error {
	log := logging.Start(stderr, o.logLevel)
	lock, err := realserver.StateDir(o.stateDir).Lock(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release() }()
	runtime, err := podnetns.New(podnetns.Options{Sockets: o.sockets(), NetNS: o.netns})
	if err != nil {
		return err
	}
	defer func() { _ = runtime.Close() }()
	changed := newNews()
	agent := pods.New(pods.Options{
		Runtime: runtime, OpenHost: pods.OpenKernel(o.sysctls), StateDir: o.stateDir, Changed: changed.tell, Log: log,
	})
	addresses := &nodeaddresses.Watcher{Changed: changed.tell, Log: log}
	checks := health.NewScheduler(health.Options{Checkers: health.Standard(), OnChange: func(string) { changed.tell() }})
	defer checks.Close()
	its, err := openNode(o)
	if err != nil {
		return err
	}
	defer its.close()
	given := connections{hop: its.hop, sysctls: o.sysctls}
	given.export(metrics.Registry)
	cluster, err := newCluster(o, parts{
		agent: agent, hop: its.hop, tunnels: its.tunnels, replies: its.replies, connections: given, health: checks, own: addresses, changed: changed,
	}, log)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { addresses.Run(ctx); return nil })
	group.Go(func() error { agent.Run(ctx); return nil })
	group.Go(func() error { restoreHop(ctx, its.hop, changed, log); return nil })
	group.Go(func() error { cluster.run(ctx); return nil })
	group.Go(func() error {
		return listen.Serve(ctx, o.metrics, promhttp.HandlerFor(metrics.Registry, promhttp.HandlerOpts{}))
	})
	group.Go(func() error { return listen.Serve(ctx, o.health, listen.Health(cluster.alive, cluster.ready)) })
	defer cluster.leave(its.hop.Remove, its.tunnels.Restore, its.replies.Restore)
	return group.Wait()
}

// hopRetry is how soon the kernel is asked again for changes of the last hop's table.
const hopRetry = 10 * time.Second

// restoreHop has the last hop's table looked at when somebody deletes one of its name, as
// `nft flush ruleset` does.
func restoreHop(ctx context.Context, hop *lasthop.LastHop, changed *news, log *slog.Logger) {
	for ctx.Err() == nil {
		gone, err := hop.Watch(ctx)
		if err != nil {
			log.Warn("Watching for changes of nftables", "error", err)
		}
		changed.tell() // It may have happened while nobody watched.
		for err == nil {
			if _, open := <-gone; !open {
				break
			}
			changed.tell()
		}
		select {
		case <-ctx.Done():
		case <-time.After(hopRetry):
		}
	}
}
