//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// passesFirewalls gives all nodes each kind of host firewall in turn, with port 80 open. Open
// connections must survive.
func passesFirewalls(t *testing.T, s *suite) {
	for _, kind := range []cluster.Firewall{cluster.Firewalld, cluster.UFW, cluster.Calico} {
		t.Run(string(kind), func(t *testing.T) {
			open := s.holdRouted(t, sourcePorts())
			for node := range routedReplicas() {
				t.Cleanup(func() {
					if err := s.lab.Firewall(context.Background(), node, cluster.NoFirewall); err != nil {
						t.Error(err)
					}
				})
				if err := s.lab.Firewall(t.Context(), node, kind); err != nil {
					t.Fatal(err)
				}
			}
			sum := (&load.SerialClient{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: slowResponse}).Send(t.Context(), 40)
			if sum.Failed > 0 || len(sum.PerServer) < len(routedReplicas()) {
				t.Errorf("%d of %d requests failed, answers %v: %v", sum.Failed, sum.Requests, sum.PerServer, sum.Errors)
			}
			for _, when := range []string{"with the firewall", "after a handover"} {
				if lost := open.Probe(slowResponse); len(lost) > 0 {
					t.Errorf("%s: %d of %d open connections were lost: %v", when, len(lost), openConnections, lost[0])
				}
				s.requestFromNodes(t, when)
				if when != "after a handover" {
					s.handOver(t, s.holder(t))
				}
			}
			s.awaitReady(t, "through-nodes")
			if kind != cluster.Calico {
				return
			}
			// The network policy matches this client's own source address.
			refused := (&load.SerialClient{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Far), Timeout: time.Second}).Send(t.Context(), 3)
			if refused.Failed < refused.Requests || refused.Requests == 0 {
				t.Errorf("%d of %d requests that the policy denies failed, want all", refused.Failed, refused.Requests)
			}
		})
	}
}

// forwardsBehindRouter moves the worker to another L2 network.
func forwardsBehindRouter(t *testing.T, s *suite) {
	pods, has := routedReplicas()[worker]
	if !has {
		t.Log("this scenario needs routed pods on the worker: run make e2e-all PART=routed")
		return
	}
	if err := s.lab.Move(t.Context(), worker, true); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.lab.Move(context.Background(), worker, false); err != nil {
			t.Error(err)
		}
	})
	// Until a director learns of the move, it sends connections to an address that no longer exists.
	tunnel := s.internalIP(worker) + ":80 "
	for _, node := range []string{director1, director2} {
		await(t, 10*time.Second, func() string {
			if table := s.run(t, node, "ipvsadm", "-Sn"); !strings.Contains(table, tunnel) {
				return node + " has no tunnel to the worker:\n" + table
			}
			return ""
		})
	}
	sharesEvenly(t, s)
	s.requestFromNodes(t, "while the worker is behind a router")
	// Leave only the pods behind the router.
	for _, node := range []string{director1, director2} {
		s.scale(t, routedName(node), 0)
	}
	t.Cleanup(func() {
		for _, node := range []string{director1, director2} {
			s.scale(t, routedName(node), routedReplicas()[node])
		}
	})
	s.awaitPods(t, "through-nodes", pods)
	for _, host := range []string{cluster.Client, cluster.Far} {
		sum := (&load.SerialClient{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(host), Timeout: slowResponse}).Send(t.Context(), 20)
		if sum.Failed > 0 || sum.Requests == 0 {
			t.Errorf("%d of %d requests from %s failed: %v", sum.Failed, sum.Requests, host, sum.Errors)
		}
	}
	if got := s.observedClient(t, routedVIP); got != "192.168.11.10" {
		t.Errorf("a pod sees the client %s", got)
	}
	began := time.Now()
	if err := s.exchangePages(t); err != nil {
		t.Errorf("sending and receiving 1 MiB: %v", err)
	}
	t.Logf("sending and receiving 1 MiB took %s", time.Since(began).Round(time.Millisecond))
	// This datagram fills the MTU: the IP and UDP headers take 28 bytes.
	conn, err := s.lab.Dial(cluster.Client)(t.Context(), "udp", routedVIP+":80")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(slowResponse)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(make([]byte, 1500-28)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 100)); err != nil {
		t.Errorf("no answer to an MTU-sized datagram: %v", err)
	}
}

