//go:build install

package install

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestConnectionTableBitsAddOnlyAnInitContainer(t *testing.T) {
	podOf := func(arguments ...string) corev1.PodSpec {
		return typed[appsv1.DaemonSet](t, chart(t, arguments...), "DaemonSet/lvs-operator-director").Spec.Template.Spec
	}
	plain := podOf()
	if len(plain.InitContainers) > 0 {
		t.Errorf("the default pod has init containers: %v", plain.InitContainers)
	}
	director := plain.Containers[0]
	want := plain.DeepCopy()
	want.InitContainers = []corev1.Container{{
		Name: "size-table", Image: director.Image, ImagePullPolicy: director.ImagePullPolicy, Resources: director.Resources,
		Command:         []string{"/director", "size-table"},
		Args:            []string{"--bits=20", "--modprobe-dir=/host/run/modprobe.d"},
		SecurityContext: director.SecurityContext.DeepCopy(),
		VolumeMounts:    []corev1.VolumeMount{{Name: "modprobe", MountPath: "/host/run/modprobe.d"}},
	}}
	want.InitContainers[0].SecurityContext.Capabilities.Add = nil
	path := &corev1.HostPathVolumeSource{Path: "/run/modprobe.d", Type: new(corev1.HostPathDirectoryOrCreate)}
	want.Volumes = append(want.Volumes, corev1.Volume{Name: "modprobe", VolumeSource: corev1.VolumeSource{HostPath: path}})
	if diff := cmp.Diff(*want, podOf("--values", saved(t, "director: {connectionTableBits: 20}"))); diff != "" {
		t.Errorf("the pod differs (-want +got):\n%s", diff)
	}
}

func TestRangeOfConnectionTableBits(t *testing.T) {
	for value, valid := range map[string]bool{
		"null": true, "0": true, "8": true, "20": true, "-1": false, "7": false, "21": false, "1048576": false, "19.5": false, "true": false, `"20"`: false,
	} {
		_, err := template(t, "--set-json", "director.connectionTableBits="+value)
		_, message, _ := strings.Cut(fmt.Sprint(err), "exit status")
		if refused := strings.Contains(message, "connectionTableBits"); refused == valid || valid && err != nil {
			t.Errorf("%s: got %v, want valid = %t", value, err, valid)
		}
	}
}
