package conditions

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
)

func TestRealServersAreWorstFirst(t *testing.T) {
	vs := web()
	zero := int32(0)
	vs.Spec.RealServers = []v1alpha1.RealServer{
		{Address: "192.168.11.9"},
		{Address: "192.168.11.10"},
		{Address: "192.168.11.11", State: "Drained"},
		{Address: "192.168.11.12", State: "Disabled"},
		{Address: "192.168.11.13"},
		{Address: "192.168.11.14"},
		{Address: "192.168.11.15", State: "Drained"},
		{Address: "192.168.11.16", Weight: &zero},
		{Address: "192.168.11.17", State: "Disabled"},
	}
	got := VirtualServer(scene{
		vs: vs, draining: []string{"192.168.11.17", "192.168.11.99"},
		results: map[string]health.Report{
			"192.168.11.9:80": up(), "192.168.11.10:80": up(), "192.168.11.11:80": up(), "192.168.11.16:80": up(),
			"192.168.11.13:80": down(), "192.168.11.15:80": downBy(""),
		},
	}.outcome())
	type row struct {
		address string
		state   v1alpha1.ObservedState
		reason  string
		since   time.Duration
	}
	want := []row{
		{"192.168.11.13", "Down", `TCP check "default" of port 80: connection refused`, -time.Minute},
		{"192.168.11.15", "Down", `TCP check "default" of port 80 failed`, -time.Minute},
		{"192.168.11.14", "Unknown", `TCP check "default" of port 80 has no result yet`, 0},
		{"192.168.11.11", "Draining", "drained by the spec", 0},
		{"192.168.11.16", "Draining", "its weight is 0", 0},
		{"192.168.11.17", "Draining", "disabled by the spec", -10 * time.Second},
		{"192.168.11.99", "Draining", "removed from the spec", -10 * time.Second},
		{"192.168.11.12", "Disabled", "disabled by the spec", 0},
		{"192.168.11.9", "Up", "", -time.Hour},
		{"192.168.11.10", "Up", "", -time.Hour},
	}
	var rows []row
	for _, s := range got.RealServers {
		rows = append(rows, row{s.Address, s.State, s.Reason, s.Since.Sub(noon.Truncate(time.Second))})
	}
	if diff := cmp.Diff(want, rows, cmp.AllowUnexported(row{})); diff != "" {
		t.Errorf("real servers (-want +got):\n%s", diff)
	}
	wantCounts := v1alpha1.RealServerCounts{Total: 9, Ready: 2, Draining: 4, ReadyWeight: 2}
	if diff := cmp.Diff(wantCounts, *got.RealServerCounts); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
}

func TestRealServersAreTruncatedToTheWorst64(t *testing.T) {
	vs := web()
	vs.Spec.RealServers = nil
	results := map[string]health.Report{}
	for i := range 200 {
		address := fmt.Sprintf("192.168.12.%d", i+1)
		vs.Spec.RealServers = append(vs.Spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(address)})
		results[address+":80"] = up()
	}
	results["192.168.12.150:80"] = down()
	got := VirtualServer(scene{vs: vs, results: results}.outcome())
	if len(got.RealServers) != 64 || got.RealServers[0].Address != "192.168.12.150" || got.RealServerCounts.Ready != 199 {
		t.Errorf("%d real servers, the first is %s, %d ready; want 64, 192.168.12.150, 199",
			len(got.RealServers), got.RealServers[0].Address, got.RealServerCounts.Ready)
	}
}

func TestSinceSurvivesADirectorChange(t *testing.T) {
	vs := web()
	long := at(noon.Add(-24 * time.Hour))
	vs.Status.RealServers = []v1alpha1.RealServerStatus{
		{Address: "192.168.11.135", State: "Up", Since: long},
		{Address: "192.168.11.138", State: "Up", Since: long},
	}
	got := VirtualServer(scene{vs: vs, results: map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": down()}}.outcome())
	since := map[string]metav1.Time{}
	for _, server := range got.RealServers {
		since[server.Address] = server.Since
	}
	want := map[string]metav1.Time{"192.168.11.135": long, "192.168.11.138": at(noon.Add(-time.Minute))}
	if diff := cmp.Diff(want, since); diff != "" {
		t.Errorf("since (-want +got):\n%s", diff)
	}
}