// removesAgent excludes the worker from the agents' DaemonSet.
func removesAgent(t *testing.T, s *suite) {
	const table = "inet lvs-operator-pods"
	if tables := s.run(t, worker, "nft", "list", "tables"); !strings.Contains(tables, table) {
		t.Fatalf("the worker has no table %s: %s", table, tables)
	}
	change := func(selector string) {
		t.Helper()
		set := &appsv1.DaemonSet{Namespace: deploy.Namespace, Name: "lvs-operator-realserver"}
		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"template":{"spec":{"nodeSelector":{"lvs-operator.io/director":`+selector+`}}}}}`))
		// A cleanup calls this after the test's context has been canceled.
		if err := s.api.Patch(context.Background(), set, patch); err != nil {
			t.Fatal(err)
		}
	}
	// The previous scenario may have scaled down the pods on other nodes.
	s.restoreRouted(t)
	t.Cleanup(func() { change("null") })
	change(`"true"`)
	await(t, 3*time.Minute, func() string {
		if tables := s.run(t, worker, "nft", "list", "tables"); strings.Contains(tables, "lvs-operator") {
			return "the worker still has\n" + tables
		}
		return ""
	})
	sum := (&load.SerialClient{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: slowResponse}).Send(t.Context(), 20)
	if sum.Failed > 0 || sum.Requests == 0 {
		t.Errorf("%d of %d requests failed without the worker: %v", sum.Failed, sum.Requests, sum.Errors)
	}
}

// worksWithFlannel connects the pods with each Flannel backend in turn.
func worksWithFlannel(t *testing.T, s *suite) {
	if _, has := routedReplicas()[worker]; !has {
		t.Log("this scenario needs routed pods on the worker: run make e2e-all PART=routed")
		return
	}
	s.withEachFlannelBackend(t, func(t *testing.T) {
		sharesEvenly(t, s)
		if *flowCache {
			s.awaitFlowCache(t)
		}
		s.requestFromNodes(t, "with Flannel")
	})
}

func (s *suite) withEachFlannelBackend(t *testing.T, test func(*testing.T)) {
	program := filepath.Join(t.TempDir(), "flannel")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", program, ".")
	build.Dir = filepath.Join("..", "..", "hack", "lab", "flannel")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building Flannel: %v\n%s", err, out)
	}
	for _, node := range s.lab.Config().Nodes() {
		s.patchNode(t, node.Name, fmt.Sprintf(`{"spec":{"podCIDR":%q,"podCIDRs":[%[1]q]}}`, node.PodCIDR))
	}
	for _, backend := range []cluster.FlannelBackend{cluster.FlannelHostGW, cluster.FlannelVXLAN} {
		t.Run(string(backend), func(t *testing.T) {
			t.Cleanup(func() {
				if err := s.lab.StopFlannel(context.Background()); err != nil {
					t.Error(err)
				}
			})
			if err := s.lab.Flannel(t.Context(), program, backend); err != nil {
				t.Fatal(err)
			}
			test(t)
		})
	}
}

// exchangePages sends 1 MiB to a pod and expects a response of the same size.
func (s *suite) exchangePages(t *testing.T) error {
	t.Helper()
	const size = 1 << 20
	web := http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: s.lab.Dial(cluster.Client), DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+routedVIP+"/page", bytes.NewReader(make([]byte, size)))
	if err != nil {
		return err
	}
	response, err := web.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	got, err := io.Copy(io.Discard, response.Body)
	if err == nil && got != size {
		err = fmt.Errorf("the response has %d bytes", got)
	}
	return err
}
