//go:build install

package install

import (
	"fmt"
	"strings"
	"testing"
)

func TestOrdinaryValuesRender(t *testing.T) {
	for values, want := range map[string]string{
		"{director: &none {tolerations: []}, realServer: *none, manager: *none, range: 10.0.0.1}": "kind: Deployment",
		"director: {resources: {requests: {cpu: 0.5}}}":                                           "cpu: 0.5",
		"director: {resources: {requests: {memory: 0.5Gi}}}":                                      "memory: 0.5Gi",
		"director: {resources: {requests: {memory: 536870912}}}":                                  "memory: 536870912",
		"pool: {allow: [{addresses: [10.0.0.1 - 9]}]}":                                            "- 10.0.0.1-10.0.0.9",
		"pool: {allow: [{addresses: 10.0.0.1, realServers: 'FD00::/64'}]}":                        "- fd00::/64",
		"{range: 10.0.0.1, manager: {metricsPort: 7957, nodeSelector: {a: b}}}":                   "kind: Deployment",
	} {
		text, err := template(t, "--values", saved(t, "---\n"+values))
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s does not render %q: %v", values, want, err)
		}
	}
}

func TestBrokenValuesAreRefusedWithoutACluster(t *testing.T) {
	for values, want := range map[string]string{
		"range=192.168.11.240/24":                       "without host bits",
		"range=192.168.11.240-260":                      "is 192.168.11.240-192.168.11.260",
		"range=10.0.0.1,pool.ipvs.tcpTimeout=1d":        "tcpTimeout must",
		"director.metricsPort=7958":                     "host port 7958",
		"realServer.metricsPort=7957":                   "host port 7957",
		"director.resources.requests.memory=1Gi":        "Raise director.resources.limits.memory",
		"realServer.resources.limits.memory=60M":        "Raise realServer.resources.limits.memory",
		"director.resources.limits.memory=1GB":          "must be a quantity",
		"director.resources.limits.cpu=1":               "Remove it, and set requests.cpu",
		"range=10.0.0.1,manager.resources.limits.cpu=1": "manager.resources.limits.cpu",
	} {
		if _, err := template(t, "--set", values); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want a refusal with %q", values, err, want)
		}
	}
}

func TestGracefulRestartValues(t *testing.T) {
	for fields, want := range map[string]string{
		"gracefulRestart: {}":                "gracefulRestart: {}",
		"gracefulRestart: {restartTime: 1h}": "restartTime: 1h",
		"gracefulRestart: {restartTime: 9s}": "restartTime must be from 10s to 1h",
		"gracefulRestart: {}, bfd: {}":       "a cannot combine gracefulRestart with bfd",
	} {
		values := "---\n{range: 10.0.0.1, pool: {bgp: {localASN: 1, peers: [{name: a, asn: 2, " + fields + "}]}}}"
		if text, err := template(t, "--values", saved(t, values)); !strings.Contains(fmt.Sprint(string(text), err), want) {
			t.Errorf("%s: got the error %v, want %q", fields, err, want)
		}
	}
}
