package remedy

// Troubleshooting is the page that has the sections.
const Troubleshooting = "https://github.com/lvs-operator/lvs-operator/blob/main/docs/troubleshooting.md"

// Section is the heading of the troubleshooting page that explains a Remedy.
type Section string

// The sections.
const (
	NoDirector  Section = "no-director-is-running"
	NoAddress   Section = "a-service-has-no-external-ip"
	NotReady    Section = "a-virtualserver-is-not-ready"
	TwoHosts    Section = "two-hosts-answer-for-a-vip"
	ToDirector  Section = "packets-do-not-reach-ipvs"
	Server      Section = "a-real-server-does-not-accept-connections"
	Node        Section = "a-node-does-not-forward-to-its-pods"
	BGP         Section = "a-bgp-session-is-down"
	NAT         Section = "nat-or-a-tunnel-does-not-work"
	Egress      Section = "pods-do-not-connect-from-the-vip"
	Replies     Section = "replies-do-not-reach-the-client"
	HostPort    Section = "another-application-answers"
	Network     Section = "the-network-drops-forwarded-packets"
	ReversePath Section = "a-firewall-drops-ipv6-traffic"
	Trace       Section = "read-a-trace"
	inspectNode Section = "inspect-a-node"
)

// Link returns the section's URL.
func (s Section) Link() string { return Troubleshooting + "#" + string(s) }
