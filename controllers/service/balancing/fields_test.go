package balancing

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/fields"
	"github.com/lvs-operator/lvs-operator/internal/health"
)

func TestEveryTypeOfCheckIsParsedAndPermittedOrRefused(t *testing.T) {
	refused := []v1alpha1.HealthCheckType{v1alpha1.HealthCheckAPIServer, v1alpha1.HealthCheckVIP}
	for _, name := range fields.Constants(t, "../../../api/v1alpha1", `\w+ +HealthCheckType`) {
		kind, want := v1alpha1.HealthCheckType(name), corev1.ProtocolTCP
		if _, _, err := health.Parse(&v1alpha1.HealthCheck{Type: kind}); err != nil {
			t.Errorf("%v: add it to parsers in internal/health/params.go", err)
		}
		if health.Type(name).Portless() {
			want = ""
		} else if health.Type(name).UsesUDP() {
			want = corev1.ProtocolUDP
		}
		switch protocol, permitted := checkProtocols[kind]; {
		case permitted == slices.Contains(refused, kind):
			t.Errorf("the type %s must be either in checkProtocols in controllers/service/balancing/rules.go, "+
				"so that Services can declare it, or in this test's list of refused types", name)
		case permitted && protocol != want:
			t.Errorf("checkProtocols has %q for the type %s, but UsesUDP and Portless in internal/health/probe.go imply %q", protocol, name, want)
		}
	}
}

// The author of a Service can set every field of a check that permitCheck does not refuse.
func TestEveryFieldOfACheckIsReviewedForTenants(t *testing.T) {
	reviewed := strings.Fields(`Name Type Port Target Interval Timeout RetryInterval FailureThreshold SuccessThreshold InitialState
		HTTP.Method HTTP.Path HTTP.Host HTTP.Headers.Name HTTP.Headers.Value HTTP.Statuses HTTP.Body HTTP.Weight HTTP.Endpoint
		GRPC.Service SMTP.HelloName DNS.Name DNS.Type UDP.Payload UDP.Reply UDP.OnUnreachable UDP.ReplyBegins TLS.ServerName TLS.CABundle`)
	for path := range fields.Changes[v1alpha1.HealthCheck]() {
		if !fields.Within(path, reviewed...) {
			t.Errorf("a Service can declare %s: if that can send credentials or reach more than its own pods, "+
				"refuse it in permitCheck in controllers/service/balancing/rules.go; then list it as reviewed in this test", path)
		}
	}
}

func TestEveryFieldIsResetWhenItIsNoLongerDeclared(t *testing.T) {
	vs := &v1alpha1.VirtualServer{Spec: fields.Filled[v1alpha1.VirtualServerSpec]()}
	vs.Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: strings.Join(allFields, ",")}
	reset, err := overlay(vs, &v1alpha1.VirtualServerSpec{}, settings{})
	if err != nil {
		t.Fatal(err)
	}
	spec, _ := reset.Object["spec"].(map[string]any)
	for _, field := range settings(spec).fields() {
		t.Errorf("%s stays after the Service has stopped declaring it: add it to reset in controllers/service/balancing/overlay.go", field)
	}
}
