package liveness

// Candidacy describes whether a director can take a group, and how it ranks. Each heartbeat carries it.
type Candidacy struct {
	// Candidate means that services are programmed, real servers are checked and the link is up.
	// Only a candidate takes another node's Lease; a holder need not be one to keep its own.
	Candidate bool
	// Impaired means that some VIPs would not work on this director. Like Cold, Cordoned and Excluded,
	// it lowers the rank but does not prevent a takeover.
	Impaired bool
	// Cold means that connection sync has not caught up, so a takeover would reset connections.
	Cold bool
	// Cordoned means that the node is about to be drained.
	Cordoned bool
	// Excluded means that the node is labeled to be left out of load balancers.
	Excluded bool
	// Priority is higher for preferred directors.
	Priority int32
}
