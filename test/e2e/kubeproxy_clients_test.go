//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// noAnswer stands for a request that was refused or timed out.
const noAnswer = "(no answer)"

// serviceClient is a host, node or pod that sends requests to Services.
type serviceClient struct {
	name string
	// host runs the client's commands. For a pod, enter is the prefix that enters its network
	// namespace.
	host, enter string
	// outside is true for a host outside the cluster, which cannot reach cluster IPs.
	outside bool
}

func outsideClient(host string) serviceClient {
	return serviceClient{name: host, host: host, outside: true}
}

// nodeClients returns two clients on a node: one in the host network and one in a pod.
func (s *suite) nodeClients(t *testing.T, node string) []serviceClient {
	t.Helper()
	pid := s.run(t, node, "sh", "-c", "for p in $(pidof responder); do grep -q name=client- /proc/$p/cmdline && echo $p; done; true")
	return []serviceClient{
		{name: "a process of " + node, host: node},
		{name: "a pod of " + node, host: node, enter: "nsenter -t " + strings.TrimSpace(pid) + " -n "},
	}
}

// request opens one connection for each URL, in order, and returns the answers. It starts a single
// process, because an emulated node is slow at that.
func (s *suite) request(ctx context.Context, from serviceClient, urls []string) ([]string, error) {
	const end = "<end>"
	out, err := s.lab.Output(ctx, from.host, "sh", "-c",
		from.enter+"curl -s --noproxy '*' --connect-timeout 3 -m 20 -H 'Connection: close' -w '"+end+"' "+strings.Join(urls, " ")+"; true")
	answers := strings.Split(out, end)
	if err != nil || len(answers) != len(urls)+1 {
		return nil, fmt.Errorf("%s got %q for %d URLs: %w", from.name, out, len(urls), err)
	}
	for i, answer := range answers {
		answers[i] = strings.TrimSpace(answer)
		if answers[i] == "" {
			answers[i] = noAnswer
		}
	}
	return answers[:len(urls)], nil
}

// awaitAnswers waits until, in one round of requests, the answer from each URL starts with its text.
func (s *suite) awaitAnswers(t *testing.T, from serviceClient, want map[string]string) {
	t.Helper()
	urls := slices.Sorted(maps.Keys(want))
	await(t, 2*time.Minute, func() string {
		answers, err := s.request(t.Context(), from, urls)
		noError(t, err)
		var wrong []string
		for i, url := range urls {
			if !strings.HasPrefix(answers[i], want[url]) {
				wrong = append(wrong, fmt.Sprintf("%s gets %q from %s, want %q", from.name, answers[i], url, want[url]))
			}
		}
		return strings.Join(wrong, "\n")
	})
}

// holdAll opens connections from a host to each address. The returned function uses them, and fails
// the test if one is lost.
func (s *suite) holdAll(t *testing.T, host string, addresses ...string) (wantOpen func()) {
	t.Helper()
	dial := s.lab.DialFrom(host, sourcePorts())
	open := map[string]*load.Held{}
	for _, address := range addresses {
		held, err := load.Hold(t.Context(), load.Options{Address: address, Dial: dial}, openConnections)
		noError(t, err)
		t.Cleanup(func() { _ = held.Close() })
		open[address] = held
	}
	return func() {
		t.Helper()
		for address, held := range open {
			if lost := held.Probe(slowResponse); len(lost) > 0 {
				t.Errorf("%d of %d open connections to %s were lost: %v", len(lost), openConnections, address, lost[0])
			}
		}
	}
}

// vipOf returns the Service's first port on its load balancer address.
func vipOf(service *corev1.Service) string {
	return fmt.Sprintf("%s:%d", service.Status.LoadBalancer.Ingress[0].IP, service.Spec.Ports[0].Port)
}

// proxyAddress returns where kube-proxy serves the Service's first port to a client: at the cluster
// IP, or for a client outside at a node port. That is the port of the given node under
// externalTrafficPolicy Local, and otherwise a director's: kube-proxy on a node with bridged pods
// cannot send a connection back out of the bridge port that it came from.
func (s *suite) proxyAddress(from serviceClient, service *corev1.Service, node string) string {
	port := service.Spec.Ports[0]
	if !from.outside {
		return fmt.Sprintf("%s:%d", service.Spec.ClusterIP, port.Port)
	}
	if service.Spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal {
		node = director2
	}
	nodes := s.lab.Config().Nodes()
	at := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.Name == node })
	return netip.AddrPortFrom(nodes[at].LAN.Addr(), uint16(port.NodePort)).String()
}
