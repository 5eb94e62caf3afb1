package twin

// Ground is what justifies a difference.
type Ground string

// The only grounds.
const (
	Benefit Ground = "benefit"
	// Limit is one of IPVS or of direct server return.
	Limit Ground = "limit"
	// Default is released behavior. The guide's row names the setting that changes it.
	Default Ground = "default"
)

// Difference is a row of "Differences from kube-proxy" in docs/reference/services.md.
type Difference struct {
	Case   string
	Ground Ground
	// Permits reports whether the difference explains a failure. It is nil if the suite must see none.
	Permits func(Result) bool
}

// Differences are the intended differences from kube-proxy.
var Differences = []Difference{
	{Case: "client address", Ground: Benefit},
	{Case: "load distribution", Ground: Benefit},
	{Case: "the announcing node changes", Ground: Benefit},
	{Case: "clients on a node with ready pods", Ground: Benefit},
	{Case: "idle TCP connections", Ground: Default},
	{Case: "idle TCP connections after the client's FIN", Ground: Limit},
	{Case: "datagrams above the pods' MTU", Ground: Default, Permits: exceedsPathMTU},
	{Case: "UDP flows of a client pod that its node does not masquerade", Ground: Default},
	{Case: "a segment outside the TCP window", Ground: Default, Permits: escapesMasquerading},
	{Case: "clients of a VPN that ends on a director", Ground: Default},
	{Case: "a pod on the directors' network, without a different `targetPort`", Ground: Default},
	{Case: "a pod's node loses its link for over 2 s", Ground: Default},
	{Case: "a running pod that leaves the Service", Ground: Default},
	{Case: "a manual endpoint with a pod's UID but another address", Ground: Default},
}

// Linux does not learn a path MTU for one of its own addresses, and br_netfilter forgets the size of IPv6 fragments.
func exceedsPathMTU(r Result) bool {
	affected := r.OnDirector && !r.InPod || r.InPod && r.IPv6
	return r.Traffic == LargeDatagrams && r.ModeProxy && affected
}

// The director must forward invalid segments, because all those of an unmasqueraded pod are invalid. For IPv4, the
// reset does not arrive.
func escapesMasquerading(r Result) bool {
	return r.Traffic == Invalid && r.ModeProxy && r.OnDirector && r.InPod && r.IPv6
}
