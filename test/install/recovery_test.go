//go:build install && envtest

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const userOfPool = `{apiVersion: lvs-operator.io/v1alpha1, kind: VirtualServer, metadata: {name: web},
  spec: {addresses: [192.168.11.250], ports: [{port: 80}], podSelector: {matchLabels: {app: web}}}}`

// codeBlock returns the first block of a guide that has this info string.
func codeBlock(t *testing.T, guide, info string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, "docs/guides", guide))
	must(t, err)
	_, rest, _ := strings.Cut(string(page), "```"+info+"\n")
	block, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatalf("%s has no code block %q", guide, info)
	}
	return block
}

func TestForgottenValuesKeepThePool(t *testing.T) {
	c := newCluster(t)
	// The chart of 0.9.0 passes a mode as an argument of its own, which extraArgs reproduces.
	c.install(t, "--set", "services.extraClasses={old},services.forwardingMethod=ClusterProxy,pool.election.groups=2",
		"--set", "services.excludedStandby=false,manager.extraArgs={--internal-clients,ClusterProxy}")
	c.apply(t, userOfPool)
	before := c.pool(t)
	forgetful := upgradeCommand("--values", saved(t, "image: {tag: 0123456}\nskipCRDCheck: true"))
	for range 2 {
		notes := c.run(t, "HELM", forgetful...)
		if !strings.Contains(notes, "kept unchanged") || !strings.Contains(notes, "put the tag in quotes") {
			t.Errorf("the notes lack a warning:\n%s", notes)
		}
		if diff := cmp.Diff(before.Spec, c.pool(t).Spec); diff != "" {
			t.Errorf("the pool has changed (-before +after):\n%s", diff)
		}
		flags := c.run(t, "KUBECTL", "get", "deployments", "-A", "-o=jsonpath={..args}")
		if !strings.Contains(flags, "--services-without-class") || !strings.Contains(flags, "--extra-classes=old") {
			t.Errorf("a manager with %s would release addresses", flags)
		}
		if !strings.Contains(flags, "--services-forwarding-method=ClusterProxy") {
			t.Errorf("a manager with %s would take the Services from kube-proxy", flags)
		}
		if strings.Contains(flags, "--excluded-standby=true") || !strings.Contains(flags, "--excluded-standby=false") {
			t.Errorf("a manager with %s would choose an excluded standby", flags)
		}
		if last := strings.LastIndex(flags, "--internal-clients"); !strings.HasPrefix(flags[max(last, 0):], "--internal-clients=ClusterProxy") {
			t.Errorf("got %s, want --internal-clients=ClusterProxy to apply", flags)
		}
	}
	wantNoPool := func(after string) {
		t.Helper()
		if left := c.run(t, "KUBECTL", "get", "directorpools,deployments", "-A", "-o=name"); left != "" {
			t.Errorf("%s has left %s", after, left)
		}
		c.run(t, "HELM", "rollback", "lvs-operator", "1", "--namespace", namespace)
	}
	c.run(t, "HELM", append(forgetful, "--set", "range=")...)
	wantNoPool("an empty range")
	c.run(t, "KUBECTL", "delete", "virtualserver", "web")
	c.run(t, "HELM", forgetful...)
	wantNoPool("an upgrade without a VirtualServer")
}

// Helm 4 would apply the chart's CRDs over the existing ones.
func TestInstallingAgainKeepsTheCRDs(t *testing.T) {
	c := newRunningCluster(t)
	c.run(t, "KUBECTL", "create", "-f", root+"/config/default/namespace.yaml", "-f", root+"/charts/lvs-operator/crds")
	command := withoutWait(strings.Fields(strings.NewReplacer(
		"charts/", root+"/charts/",
		"values.yaml", saved(t, "range: 10.0.0.1\nimage: {tag: v1}"),
	).Replace(codeBlock(t, "uninstall.md", "sh again")))[1:])
	for _, tc := range []struct{ operation, field string }{{"remove", "passiveDetection"}, {"add", "future"}} {
		c.patchPoolCRD(t, tc.operation, tc.field)
		must(t, c.helm(t, command...))
		if c.run(t, "KUBECTL", "get", "crd", poolCRD, "-o=jsonpath={..properties."+tc.field+"}") == "" {
			t.Errorf("the CRD lacks the field %s", tc.field)
		}
		c.run(t, "HELM", "uninstall", "lvs-operator", "--namespace", namespace, "--no-hooks")
	}
}

// test/rig runs the same commands under traffic.
func TestHelmKeepsManagingAPoolWithOtherGroups(t *testing.T) {
	c := newCluster(t)
	c.install(t)
	follow := func(groups string) error {
		shell := exec.CommandContext(t.Context(), "sh", "-c", codeBlock(t, "sizing.md", "sh groups"))
		shell.Dir = t.TempDir()
		shell.Stderr = t.Output()
		path := filepath.Dir(os.Getenv("KUBECTL")) + ":" + os.Getenv("PATH")
		shell.Env = append(os.Environ(), "COUNT="+groups, "KUBECONFIG="+c.kubeconfig, "PATH="+path)
		return shell.Run()
	}
	before := c.pool(t)
	if err := follow("33"); err == nil || c.pool(t).UID != before.UID {
		t.Errorf("an invalid number has replaced the pool, or gave no error: %v", err)
	}
	must(t, follow("6"))
	c.upgrade(t, "pool.election.groups=6,range=10.0.0.1", "")
	if spec := c.pool(t).Spec; spec.Election.Groups != 6 || spec.Allow[0].Addresses[0] != "10.0.0.1" {
		t.Errorf("the pool has %+v", spec)
	}
}
