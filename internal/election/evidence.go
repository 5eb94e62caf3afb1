package election

import (
	"log/slog"
	"time"
)

// Evidence is what a director knew about its predecessor when it took over.
type Evidence struct {
	// Probe is the last probe of the predecessor's node.
	Probe NetworkProbe
	// HeardAt is when its last heartbeat arrived.
	HeardAt, DecidedAt time.Time
}

func (t *tracker) evidence(now time.Time) Evidence {
	r := t.gossip.reports.find(t.network.Probe.Node)
	if !r.Liveness.Lost() || r.LastSeen.IsZero() || !t.network.current(now) {
		return Evidence{}
	}
	return Evidence{Probe: t.network.Probe, HeardAt: r.LastSeen, DecidedAt: now}
}

// LogValue implements slog.LogValuer. The durations are those of consecutive steps.
func (e Evidence) LogValue() slog.Value {
	p := e.Probe
	if p.Node == "" {
		return slog.GroupValue()
	}
	return slog.GroupValue(
		slog.String("node", p.Node),
		slog.Bool("nodeReplied", p.NodeReplied),
		slog.Bool("arpSuppressed", p.Proxied),
		slog.Int("references", p.HostsProbed),
		slog.Int("referencesReplied", p.HostsReplied),
		slog.Duration("silence", p.Start.Sub(e.HeardAt)),
		slog.Duration("probe", p.End.Sub(p.Start)),
		slog.Duration("decision", e.DecidedAt.Sub(p.End)),
	)
}
