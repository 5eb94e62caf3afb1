//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	nethttp "net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

// passesFirewalls gives all nodes a host firewall that lets in port 80, of one kind after the
// other. Open connections live on while it comes and goes.
func passesFirewalls(t *testing.T, s *suite) {
	for _, kind := range []cluster.Firewall{cluster.Firewalld, cluster.UFW, cluster.Calico} {
		t.Run(string(kind), func(t *testing.T) {
			open := s.holdRouted(t, nextPort())
			for node := range routedFarms() {
				t.Cleanup(func() {
					if err := s.lab.Firewall(context.Background(), node, cluster.NoFirewall); err != nil {
						t.Error(err)
					}
				})
				if err := s.lab.Firewall(t.Context(), node, kind); err != nil {
					t.Fatal(err)
				}
			}
			sum := (&load.Asker{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: podPatience}).Ask(t.Context(), 40)
			if sum.Failed > 0 || len(sum.PerServer) < len(routedFarms()) {
				t.Errorf("%d of %d requests failed, answers %v: %v", sum.Failed, sum.Requests, sum.PerServer, sum.Errors)
			}
			for _, when := range []string{"with the firewall", "after a handover"} {
				if lost := open.Ask(podPatience); len(lost) > 0 {
					t.Errorf("%s %d of %d open connections are lost: %v", when, len(lost), held, lost[0])
				}
				s.asksFromNodes(t, when)
				if when != "after a handover" {
					s.handOver(t, s.holder(t))
				}
			}
			s.awaitReady(t, "through-nodes")
			if kind != cluster.Calico {
				return
			}
			// The pods' policy knows this client by its own address.
			refused := (&load.Asker{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Far), Timeout: time.Second}).Ask(t.Context(), 3)
			if refused.Failed < refused.Requests || refused.Requests == 0 {
				t.Errorf("%d of %d requests fail that a policy does not allow", refused.Failed, refused.Requests)
			}
		})
	}
}

// servesBehindRouter moves the worker to another network.
func servesBehindRouter(t *testing.T, s *suite) {
	pods, has := routedFarms()[other]
	if !has {
		t.Log("the worker's pods are not routed here: make e2e-all PART=routed has such")
		return
	}
	if err := s.lab.Move(t.Context(), other, true); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.lab.Move(context.Background(), other, false); err != nil {
			t.Error(err)
		}
	})
	sharesEvenly(t, s)
	s.asksFromNodes(t, "while the worker is behind a router")
	// Now all pods are there.
	for _, node := range []string{lone, spare} {
		s.scale(t, routedName(node), 0)
	}
	t.Cleanup(func() {
		for _, node := range []string{lone, spare} {
			s.scale(t, routedName(node), routedFarms()[node])
		}
	})
	s.awaitPods(t, "through-nodes", pods)
	for _, host := range []string{cluster.Client, cluster.Far} {
		sum := (&load.Asker{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(host), Timeout: podPatience}).Ask(t.Context(), 20)
		if sum.Failed > 0 || sum.Requests == 0 {
			t.Errorf("%d of %d requests of %s failed: %v", sum.Failed, sum.Requests, host, sum.Errors)
		}
	}
	if got := s.seenBy(t, routedVIP); got != "192.168.11.10" {
		t.Errorf("a pod sees the client %s", got)
	}
	began := time.Now()
	if err := s.exchangePages(t); err != nil {
		t.Errorf("1 MB there and back: %v", err)
	}
	t.Logf("1 MB there and back took %s", time.Since(began).Round(time.Millisecond))
	// 28 bytes of a frame are headers.
	conn, err := s.lab.Dial(cluster.Client)(t.Context(), "udp", routedVIP+":80")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(podPatience)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(make([]byte, 1500-28)); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 100)); err != nil {
		t.Errorf("a datagram that fills a frame gets no answer: %v", err)
	}
}

// agentsLeave takes the worker out of the agents' DaemonSet.
func agentsLeave(t *testing.T, s *suite) {
	const table = "inet lvs-operator-pods"
	if tables := s.run(t, other, "nft", "list", "tables"); !strings.Contains(tables, table) {
		t.Fatalf("the worker has no table %s: %s", table, tables)
	}
	change := func(selector string) {
		t.Helper()
		set := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: deploy.Namespace, Name: "lvs-operator-realserver"}}
		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"template":{"spec":{"nodeSelector":{"lvs-operator.io/director":`+selector+`}}}}}`))
		// The test's own context has ended when this is undone.
		if err := s.api.Patch(context.Background(), set, patch); err != nil {
			t.Fatal(err)
		}
	}
	// Those of other nodes may have been away for the scenario before.
	s.restoreRouted(t)
	t.Cleanup(func() { change("null") })
	change(`"true"`)
	await(t, 3*time.Minute, func() string {
		if tables := s.run(t, other, "nft", "list", "tables"); strings.Contains(tables, "lvs-operator") {
			return "the worker still has\n" + tables
		}
		return ""
	})
	sum := (&load.Asker{Address: routedVIP + ":80", Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: podPatience}).Ask(t.Context(), 20)
	if sum.Failed > 0 || sum.Requests == 0 {
		t.Errorf("%d of %d requests failed without the worker: %v", sum.Failed, sum.Requests, sum.Errors)
	}
}

// besideFlannel has Flannel connect the pods of nodes, by each of its ways.
func besideFlannel(t *testing.T, s *suite) {
	if _, has := routedFarms()[other]; !has {
		t.Log("the worker's pods are not routed here: make e2e-all PART=routed has such")
		return
	}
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
			sharesEvenly(t, s)
			s.asksFromNodes(t, "with "+string(backend))
		})
	}
}

// exchangePages sends 1 MB to a pod and gets as much.
func (s *suite) exchangePages(t *testing.T) error {
	t.Helper()
	const size = 1 << 20
	web := nethttp.Client{Timeout: time.Minute, Transport: &nethttp.Transport{DialContext: s.lab.Dial(cluster.Client), DisableKeepAlives: true}}
	request, err := nethttp.NewRequestWithContext(t.Context(), nethttp.MethodPost, "http://"+routedVIP+"/page", bytes.NewReader(make([]byte, size)))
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
		err = fmt.Errorf("%d bytes came back", got)
	}
	return err
}
