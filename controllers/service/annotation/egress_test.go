package annotation

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
)

// egressCases map an annotation to a part of its settings or of its error.
var egressCases = map[string]string{
	"":                                  "null",
	"False":                             "null",
	" true\r\n":                         `{"podSelector":{"matchLabels":{"app":"mail"}}}`,
	"except: [\"2001:DB8:0::/32\"]\r\n": `"except":["2001:db8::/32"]`,
	`{"destinations":["192.0.2.0/24"]}`: `"destinations":["192.0.2.0/24"]`,
	"enabled":                           `must be "true"`,
	"destination: [192.0.2.1]":          `unknown field "destination"`,
	"destinations: 192.0.2.1":           "must be lists",
	"destinations: []":                  "destinations is empty",
	"except: [example.com]":             "example.com",
	"portsPerNode: 10":                  "from 256",
	"podSelector: {}":                   "cannot have a podSelector",
	"portsPerNode: 256\nexcept: a: b":   "line 2",
}

func annotated(text string) *corev1.Service {
	service := &corev1.Service{Spec: corev1.ServiceSpec{Selector: map[string]string{"app": "mail"}}}
	service.Annotations = map[string]string{v1alpha1.AnnotationEgress: text}
	return service
}

func TestEgress(t *testing.T) {
	for text, want := range egressCases {
		settings, err := Egress(annotated(text), nil)
		encoded, _ := json.Marshal(settings)
		if got := fmt.Sprint(string(encoded), err); !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", text, got, want)
		}
	}
}

// An empty selector would match the whole namespace.
func TestEgressRequiresASelector(t *testing.T) {
	service := annotated("true")
	service.Spec.Selector = nil
	if settings, err := Egress(service, &v1alpha1.Egress{}); settings != nil || err == nil {
		t.Errorf("got %v, %v, want only an error", settings, err)
	}
}

func FuzzEgress(f *testing.F) {
	for text := range egressCases {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		settings, err := Egress(annotated(text), &v1alpha1.Egress{PortsPerNode: 777})
		if err != nil && settings.PortsPerNode != 777 {
			t.Errorf("a mistake has changed the settings to %+v", settings)
		}
		if settings != nil && egress.Validate(settings) != nil {
			t.Errorf("the settings %+v are invalid", settings)
		}
	})
}
