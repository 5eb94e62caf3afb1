package hits

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
	"github.com/lvs-operator/lvs-operator/internal/telemetry/export"
)

// BaselinesName is the name of a Source's own file.
const BaselinesName = "flow-cache-baselines.json"

// Source adds the hits of the node's cache to another export.Source. Without a Report it changes nothing.
type Source struct {
	export.Source
	// AgentDir and OwnDir are the state directories of the agent and of this process. They differ on a director.
	AgentDir, OwnDir string

	mu        sync.Mutex
	baselines map[string]baseline
}

// Measure implements export.Source.
func (s *Source) Measure(ctx context.Context, ports []telemetry.Port) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	measureErr := s.Source.Measure(ctx, ports)
	var report Report
	if err := Read(filepath.Join(s.AgentDir, FileName), &report); errors.Is(err, fs.ErrNotExist) {
		return measureErr
	} else if err != nil {
		return errors.Join(measureErr, err)
	}
	file := filepath.Join(s.OwnDir, BaselinesName)
	if s.baselines == nil && (Read(file, &s.baselines) != nil || s.baselines == nil) {
		s.baselines = map[string]baseline{}
	}
	byVIP := map[netip.Addr][]Entry{}
	for _, e := range report.Entries {
		if time.Since(report.Time) > rateWindow {
			e.Rate = telemetry.Rate{} // The agent has stopped.
		}
		byVIP[e.Target.VIP] = append(byVIP[e.Target.VIP], e)
	}
	for i := range ports {
		s.addTo(&ports[i], byVIP[ports[i].VIP])
	}
	maps.DeleteFunc(s.baselines, func(_ string, b baseline) bool { return time.Since(b.Seen) > baselineExpiry })
	return errors.Join(measureErr, Write(file, s.baselines))
}

func (s *Source) addTo(port *telemetry.Port, entries []Entry) {
	director := s.OwnDir != s.AgentDir
	var total sum
	servers := make([]sum, len(port.Servers))
	for _, e := range entries {
		if !covers(port, e.Target) || director && !e.Scheduled {
			continue
		}
		total.add(e, 1)
		receivers := receiversOf(port, e, director)
		for _, i := range receivers {
			servers[i].add(e, len(receivers))
		}
	}
	s.apply(port.String(), port.Traffic, total)
	for i := range port.Servers {
		server := &port.Servers[i]
		s.apply(port.String()+" "+server.Address.String(), server.Traffic, servers[i])
	}
}

func (s *Source) apply(series string, traffic *telemetry.Traffic, hits sum) {
	if traffic != nil && hits != (sum{}) {
		s.baselines[series] = s.baselines[series].apply(traffic, hits, time.Now())
	}
}

func covers(port *telemetry.Port, target telemetry.Target) bool {
	return port.Target == target || slices.ContainsFunc(port.Ranges, func(r telemetry.PortRange) bool {
		return r.Protocol == target.Protocol && r.First <= target.Port && target.Port <= r.Last
	})
}

// receiversOf returns the indexes of an entry's servers. There are several if they share a MAC address.
func receiversOf(port *telemetry.Port, e Entry, director bool) (indexes []int) {
	for i := range port.Servers {
		server := &port.Servers[i]
		matches := server.Is(e.Server)
		if director && len(e.NextHops) > 0 {
			matches = slices.Contains(e.NextHops, server.Address.Addr())
		}
		if matches && !server.Via.IsValid() {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
