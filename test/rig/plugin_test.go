//go:build rig

package rig

import (
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const shopAddress = shopVIP + ":8000"

func (s site) showsStatus(t *testing.T) {
	awaitLVS(t, "why vs/web", 0) // Its probes must not count as active connections.
	s.Hold(t, rigtest.HTTP(webVIP), 6)
	s.Hold(t, shopAddress, 6)
	awaitLVS(t, "status --all", 0,
		`director\d +default +Active +192.168.11.2\d +v[\d.]+\+dev`, `director\d \(Active\):`, `director\d \(Standby\):`,
		webVIP+`:80/TCP +default/web +director\d +wrr +6 `, `-> `+rigtest.RS2IP+`:80 +- +- +DR +2 +[3-5] +\d+ +Up`,
		`-> 10.244.21.2:80 +shop-a +director1 +Node +1 +[2-4] `, `-> 10.244.31.2:80 +shop-b +worker1 +Node +1 +[2-4] `)
	awaitOutput(t, 0, s.worker.Name, "nft list ruleset", "10.244.31.2 . 80 counter packets", true)
	wantLVS(t, "check --range 192.168.11.240-250", 0, "3 Linux nodes are Ready", "default/shop already has "+shopVIP)
}

func (site) showsRates(t *testing.T) {
	rigtest.Traffic(t, network.Client, load.Options{Address: shopAddress, Rate: 10})
	rigtest.Eventually(t, 2*time.Minute, func() error {
		result := lvs(t, "top svc/shop -o json")
		if err := result.match(0); err != nil {
			return err
		}
		port, pods := decode[overview.Overview](t, result.stdout).Ports[0], 0.0
		for _, server := range port.Servers {
			if server.Pod != "" && server.Traffic != nil && server.Traffic.Rate != nil {
				pods += server.Traffic.Rate.Connections
			}
		}
		if port.Traffic == nil || math.Abs(port.Traffic.Rate.Connections-10) > 2 || math.Abs(pods-10) > 2 {
			return fmt.Errorf("want 10 connections a second for the port and for its pods together: %s", result)
		}
		return nil
	})
	awaitLVS(t, "top --all", 0, `BYTES/S( +CACHED)?\n`+shopAddress, `shop-b +worker1 +\d+ +[1-9]`)
}

func (s site) drains(t *testing.T) {
	for _, tc := range []struct{ subject, address, other, otherSubject string }{
		{rigtest.RS1IP, rigtest.HTTP(webVIP), network.RS2, rigtest.RS2IP},
		{"pod/shop-a", shopAddress, "shop-b", "node/worker1"},
		{"node/worker1", shopAddress, "shop-a", "pod/shop-a"},
	} {
		open := s.Hold(t, tc.address, 6)
		awaitLVS(t, "drain --wait --timeout 1s "+tc.subject, 1, "drained", "Connections left: [1-4]\n", `CLIENT .* IDLE\n`, "add --idle")
		wantAnswers(t, tc.address, map[string]int{tc.other: 4})
		wantAlive(t, tc.address, open)
		wantLVS(t, "drain "+tc.otherSubject, 2, "without a real server; use --force")
		rigtest.Must(t, open.Close())
		wantLVS(t, "drain --wait --timeout 1m "+tc.subject, 0, "Connections left: 0")
		wantLVS(t, "enable --wait --timeout 1m "+tc.subject, 0, "It gets new connections")
		if sum := rigtest.Requests(t, tc.address, 6); len(sum.PerServer) != 2 {
			t.Errorf("after enabling %s, the answers came from %v, want both servers", tc.subject, sum.PerServer)
		}
	}
}

func (s site) handsOver(t *testing.T) {
	first, second := s.roles(t)
	wantAllAlive := s.holdSynced(t, webVIP)
	wantLVS(t, "handover --hold "+first.Name, 0, "handed over to "+second.Name)
	s.AwaitHolder(t, second)
	wantLVS(t, "handover "+second.Name, 2, first.Name+" is held")
	wantLVS(t, "handover --release "+first.Name, 0)
	wantLVS(t, "handover "+second.Name, 0, "handed over to "+first.Name)
	s.AwaitHolder(t, first)
	wantAllAlive()
	if result := lvs(t, "status"); strings.Contains(result.stdout, "Held") {
		t.Errorf("a director is still held: %s", result)
	}
}

// namesMissingPermissions grants a user the chart's roles, one after the other.
func (s site) namesMissingPermissions(t *testing.T) {
	const why = "why --as alex " + webVIP
	user, view := []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: "alex"}}, rbacv1.RoleRef{Kind: "ClusterRole", Name: "lvs-operator-view"}
	bind := func(namespace string, role rbacv1.RoleRef) {
		s.Create(t, &rbacv1.RoleBinding{Namespace: namespace, GenerateName: "alex-", Subjects: user, RoleRef: role})
	}
	wantLVS(t, why, 2, `cannot list resource "virtualservers"`)

	bind(metav1.NamespaceDefault, view)
	awaitLVS(t, why, 2, "2 of 2 real servers", "Unknown whether", "permission to list directors", "pods/portforward")
	wantLVS(t, "status --all --as alex", 0, "From the VirtualServers' status", rigtest.RS1IP+" .* Up")
	wantLVS(t, "drain --as alex "+rigtest.RS1IP, 2, `cannot patch resource "virtualservers"`)
	bind(metav1.NamespaceDefault, rbacv1.RoleRef{Kind: "ClusterRole", Name: "lvs-operator-edit"})
	awaitLVS(t, "enable --as alex "+rigtest.RS1IP, 0)

	s.Create(t, &rbacv1.ClusterRoleBinding{Name: "alex", Subjects: user, RoleRef: view})
	bind(objects.Namespace, rbacv1.RoleRef{Kind: "ClusterRole", Name: "system:aggregate-to-view"})
	awaitLVS(t, "top --as alex", 2, "you lack the permission to create pods/portforward in namespace "+objects.Namespace)

	bind(objects.Namespace, rbacv1.RoleRef{Kind: "Role", Name: "lvs-operator-live"})
	awaitLVS(t, why, 0, answersFromStandby)
}

