package conditions

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
)

func TestAddressesManagerIsNamedAfterTheGroup(t *testing.T) {
	if got := AddressesManager("default", 3); got != "lvs-director/default-3" {
		t.Errorf("manager = %q", got)
	}
}

// twoGroups returns a status with one address in group 0 and one in group 1.
func twoGroups() v1alpha1.VirtualServerStatus {
	status := VirtualServer(scene{vs: web(), results: map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": down()}}.outcome())
	status.Addresses = append(status.Addresses, v1alpha1.AddressStatus{Address: "192.168.11.201", Group: 1, Director: "node-b"})
	return status
}

func TestAddressesApplyContainsOnlyTheGroup(t *testing.T) {
	for name, tc := range map[string]struct {
		group int32
		want  map[string]any
	}{
		"group 0":                 {0, map[string]any{"addresses": []any{map[string]any{"address": "192.168.11.200", "group": int64(0), "director": "node-a"}}}},
		"group 1":                 {1, map[string]any{"addresses": []any{map[string]any{"address": "192.168.11.201", "group": int64(1), "director": "node-b"}}}},
		"a group without entries": {2, nil},
	} {
		t.Run(name, func(t *testing.T) {
			apply, err := AddressesApply(web(), tc.group, twoGroups())
			if err != nil {
				t.Fatal(err)
			}
			want := map[string]any{
				"apiVersion": "lvs-operator.io/v1alpha1", "kind": "VirtualServer",
				"metadata": map[string]any{"namespace": "shop", "name": "web"},
			}
			if tc.want != nil {
				want["status"] = tc.want
			}
			if diff := cmp.Diff(want, apply.Object); diff != "" {
				t.Errorf("apply (-want +got):\n%s", diff)
			}
		})
	}
}

func TestReporterApplyOmitsAddresses(t *testing.T) {
	desired := twoGroups()
	apply, err := ReporterApply(web(), desired)
	if err != nil {
		t.Fatal(err)
	}
	if _, has := apply.Object["spec"]; has {
		t.Error("the apply takes ownership of the spec")
	}
	status, _ := apply.Object["status"].(map[string]any)
	if _, has := status["addresses"]; has || len(status) != 6 {
		t.Errorf("status = %v", status)
	}
	var back v1alpha1.VirtualServer
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(apply.Object, &back); err != nil {
		t.Fatal(err)
	}
	if ReportDiffers(&back, desired) {
		t.Errorf("the applied status reads back differently:\n%s", cmp.Diff(desired, back.Status))
	}
	if len(desired.Addresses) != 2 {
		t.Error("the caller's status was changed")
	}
}

func TestDiffersDetectsOnlyRealChanges(t *testing.T) {
	cached := web()
	cached.Status = twoGroups()
	for name, tc := range map[string]struct {
		change        func(*v1alpha1.VirtualServerStatus)
		wantReport    bool
		wantAddresses [2]bool
		wantUrgent    bool
	}{
		"nothing": {change: func(*v1alpha1.VirtualServerStatus) {}},
		"the order of addresses and conditions": {change: func(s *v1alpha1.VirtualServerStatus) {
			s.Addresses[0], s.Addresses[1] = s.Addresses[1], s.Addresses[0]
			s.Conditions[0], s.Conditions[2] = s.Conditions[2], s.Conditions[0]
		}},
		"an empty list and none": {change: func(s *v1alpha1.VirtualServerStatus) {
			s.Addresses = append([]v1alpha1.AddressStatus{}, s.Addresses...)
		}},
		"a director of group 1": {
			change:        func(s *v1alpha1.VirtualServerStatus) { s.Addresses[1].Director = "node-c" },
			wantAddresses: [2]bool{false, true}, wantUrgent: true,
		},
		"a removed address": {
			change:        func(s *v1alpha1.VirtualServerStatus) { s.Addresses = s.Addresses[1:] },
			wantAddresses: [2]bool{true, false}, wantUrgent: true,
		},
		"a condition": {
			change:     func(s *v1alpha1.VirtualServerStatus) { s.Conditions[2].Status = metav1.ConditionFalse },
			wantReport: true, wantUrgent: true,
		},
		"a director in the columns": {
			change:     func(s *v1alpha1.VirtualServerStatus) { s.Display.Directors = "node-c" },
			wantReport: true, wantUrgent: true,
		},
		"wording": {
			change:     func(s *v1alpha1.VirtualServerStatus) { s.RealServers[0].Reason = "timed out" },
			wantReport: true,
		},
		"a real server's state": {
			change:     func(s *v1alpha1.VirtualServerStatus) { s.RealServers[0].State = "Up" },
			wantReport: true, wantUrgent: true,
		},
		"the generation": {
			change:     func(s *v1alpha1.VirtualServerStatus) { s.ObservedGeneration++ },
			wantReport: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			desired := *cached.Status.DeepCopy()
			tc.change(&desired)
			if got := ReportDiffers(cached, desired); got != tc.wantReport {
				t.Errorf("report differs: %t, want %t", got, tc.wantReport)
			}
			for group, want := range tc.wantAddresses {
				if got := AddressesDiffer(cached, int32(group), desired); got != want {
					t.Errorf("addresses of group %d differ: %t, want %t", group, got, want)
				}
			}
			if got := stateChanged(cached.Status, desired); got != tc.wantUrgent {
				t.Errorf("urgent: %t, want %t", got, tc.wantUrgent)
			}
		})
	}
}

func TestGroupsIncludesCurrentAndDesired(t *testing.T) {
	cached := web()
	cached.Status.Addresses = []v1alpha1.AddressStatus{{Address: "192.168.11.202", Group: 4}, {Address: "192.168.11.201", Group: 1}}
	if diff := cmp.Diff([]int32{0, 1, 4}, Groups(cached, twoGroups())); diff != "" {
		t.Errorf("groups (-want +got):\n%s", diff)
	}
}
