//go:build rig

package portmap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/hostport"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// answers has the name of the server that each kind of client reaches at the VIP. The first two run on the director's node.
type answers struct{ Process, Pod, External string }

var (
	localByKubeProxy = answers{servicePod, servicePod, viaIPVS}
	allByKubeProxy   = answers{servicePod, servicePod, servicePod}
	allByIPVS        = answers{viaIPVS, viaIPVS, viaIPVS}
)

func TestConflictsMatchTraffic(t *testing.T) {
	for _, mode := range []v1alpha1.KubeProxyMode{v1alpha1.KubeProxyNFTables, v1alpha1.KubeProxyIPTables} {
		t.Run(string(mode), func(t *testing.T) {
			s := newSite(t, mode)
			t.Run("Auto", func(t *testing.T) { s.compareHostPorts(t, localByKubeProxy) })
			s.setMethod(t, v1alpha1.ForwardingMethodClusterProxy)
			t.Run("ClusterProxy", func(t *testing.T) { s.compareHostPorts(t, allByKubeProxy) })
			s.setMethod(t, v1alpha1.ForwardingMethodNode)
			t.Run("Node", func(t *testing.T) { s.compareHostPorts(t, allByIPVS) })
			s.PatchPool(t, `{"spec":{"guard":"Disabled"}}`)
			s.awaitNoGuard(t)
			t.Run("no guard", func(t *testing.T) { s.compareHostPorts(t, allByIPVS) })
		})
	}
}

// compareHostPorts tries each kind of host port. usual are the answers without one. A director that leaves only its local
// clients to kube-proxy must keep them in IPVS while a host port would capture them.
func (s *site) compareHostPorts(t *testing.T, usual answers) {
	t.Helper()
	s.await(t, usual)
	s.compare(t, usual)
	for name, port := range map[string]corev1.ContainerPort{
		"any address":        {HostPort: 80},
		"any IPv4 address":   {HostPort: 80, HostIP: "0.0.0.0"},
		"the VIP":            {HostPort: 80, HostIP: vip},
		"the node's address": {HostPort: 80, HostIP: s.director.IP()},
		"another port":       {HostPort: 81},
		"another protocol":   {HostPort: 80, Protocol: corev1.ProtocolUDP},
	} {
		t.Run(name, func(t *testing.T) {
			s.mapHostPort(t, port)
			want := usual
			coversVIP := port.HostPort == 80 && port.Protocol == "" && port.HostIP != s.director.IP()
			if coversVIP && usual == localByKubeProxy && s.director.DirectorStatus(t).KubeProxyMode == v1alpha1.KubeProxyNFTables {
				want = allByIPVS
			}
			if usual == localByKubeProxy {
				s.await(t, want)
			}
			s.compare(t, want)
		})
		s.await(t, usual)
	}
}

// compare checks that the host port answers exactly those clients that the reported conflicts name.
func (s *site) compare(t *testing.T, usual answers) {
	t.Helper()
	reported := usual
	if len(s.conflicts(t)) > 0 {
		reported = answers{hostPortPod, hostPortPod, hostPortPod}
	}
	got, err := ask(t.Context())
	rigtest.Must(t, err)
	if diff := cmp.Diff(reported, got); diff != "" {
		t.Errorf("the answers differ (-reported +real):\n%s", diff)
	}
}

// conflicts returns what kubectl lvs check and why report for the Service.
func (s *site) conflicts(t *testing.T) []hostport.Conflict {
	t.Helper()
	var (
		directors v1alpha1.DirectorList
		pools     v1alpha1.DirectorPoolList
		servers   v1alpha1.VirtualServerList
	)
	ctx := t.Context()
	rigtest.Must(t, errors.Join(s.API.List(ctx, &directors), s.API.List(ctx, &pools), s.API.List(ctx, &servers)))
	if len(servers.Items) != 1 {
		t.Fatalf("got %d VirtualServers, want 1", len(servers.Items))
	}
	vs := &servers.Items[0]
	finder := hostport.NewFinder(s.API, directors.Items, pools.Items)
	conflicts := finder.Find(ctx, vs, &cluster.SpecPorts(vs)[0])
	if finder.Gap() != "" {
		t.Fatal(finder.Gap())
	}
	return conflicts
}

func (s *site) setMethod(t *testing.T, method v1alpha1.ForwardingMethod) {
	t.Helper()
	s.Patch(t, s.service, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationForwardingMethod, method))
}

func (s *site) awaitNoGuard(t *testing.T) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		if tables := strings.Fields(rigtest.Sh(t, s.director.Name, "nft list tables")); slices.Contains(tables, guard.TableName) {
			return fmt.Errorf("the director still has the guard: %v", tables)
		}
		return nil
	})
}

// await waits until the director and kube-proxy have applied a change.
func (s *site) await(t *testing.T, want answers) {
	t.Helper()
	rigtest.Eventually(t, 30*time.Second, func() error {
		got, err := ask(t.Context())
		if err == nil && got != want {
			return fmt.Errorf("the answers are %+v, want %+v", got, want)
		}
		return err
	})
}

func ask(ctx context.Context) (got answers, err error) {
	for host, answer := range map[string]*string{network.Director1: &got.Process, clientPod: &got.Pod, network.Client: &got.External} {
		if *answer, err = askFrom(ctx, host); err != nil {
			return got, fmt.Errorf("from %s: %w", host, err)
		}
	}
	return got, nil
}

func askFrom(ctx context.Context, host string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+vip, nil)
	if err != nil {
		return "", err
	}
	caller := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DialContext: network.Dial(host), DisableKeepAlives: true}}
	response, err := caller.Do(request)
	if errors.Is(err, syscall.ECONNREFUSED) && reachedIPVS(ctx) {
		return viaIPVS, nil
	}
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return strings.TrimSpace(string(body)), err
}

// reachedIPVS reports whether ipvsStandIn has refused a connection since the last call.
func reachedIPVS(ctx context.Context) bool {
	counter, err := network.Run(ctx, network.Director1, "", "nft", "reset", "counter", "ip", "ipvs", "arrived")
	return err == nil && !strings.Contains(counter, "packets 0 ")
}
