package realserver

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// maxTunnelSources bounds the filter, which has one rule for each source.
const maxTunnelSources = 64

// Tunnel is the host's end of the directors' tunnels. route.HostTunnel implements it.
type Tunnel interface {
	// Problems lists what Prepare would have to repair.
	Problems(context.Context) ([]string, error)
	Prepare(context.Context) error
	// Watch reports the changes that may need a repair, until ctx ends.
	Watch(context.Context) <-chan []drift.Change
}

// ParseTunnelSources parses networks and single addresses. Each VIP needs one of its family.
func ParseTunnelSources(texts []string, vips []netip.Addr) (sources []netip.Prefix, err error) {
	if len(texts) > maxTunnelSources {
		return nil, fmt.Errorf("%d networks are listed, and the limit is %d", len(texts), maxTunnelSources)
	}
	for _, text := range texts {
		source, _ := netip.ParsePrefix(text)
		if addr, err := netip.ParseAddr(text); err == nil && addr.Zone() == "" {
			source = netip.PrefixFrom(addr, addr.BitLen())
		}
		if !source.IsValid() || source.Addr().Is4In6() {
			return nil, fmt.Errorf("%q is not an IPv4 or IPv6 address or CIDR", text)
		}
		if source != source.Masked() {
			return nil, fmt.Errorf("%s has host bits: write %s or %s", source, source.Masked(), source.Addr())
		}
		sources = append(sources, source)
	}
	for _, vip := range vips {
		if !slices.ContainsFunc(sources, func(source netip.Prefix) bool { return source.Addr().Is4() == vip.Is4() }) {
			return nil, fmt.Errorf("the directors' network in the address family of VIP %s is required", vip)
		}
	}
	return sources, nil
}

// MaintainTunnel repairs a tunnel after each change and at each interval, until ctx ends.
func MaintainTunnel(ctx context.Context, tunnel Tunnel, interval time.Duration, log *slog.Logger) {
	lastError := ""
	wakeup.Run(ctx, tunnel.Watch(ctx), repairDelay, interval, func() {
		if err := repairTunnel(ctx, tunnel, log); err == nil {
			lastError = ""
		} else if ctx.Err() == nil && err.Error() != lastError {
			log.Error("Failed to repair the tunnel; retrying", "error", err)
			lastError = err.Error()
		}
	})
}

func repairTunnel(ctx context.Context, tunnel Tunnel, log *slog.Logger) error {
	problems, err := tunnel.Problems(ctx)
	if err != nil || len(problems) == 0 {
		return err
	}
	if err := tunnel.Prepare(ctx); err != nil {
		return err
	}
	log.Info("Repaired", "what", "tunnel", "found", strings.Join(problems, "; "))
	return nil
}
