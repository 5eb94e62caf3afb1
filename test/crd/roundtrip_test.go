package crd

import (
	"encoding/json"
	"math/rand"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/api/apitesting/fuzzer"
	"k8s.io/apimachinery/pkg/api/apitesting/roundtrip"
	metafuzzer "k8s.io/apimachinery/pkg/apis/meta/fuzzer"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// TestRoundTrip checks that random objects of every kind survive serialization and deep copies.
func TestRoundTrip(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	codecs := serializer.NewCodecFactory(scheme)
	filler := fuzzer.FuzzerFor(metafuzzer.Funcs, rand.NewSource(1), codecs)
	roundtrip.RoundTripExternalTypesWithoutProtobuf(t, scheme, codecs, filler, nil)
}

// FuzzReadVirtualServer checks that any decodable input round-trips. The first encoding may
// truncate times to seconds and omit empty optional lists.
func FuzzReadVirtualServer(f *testing.F) {
	f.Add([]byte(`{}`))
	f.Add([]byte(`{"spec":{"addresses":["192.168.11.200"],"ports":[{"port":80}],"realServers":[{"address":"192.168.11.135","weight":0}]}}`))
	f.Add([]byte(`{"spec":{"realServers":[],"healthChecks":[{"interval":"1.5s","timeout":"0s"}],"persistence":{}}}`))
	f.Add([]byte(`{"spec":{"podSelector":{"matchLabels":{"app":"web"}},"serviceName":"web","quorum":{"minimumWeight":"50%","hysteresis":1}}}`))
	f.Add([]byte(`{"spec":{"quorum":{"minimumWeight":2},"sorryServer":{"address":"10.0.0.1"},"drain":{"timeout":"0s"},"slowStart":{"duration":"0s"}}}`))
	f.Add([]byte(`{"status":{"addresses":[{"address":"a"}],"realServers":[{"since":"2026-01-02T03:04:05Z"}],"display":{}}}`))
	f.Add([]byte(`{"status":{"addresses":[]}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var read v1alpha1.VirtualServer
		if json.Unmarshal(text, &read) != nil {
			return
		}
		first := rewrite(t, &read)
		second := rewrite(t, first)
		if diff := cmp.Diff(first, second, cmpopts.EquateEmpty()); diff != "" {
			t.Errorf("%s changed in a round trip:\n%s", text, diff)
		}
	})
}

// rewrite encodes an object as JSON and decodes it again.
func rewrite(t *testing.T, object *v1alpha1.VirtualServer) *v1alpha1.VirtualServer {
	t.Helper()
	text, err := json.Marshal(object)
	if err != nil {
		t.Fatalf("encoding %+v: %v", object, err)
	}
	read := &v1alpha1.VirtualServer{}
	if err := json.Unmarshal(text, read); err != nil {
		t.Fatalf("decoding %s: %v", text, err)
	}
	return read
}

// TestZeroFieldsAreOmitted checks that server-side apply from Go sends only the fields that are
// set, so that a director does not take ownership of others.
func TestZeroFieldsAreOmitted(t *testing.T) {
	cases := map[string]struct {
		object any
		want   string
	}{
		"status with one address": {
			object: &v1alpha1.VirtualServer{Status: v1alpha1.VirtualServerStatus{
				Addresses: []v1alpha1.AddressStatus{{Address: "192.0.2.1", Director: "node-a"}},
			}},
			want: `{"status":{"addresses":[{"address":"192.0.2.1","group":0,"director":"node-a"}]}}`,
		},
		"check with default durations": {
			object: v1alpha1.HealthCheck{Name: "web"},
			want:   `{"name":"web"}`,
		},
		"weight 0 is kept": {
			object: v1alpha1.RealServer{Address: "192.0.2.2", Weight: new(int32)},
			want:   `{"address":"192.0.2.2","port":0,"weight":0}`,
		},
		"empty realServers is kept": {
			object: v1alpha1.VirtualServerSpec{RealServers: []v1alpha1.RealServer{}},
			want:   `{"realServers":[]}`,
		},
		"nil realServers is omitted": {
			object: v1alpha1.VirtualServerSpec{ServiceName: "web"},
			want:   `{"serviceName":"web"}`,
		},
		"empty pod selector": {
			object: v1alpha1.VirtualServerSpec{PodSelector: &metav1.LabelSelector{}},
			want:   `{"podSelector":{}}`,
		},
		"default policies": {
			object: v1alpha1.VirtualServerSpec{Quorum: &v1alpha1.Quorum{}, Drain: &v1alpha1.Drain{}, SlowStart: &v1alpha1.SlowStart{}},
			want:   `{"quorum":{"hysteresis":0},"drain":{},"slowStart":{}}`,
		},
		"percentage quorum": {
			object: v1alpha1.Quorum{MinimumWeight: intstr.FromString("50%")},
			want:   `{"minimumWeight":"50%","hysteresis":0}`,
		},
		"zero drain timeout is kept": {
			object: v1alpha1.Drain{Timeout: &metav1.Duration{}},
			want:   `{"timeout":"0s"}`,
		},
		"pod without VIPs": {
			object: v1alpha1.RealServerNodeStatus{Pods: []v1alpha1.PreparedPod{{UID: "1"}}},
			want:   `{"pods":[{"uid":"1"}]}`,
		},
		"default pool": {
			object: v1alpha1.DirectorPoolSpec{},
			want:   `{"nodeSelector":{}}`,
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got, err := json.Marshal(tc.object)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, string(got)); diff != "" {
				t.Errorf("JSON differs (-want +got):\n%s", diff)
			}
		})
	}
}
