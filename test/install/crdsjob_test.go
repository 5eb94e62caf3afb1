//go:build install && envtest

package install

import (
	"strings"
	"testing"
)

const (
	poolCRD    = "directorpools.lvs-operator.io"
	poolFields = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/"
)

func (c cluster) patchPoolCRD(t *testing.T, operation, field string) {
	t.Helper()
	patch := `[{"op":"` + operation + `","path":"` + poolFields + field + `","value":{"type":"string"}}]`
	c.run(t, "KUBECTL", "patch", "crd", poolCRD, "--type=json", "--patch", patch)
}

func TestCRDsAreUpgradedButNeverDeleted(t *testing.T) {
	c := newRunningCluster(t)
	c.install(t)
	c.patchPoolCRD(t, "remove", "ipvs/properties/tcpTimeout")
	c.run(t, "KUBECTL", "delete", "crd", "addressclaims.lvs-operator.io")

	must(t, c.helm(t, upgradeCommand("--reuse-values", "--set", "crds.enabled=true,pool.ipvs.tcpTimeout=4h")...))
	if got := c.run(t, "KUBECTL", "get", "directorpool", "default", "-o=jsonpath={.spec.ipvs.tcpTimeout}"); got != "4h" {
		t.Errorf("the pool has the timeout %q, want the new field in the same upgrade", got)
	}
	if left := c.run(t, "KUBECTL", "get", "clusterrolebindings,jobs,configmaps", "-A", "-o=name"); strings.Contains(left, "lvs-operator-crds") {
		t.Errorf("the Job's objects remain:\n%s", left)
	}

	t.Log("a definition of a later version")
	c.patchPoolCRD(t, "add", "future")
	state := func() string {
		return c.run(t, "KUBECTL", "get", "crd", `-o=jsonpath={range .items[*]}{.metadata.uid} {.metadata.generation}{"\n"}{end}`)
	}
	want := state()
	if strings.Count(want, "\n") != len(contents(t, root+"/charts/lvs-operator/crds/*")) {
		t.Errorf("a definition is missing:\n%s", want)
	}
	for _, command := range [][]string{
		upgradeCommand("--reuse-values"),
		upgradeCommand("--reuse-values", "--set", "crds.enabled=false"),
		{"rollback", "lvs-operator", "2", "--namespace", namespace},
		{"rollback", "lvs-operator", "1", "--namespace", namespace},
		{"rollback", "lvs-operator", "2", "--namespace", namespace},
		{"uninstall", "lvs-operator", "--namespace", namespace, "--no-hooks"},
	} {
		must(t, c.helm(t, command...))
		if got := state(); got != want {
			t.Errorf("helm %q changed the definitions' UIDs and generations to\n%swant\n%s", command, got, want)
		}
	}
}

func TestFailedCRDJobChangesNothing(t *testing.T) {
	c := newRunningCluster(t)
	c.install(t)
	c.patchPoolCRD(t, "remove", "ipvs/properties/tcpTimeout")
	c.patchPoolCRD(t, "add", "fork")
	if err := c.helm(t, upgradeCommand("--reuse-values", "--set", "crds.enabled=true,director.logLevel=debug")...); err == nil {
		t.Error("the upgrade has replaced a definition that has another field")
	}
	// That ConfigMap would disable the uninstall Job.
	got := c.run(t, "KUBECTL", "get", "daemonsets,configmaps", "--namespace", namespace, "-o=yaml")
	if strings.Contains(got, "--log-level=debug") || strings.Contains(got, "HOOKS_IGNORED") {
		t.Error("the failed upgrade has changed the directors, or left the ConfigMap lvs-operator-no-hooks")
	}
}
