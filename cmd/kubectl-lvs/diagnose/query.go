package diagnose

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Query selects ports. Zero fields match everything.
type Query struct {
	// Namespace applies to VirtualServer and Service.
	Namespace, VirtualServer, Service string
	Target                            telemetry.Target
	// Client is compared with sourceRanges, deniedSources and the active director's firewall.
	Client netip.Addr
	// ClientDropped means that a trace saw its packets enter a director, and not leave.
	ClientDropped bool
}

// ParseQuery parses ADDRESS[:PORT[/PROTOCOL]], vs/NAME or svc/NAME.
func ParseQuery(text, namespace string) (Query, error) {
	q := Query{Namespace: namespace}
	first, rest, hasRest := strings.Cut(strings.TrimSpace(text), "/")
	isName := len(validation.IsDNS1123Subdomain(rest)) == 0
	addr, addrErr := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(first, "["), "]"))
	addrPort, addrPortErr := netip.ParseAddrPort(first)
	switch kind, protocol := strings.TrimSuffix(strings.ToLower(first), "."+v1alpha1.GroupVersion.Group), strings.ToUpper(rest); {
	case isName && slices.Contains([]string{"vs", "virtualserver", "virtualservers"}, kind):
		q.VirtualServer = rest
	case isName && slices.Contains([]string{"svc", "service", "services"}, kind):
		q.Service = rest
	case addrErr == nil && !hasRest:
		q.Target.VIP = addr.Unmap().WithZone("")
	case addrPortErr == nil && addrPort.Port() != 0 && slices.Contains([]string{"", "TCP", "UDP", "SCTP"}, protocol):
		q.Target = telemetry.Target{VIP: addrPort.Addr().Unmap().WithZone(""), Port: addrPort.Port(), Protocol: protocol}
	default:
		return q, fmt.Errorf("%.80q is not ADDRESS, ADDRESS:PORT, [IPV6]:PORT, vs/NAME or svc/NAME", text)
	}
	return q, nil
}

// String returns text that ParseQuery accepts.
func (q Query) String() string {
	switch {
	case q.VirtualServer != "":
		return "vs/" + q.VirtualServer
	case q.Service != "":
		return "svc/" + q.Service
	case q.Target.Port == 0:
		return q.Target.VIP.String()
	default:
		return strings.TrimSuffix(q.Target.String(), "/")
	}
}

// Selects reports whether a VirtualServer matches, regardless of its ports.
func (q Query) Selects(vs *v1alpha1.VirtualServer) bool {
	switch {
	case q.VirtualServer != "":
		return vs.Namespace == q.Namespace && vs.Name == q.VirtualServer
	case q.Service != "":
		return vs.Namespace == q.Namespace && vs.Spec.ServiceName == q.Service
	default:
		return !q.Target.VIP.IsValid() || slices.Contains(vs.Spec.Addresses, v1alpha1.IPAddress(q.Target.VIP.String()))
	}
}

// Covers reports whether a port of a selected VirtualServer matches.
func (q Query) Covers(p *telemetry.Port) bool {
	contains := func(r telemetry.PortRange) bool {
		return (q.Target.Port == 0 || r.First <= q.Target.Port && q.Target.Port <= r.Last) && (q.Target.Protocol == "" || q.Target.Protocol == r.Protocol)
	}
	return (!q.Target.VIP.IsValid() || q.Target.VIP == p.VIP) &&
		(contains(telemetry.PortRange{Protocol: p.Protocol, First: p.Port, Last: p.Port}) || slices.ContainsFunc(p.Ranges, contains))
}

// WhyCommand returns the command that diagnoses a subject. It quotes an IPv6 address in brackets, which a shell would expand.
func WhyCommand(subject string) string {
	if strings.Contains(subject, "[") {
		subject = "'" + subject + "'"
	}
	return "kubectl lvs why " + subject
}
