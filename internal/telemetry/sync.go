package telemetry

import "time"

// SyncScope identifies IPVS entries that connection sync copies to the same directors.
type SyncScope struct {
	Pool  string
	Group int
	// Rack is empty unless the pool has racks.
	Rack string
}

// handshakeLifetime is how long IPVS keeps an incomplete handshake: for 60 s after the last SYN, which
// clients retransmit for about as long.
const handshakeLifetime = 2 * time.Minute

// SyncedEntries returns a lower estimate of the entries that connection sync has sent. It sends no
// incomplete handshake, but IPVS counts those as active. So each recent connection is assumed to be one.
func (t *Traffic) SyncedEntries() float64 {
	recent := 0.0
	if t.Rate != nil {
		recent = t.Rate.Connections * handshakeLifetime.Seconds()
	}
	return float64(t.Inactive) + max(float64(t.Active)-recent, 0)
}
