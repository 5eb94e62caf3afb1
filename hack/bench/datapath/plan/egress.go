package plan

// The names of the paths from a pod to Server.
const (
	// Masqueraded and FromVIP start at Worker. The source that Server sees decides the name.
	Masqueraded = "masqueraded"
	FromVIP     = "from-vip"
	// WithoutAgent is masqueraded by ProxyWorker.
	WithoutAgent = "without-agent"
)

// Reply is a Datagram in the other direction.
const Reply Workload = "UDP reply"

// EgressWorkloads returns the workloads of pods in the order of the table.
func EgressWorkloads() []Workload { return []Workload{Datagram, Reply, Exchange, Connection} }
