// Package hits accounts for the packets that the flow cache forwards, which IPVS and nftables do not count.
// The agent saves a Report, and a Source adds it to the traffic that the agent or the director exports.
package hits

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// FileName is the name of the Report in the agent's state directory.
const FileName = "flow-cache.json"

const (
	// maxEntries bounds the entries that name a server.
	maxEntries = 4096
	// rateWindow matches the moving average of IPVS.
	rateWindow = 8 * time.Second
	// minRate is the number of packets per second below which an entry is idle.
	minRate = 0.05
)

// Path identifies the flows that share a counter.
type Path struct {
	Target telemetry.Target `json:"target"`
	// Server is set for translated flows, and MAC for the others. In a range, the port is the first one.
	Server netip.AddrPort `json:"server,omitzero"`
	MAC    string         `json:"mac,omitempty"`
	Reply  bool           `json:"reply,omitempty"`
	// Scheduled means that the misses pass through IPVS, if the node is a director.
	Scheduled bool `json:"scheduled,omitempty"`
}

// Entry is the traffic that the cache has forwarded on a Path.
type Entry struct {
	Path
	// NextHops are the addresses of the host or node that IPVS chose, unless IPVS translates.
	NextHops []netip.Addr     `json:"nextHops,omitempty"`
	Volume   telemetry.Volume `json:"volume"`
	Rate     telemetry.Rate   `json:"rate,omitzero"`
	// Used is the Unix time of the last hit.
	Used int64 `json:"used"`
}

// Report accumulates the hits of all agent processes since the node booted. Directors of other versions
// read it, so fields may be added but not changed.
type Report struct {
	Time    time.Time `json:"time"`
	Entries []Entry   `json:"entries"`
	// Devices are the indexes of the interfaces that have the cache's qdisc.
	Devices []int `json:"devices,omitempty"`
}

// Add records the hits since the previous call, and reports whether an entry has changed.
func (r *Report) Add(added map[Path]telemetry.Volume, now time.Time) (changed bool) {
	unknown := maps.Clone(added)
	for _, e := range r.Entries {
		delete(unknown, e.Path)
	}
	for path := range unknown {
		r.Entries = append(r.Entries, Entry{Path: path})
	}
	decay := 1 - min(max(now.Sub(r.Time), 0), rateWindow).Seconds()/rateWindow.Seconds()
	r.Time = now
	for i := range r.Entries {
		e := &r.Entries[i]
		volume, used := added[e.Path]
		changed = changed || used || e.Rate.Packets > 0
		if used {
			e.Used = now.Unix()
		}
		e.Volume = e.Volume.Plus(volume)
		e.Rate.Packets = e.Rate.Packets*decay + float64(volume.Packets)/rateWindow.Seconds()
		e.Rate.Bytes = e.Rate.Bytes*decay + float64(volume.Bytes)/rateWindow.Seconds()
		if e.Rate.Packets < minRate {
			e.Rate = telemetry.Rate{}
		}
	}
	r.limit()
	return changed
}

// limit merges the least recently used entries by port, whose totals must not decrease.
func (r *Report) limit() {
	if len(r.Entries) <= maxEntries {
		return
	}
	slices.SortFunc(r.Entries, func(a, b Entry) int { return cmp.Compare(b.Used, a.Used) })
	merged := map[Path]telemetry.Volume{}
	for _, e := range r.Entries[maxEntries:] {
		port := Path{Target: e.Target, Reply: e.Reply, Scheduled: e.Scheduled}
		merged[port] = merged[port].Plus(e.Volume)
	}
	r.Entries = r.Entries[:maxEntries]
	for path, volume := range merged {
		r.Entries = append(r.Entries, Entry{Path: path, Volume: volume})
	}
}

// Read decodes a file. The error wraps fs.ErrNotExist if there is none.
func Read(file string, into any) error {
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("reading the flow cache's counters: %w", err)
	}
	return nil
}

// Write replaces a file atomically. Unlike package atomicfile, it does not sync: the counters change
// constantly, and are obsolete after a reboot.
func Write(file string, content any) error {
	data, err := json.Marshal(content)
	if err == nil {
		err = os.WriteFile(file+".new", data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("saving the flow cache's counters: %w", err)
	}
	return os.Rename(file+".new", file)
}

// Remove deletes a file, and what a failed Write has left of it. A missing file is no error.
func Remove(file string) error { return errors.Join(os.RemoveAll(file), os.RemoveAll(file+".new")) }
