package parsed

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// parseSpec parses a VirtualServer for 192.0.2.1:80 with further fields, which replace those two.
func parseSpec(t *testing.T, fields string) error {
	t.Helper()
	vs := &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{Addresses: []v1alpha1.IPAddress{"192.0.2.1"}, Ports: []v1alpha1.Port{{Port: 80}}}}
	if err := yaml.UnmarshalStrict([]byte("{"+fields+"}"), &vs.Spec); err != nil {
		t.Fatalf("%s: %v", fields, err)
	}
	_, err := Parse(vs)
	return err
}

// The API server does not validate objects that were stored before a rule existed. A number that is out of range would
// wrap around in the kernel, and send traffic elsewhere.
func TestInvalidSpecIsRejectedWithItsReason(t *testing.T) {
	for want, specs := range map[string][]string{
		"is out of range": {
			"ports: [{port: 0}]", "ports: [{port: 65536}]", "ports: [{port: 80, targetPort: -1}]", "ports: [{port: 80, targetPort: 65536}]",
			"realServers: [{address: 10.0.0.1, port: -1}]", "realServers: [{address: 10.0.0.1, port: 65536}]",
			"realServers: [{address: 10.0.0.1, weight: -1}]", "realServers: [{address: 10.0.0.1, weight: 65536}]",
			"sorryServer: {address: 10.0.0.1, port: -1}", "sorryServer: {address: 10.0.0.1, port: 65536}",
			"healthChecks: [{type: TCP, port: -1}]", "healthChecks: [{type: TCP, port: 65536}]",
			"drain: {timeout: -1s}", "drain: {timeout: 25h}", "slowStart: {duration: -1s}", "slowStart: {duration: 61m}",
			"quorum: {minimumWeight: -1}", "quorum: {minimumWeight: 16777216}",
			"quorum: {minimumWeight: 50%, hysteresis: -1}", "quorum: {minimumWeight: 50%, hysteresis: 16777216}",
		},
		"prefix lengths": {
			"persistence: {ipv4PrefixLength: -1}", "persistence: {ipv4PrefixLength: 33}",
			"persistence: {ipv6PrefixLength: -1}", "persistence: {ipv6PrefixLength: 129}",
		},
		"whole number of seconds":    {"persistence: {timeout: -1s}", "persistence: {timeout: 1500ms}", "persistence: {timeout: 745h}"},
		"or a percentage":            {"quorum: {minimumWeight: '50'}", "quorum: {minimumWeight: 0%}", "quorum: {minimumWeight: 101%}"},
		"endPort":                    {"ports: [{port: 80, endPort: 79}]", "ports: [{port: 80, endPort: 65536}]"},
		"negative":                   {"healthChecks: [{type: TCP, interval: -1s}]", "healthChecks: [{type: TCP, failureThreshold: -1}]"},
		"does not support slowStart": {"scheduler: fo, slowStart: {duration: 1s}", "scheduler: ovf, slowStart: {duration: 1s}"},
		"cannot have a targetPort": {
			"ports: [{port: 80, endPort: 90, targetPort: 8080}]", "ports: [{port: 80, targetPort: http}, {port: 81}], floating: {}",
			"ports: [{port: 80, targetPort: 8080}, {port: 81}], persistence: {scope: VirtualServer}",
		},
		"cannot have a port": {"forwardingMethod: NAT, ports: [{port: 80, endPort: 90}], realServers: [{address: 10.0.0.1, port: 8080}]"},
		"requires a port": {
			"ports: [{port: 80, endPort: 90}], healthChecks: [{type: TCP}]", "healthChecks: [{type: HTTP, http: {endpoint: {address: 10.0.0.1}}}]",
		},
		"must be among":            {"healthChecks: [{type: VIP, port: 81}]"},
		"unknown":                  {"forwardingMethod: Other", "onFailure: Other", "whenAllFail: Other"},
		"cannot change ports":      {"forwardingMethod: DR, ports: [{port: 80, targetPort: 8080}]", "realServers: [{address: 10.0.0.1, port: 8080}]"},
		"chooses individual":       {"forwardingMethod: Node, scheduler: fo"},
		"does not support endPort": {"forwardingMethod: ClusterProxy, serviceName: web, ports: [{port: 80, endPort: 90}]"},
		"requires serviceName": {
			"forwardingMethod: ClusterProxy", "forwardingMethod: ClusterProxy, serviceName: web, podSelector: {}",
			"forwardingMethod: ClusterProxy, serviceName: web, realServers: [{address: 10.0.0.1}]",
		},
		"nodeSelector cannot be combined": {
			"nodeSelector: {}, podSelector: {}", "nodeSelector: {}, serviceName: web", "nodeSelector: {}, realServers: [{address: 10.0.0.1}]",
			"nodeSelector: {}, forwardingMethod: DR",
		},
	} {
		for _, fields := range specs {
			if err := parseSpec(t, fields); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: the error is %v, want one with %q", fields, err, want)
			}
		}
	}
}

// Each of these specs differs in one detail from one that is rejected.
func TestValidSpecIsAccepted(t *testing.T) {
	for _, fields := range []string{
		"ports: [{port: 80, endPort: 80, targetPort: 8080}]",
		"ports: [{port: 80, endPort: 90, targetPort: 80}]",
		"ports: [{port: 80, targetPort: 8080}], floating: {}",
		"ports: [{port: 80, targetPort: 8080}, {port: 81}], persistence: {}",
		"forwardingMethod: NAT, ports: [{port: 80, targetPort: 8080}], realServers: [{address: 10.0.0.1, port: 8080}]",
		"ports: [{port: 80, endPort: 90}], realServers: [{address: 10.0.0.1}], healthChecks: [{type: TCP, port: 80}]",
		"ports: [{port: 80, endPort: 90}], healthChecks: [{type: ICMP}]",
		"healthChecks: [{type: VIP}]",
		"healthChecks: [{type: VIP, port: 80}]",
		"healthChecks: [{type: HTTP, port: 80, http: {endpoint: {serviceName: status}}}]",
		"forwardingMethod: DR, scheduler: fo",
		"forwardingMethod: ClusterProxy, serviceName: web",
		"nodeSelector: {}",
		"nodeSelector: {}, forwardingMethod: Node",
	} {
		if err := parseSpec(t, fields); err != nil {
			t.Errorf("%s: %v", fields, err)
		}
	}
}
