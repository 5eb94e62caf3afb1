package drain

import (
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestSetKeepsOtherEntries(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	vs := &v1alpha1.VirtualServer{ObjectMeta: metav1.ObjectMeta{
		Name: "web", Annotations: map[string]string{v1alpha1.AnnotationDrainedServers: "typo, 2001:DB8::0:1 ,"},
	}}
	vs.Spec.RealServers = []v1alpha1.RealServer{{Address: "192.0.2.1"}, {Address: "192.0.2.2", State: v1alpha1.RealServerDisabled}}
	c := fake.NewClientBuilder().WithScheme(scheme).WithObjects(vs).Build()
	for _, step := range []struct {
		address          string
		drained, wantErr bool
		want             string
	}{
		{"2001:db8::1", false, false, "typo"},
		{"192.0.2.1", true, false, "typo,192.0.2.1"},
		{"192.0.2.1", true, false, "typo,192.0.2.1"},
		{"192.0.2.3", true, true, "typo,192.0.2.1"},
		{"192.0.2.2", false, true, "typo,192.0.2.1"},
	} {
		subject := Subject{Address: netip.MustParseAddr(step.address)}
		_, setErr := subject.Set(t.Context(), c, []v1alpha1.VirtualServer{*vs}, &overview.Overview{}, step.drained)
		if err := c.Get(t.Context(), client.ObjectKeyFromObject(vs), vs); err != nil {
			t.Fatal(err)
		}
		if got := vs.Annotations[v1alpha1.AnnotationDrainedServers]; got != step.want || (setErr != nil) != step.wantErr {
			t.Errorf("%+v: the annotation is %q, and the error %v", step, got, setErr)
		}
	}
}

func TestDrainIsNotDoneWithoutACount(t *testing.T) {
	subject, _ := ParseSubject("pod/web-0", "", "")
	for name, tc := range map[string]struct {
		server     telemetry.Server
		live, want bool
	}{
		"idle":                          {telemetry.Server{Traffic: &telemetry.Traffic{Inactive: 9}}, true, true},
		"still in service":              {telemetry.Server{Weight: 1, Traffic: &telemetry.Traffic{}}, true, false},
		"a connection is left":          {telemetry.Server{Traffic: &telemetry.Traffic{Active: 1}}, true, false},
		"the director does not respond": {telemetry.Server{}, false, false},
		"the agent does not respond":    {telemetry.Server{Via: netip.MustParseAddr("192.0.2.31")}, true, false},
	} {
		tc.server.Kind, tc.server.Pod = telemetry.RealServer, "web-0"
		o := &overview.Overview{Ports: []overview.Port{{Live: tc.live, Servers: []overview.Server{{Server: tc.server}}}}}
		if text, done := subject.Progress(o, true); done != tc.want {
			t.Errorf("%s: done = %t (%s), want %t", name, done, text, tc.want)
		}
	}
}

func FuzzParseSubject(f *testing.F) {
	for _, text := range []string{"192.0.2.1", "server/::1", "pod/web", "node/a", "pod/", "web", "192.0.2.1:80"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSubject(text, "default", ""); err == nil && s.Address.IsValid() == (s.Pod.Name+s.Node != "") {
			t.Errorf("%q selects %+v, want either an address or a name", text, s)
		}
	})
}
