package main

import (
	"context"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

// neighborInterval is shorter than the time between two takeovers.
const neighborInterval = 100 * time.Millisecond

// moveTracker records when the VIP's MAC address changes in the client's neighbor table.
type moveTracker struct {
	mu    sync.Mutex
	last  string
	moves []time.Time
}

// watch polls the neighbor table until ctx is canceled.
func (m *moveTracker) watch(ctx context.Context) {
	tick := time.NewTicker(neighborInterval)
	defer tick.Stop()
	for {
		if table, err := os.ReadFile("/proc/net/arp"); err == nil {
			m.observe(time.Now(), neighborMAC(string(table), plan.VIP))
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// observe records the VIP's current MAC address, which is empty while it is unresolved.
func (m *moveTracker) observe(now time.Time, mac string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mac == "" || mac == m.last {
		return
	}
	if m.last != "" {
		m.moves = append(m.moves, now)
	}
	m.last = mac
}

// latest returns the time of the last move, or the zero time.
func (m *moveTracker) latest() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.moves) == 0 {
		return time.Time{}
	}
	return m.moves[len(m.moves)-1]
}

// split counts the moves before a time, and those at or after it.
func (m *moveTracker) split(at time.Time) (before, after int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, move := range m.moves {
		if move.Before(at) {
			before++
		} else {
			after++
		}
	}
	return before, after
}

// neighborMAC returns the MAC address of an IP address in /proc/net/arp, or "" if it is unresolved.
func neighborMAC(table, address string) string {
	const addressField, macField, fields = 0, 3, 6
	for line := range strings.Lines(table) {
		columns := strings.Fields(line)
		if len(columns) == fields && columns[addressField] == address && columns[macField] != "00:00:00:00:00:00" {
			return columns[macField]
		}
	}
	return ""
}
