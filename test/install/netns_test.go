//go:build install

package install

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// TestCustomNetnsDir checks that realServer.netnsDir is mounted in addition to /run/netns.
func TestCustomNetnsDir(t *testing.T) {
	const dir = "/run/containerd/io.containerd.grpc.v1.cri/netns"
	agent := typed[appsv1.DaemonSet](t, chart(t, "--set", "realServer.netnsDir="+dir), "DaemonSet/lvs-operator-realserver").Spec.Template.Spec
	if !slices.Contains(agent.Containers[0].Args, "--netns-dir="+dir) {
		t.Errorf("arguments %q do not name %s", agent.Containers[0].Args, dir)
	}
	got := fmt.Sprint(mounts(agent))
	for _, want := range []string{dir, "/run/netns"} {
		if mount := want + " from " + want + " (DirectoryOrCreate), read-only, HostToContainer"; !strings.Contains(got, mount) {
			t.Errorf("mounts %s lack %s", got, mount)
		}
	}
	if _, err := template(t, "--set", "realServer.netnsDir=netns"); err == nil || !strings.Contains(err.Error(), "netnsDir") {
		t.Errorf("relative path: got %v, want a schema error for netnsDir", err)
	}
}