func (s site) writesBugReport(t *testing.T) {
	const secret = "s3cr3t"
	s.PatchPool(t, `{"spec":{"notify":{"url":"http://`+rigtest.RS1IP+`/hook?token=`+secret+`"}}}`)
	defer s.PatchPool(t, `{"spec":{"notify":null}}`)
	vs := rigtest.Web("private", "192.168.11.201", func(spec *v1alpha1.VirtualServerSpec) {
		spec.HealthChecks[0].Type = v1alpha1.HealthCheckHTTP
		spec.HealthChecks[0].HTTP = &v1alpha1.HTTPCheck{Path: "/?key=" + secret, Headers: []v1alpha1.HTTPHeader{{Name: "Authorization", Value: secret}}}
	})
	vs.Annotations = map[string]string{"kubectl.kubernetes.io/last-applied-configuration": secret}
	s.Serve(t, vs)
	file := filepath.Join(t.TempDir(), "report.tar.gz")
	wantLVS(t, "bug-report -f "+file, 0, "Wrote "+file)
	wantLVS(t, "bug-report -f "+file, 2, "file exists")
	content := rigtest.Sh(t, "", "busybox zcat "+file)
	for text, want := range map[string]bool{
		secret: false, "name: Authorization": true, "url: REDACTED": true, "msg=Starting version=v": true,
		"holderIdentity: director": true, "reason: RoleChanged": true, "pod: shop-b": true,
	} {
		if got := strings.Contains(content, text); got != want {
			t.Errorf("the archive contains %q = %t, want %t", text, got, want)
		}
	}
}

func (s site) namesUnresponsiveDirector(t *testing.T) {
	active, standby := s.roles(t)
	resume := standby.Director.Pause(t)
	named := "the director on " + standby.Name + " did not respond within 4s"
	awaitLVS(t, "status --all", 0, named, active.Name+` \(Active\):`)
	awaitLVS(t, "why vs/web", 0, named)
	resume()
	s.AwaitCandidates(t)
	standby.AwaitCondition(t, v1alpha1.ConditionAlive, v1alpha1.ReasonAlive)
}
