package servicestatus

import (
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func condition(kind string, status metav1.ConditionStatus, reason string) metav1.Condition {
	return metav1.Condition{
		Type: kind, Status: status, Reason: reason, Message: "details of " + reason, ObservedGeneration: 1, LastTransitionTime: metav1.NewTime(start),
	}
}

// working returns the objects of a Service whose only pod, on node-1, answers.
func working() observation {
	return observation{
		service: &corev1.Service{
			Namespace: "shop", Name: "web",
			Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Name: "http", Port: 80}}},
			Status: corev1.ServiceStatus{Conditions: []metav1.Condition{
				condition(v1alpha1.ConditionAddressReady, "True", v1alpha1.ReasonAnnounced),
			}},
		},
		servers: []v1alpha1.VirtualServer{{
			Namespace: "shop", Name: "web-192-0-2-1", Generation: 1,
			Spec: v1alpha1.VirtualServerSpec{
				Addresses: []v1alpha1.IPAddress{"192.0.2.1"}, Ports: []v1alpha1.Port{{Name: "http", Port: 80}}, ServiceName: "web",
			},
			Status: v1alpha1.VirtualServerStatus{Conditions: []metav1.Condition{condition("Ready", "True", "Ready")}},
		}},
		slices: []discoveryv1.EndpointSlice{{
			Namespace: "shop", Name: "web", Labels: map[string]string{discoveryv1.LabelServiceName: "web"},
			AddressType: discoveryv1.AddressTypeIPv4,
			Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(8080))}},
			Endpoints:   []discoveryv1.Endpoint{{Addresses: []string{"10.244.0.5"}, NodeName: new("node-1")}},
		}},
	}
}

func lossyNode(name string) v1alpha1.RealServerNode {
	return v1alpha1.RealServerNode{
		Name: name, Spec: v1alpha1.RealServerNodeSpec{NodeName: name},
		Status: v1alpha1.RealServerNodeStatus{
			VirtualServers: []string{"shop/web-192-0-2-1"},
			Conditions:     []metav1.Condition{condition(v1alpha1.ConditionConnectionsTracked, "False", v1alpha1.ReasonAnswersLost)},
		},
	}
}

type change func(*observation)

func reports(conditions ...metav1.Condition) change {
	return func(o *observation) { o.servers[0].Status.Conditions = conditions }
}

func addressFails(reason string) change {
	return func(o *observation) {
		meta.SetStatusCondition(&o.service.Status.Conditions, condition(v1alpha1.ConditionAddressReady, "False", reason))
	}
}

func endpoint(state discoveryv1.EndpointConditions) change {
	return func(o *observation) { o.slices[0].Endpoints[0].Conditions = state }
}

func losing(node string) change {
	return func(o *observation) { o.lossyNodes = append(o.lossyNodes, lossyNode(node)) }
}

func proxied(o *observation) {
	o.servers[0].Spec.ForwardingMethod = v1alpha1.ForwardingMethodClusterProxy
}
func noServers(o *observation) { o.servers = nil }

func TestReadyCondition(t *testing.T) {
	notReady := func(reason string) metav1.Condition { return condition("Ready", "False", reason) }
	for name, test := range map[string]struct {
		changes []change
		want    string
	}{
		"working":          {nil, "True Ready"},
		"checks overruled": {[]change{reports(condition("Ready", "True", "ChecksOverruled"))}, "True ChecksOverruled"},
		"rejected": {
			[]change{addressFails("NotAnnounced"), reports(notReady("NotAccepted"), condition("Accepted", "False", "AddressInUse"))},
			"False AddressInUse",
		},
		"not programmed":   {[]change{reports(notReady("NotProgrammed"), condition("Programmed", "Unknown", "NoDirector"))}, "False NoDirector"},
		"no endpoints":     {[]change{reports(notReady("NoRealServers"))}, "False NoRealServers"},
		"no report":        {[]change{reports()}, "Unknown Pending"},
		"outdated report":  {[]change{func(o *observation) { o.servers[0].Generation++ }}, "Unknown Pending"},
		"no VirtualServer": {[]change{noServers}, "Unknown Pending"},
		"no address":       {[]change{noServers, addressFails("RangeExhausted")}, "False RangeExhausted"},
		"one port taken":   {[]change{addressFails("PortInUse")}, "False PortInUse"},
		"second address fails": {[]change{func(o *observation) {
			o.servers = append(working().servers, o.servers...)
			o.servers[1].Status.Conditions[0] = notReady("AllRealServersDown")
		}}, "False AllRealServersDown"},
		"answers lost":           {[]change{losing("node-1")}, "False AnswersLost"},
		"answers lost elsewhere": {[]change{losing("node-2")}, "True Ready"},
		"answers lost, endpoint without node": {
			[]change{losing("node-2"), func(o *observation) { o.slices[0].Endpoints[0].NodeName = nil }}, "False AnswersLost",
		},
		"proxied":                 {[]change{proxied}, "True Ready"},
		"proxied without slices":  {[]change{proxied, func(o *observation) { o.slices = nil }}, "False NoReadyEndpoints"},
		"proxied and unready":     {[]change{proxied, endpoint(discoveryv1.EndpointConditions{Ready: new(false)})}, "False NoReadyEndpoints"},
		"proxied and terminating": {[]change{proxied, endpoint(discoveryv1.EndpointConditions{Ready: new(false), Terminating: new(true)})}, "True Ready"},
		"proxied to another port": {[]change{proxied, func(o *observation) { o.slices[0].Ports[0].Name = new("dns") }}, "False NoReadyEndpoints"},
		"proxied to another family": {
			[]change{proxied, func(o *observation) { o.servers[0].Spec.Addresses[0] = "2001:db8::1" }}, "False NoReadyEndpoints",
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := working()
			for _, apply := range test.changes {
				apply(&o)
			}
			if got := readyCondition(o); fmt.Sprint(got.Status, " ", got.Reason) != test.want {
				t.Errorf("got %+v, want %s", got, test.want)
			}
		})
	}
}

func TestMessageFitsAnEvent(t *testing.T) {
	o, long := working(), condition("Ready", "False", "KernelError")
	long.Message = strings.Repeat("€", 10000)
	reports(long)(&o)
	if message := readyCondition(o).Message; len(message) > 1024 || !utf8.ValidString(message) {
		t.Errorf("the message has %d bytes: %q", len(message), message)
	}
}

func TestWritesAndEventsOverTime(t *testing.T) {
	isReady, noPods := reports(condition("Ready", "True", "Ready")), reports(condition("Ready", "False", "NoRealServers"))
	down := reports(condition("Ready", "False", "AllRealServersDown"))
	unchanged := func(*observation) {}
	for name, test := range map[string]struct {
		// steps are applied by second. Between them, only the requested rechecks run.
		steps map[int]change
		want  []string
	}{
		"a new Service gets no event": {
			map[int]change{0: reports(), 1: noPods, 4: down, 8: isReady, 9: unchanged},
			[]string{"1 write NoRealServers", "4 write AllRealServersDown", "8 write Ready"},
		},
		"an outage gets one warning for each reason, and a recovery": {
			map[int]change{0: isReady, 5: down, 20: unchanged, 25: noPods, 30: isReady, 31: unchanged},
			[]string{
				"0 write Ready", "5 write AllRealServersDown", "15 Warning AllRealServersDown",
				"25 write NoRealServers", "25 Warning NoRealServers", "30 write Ready", "30 Normal Ready",
			},
		},
		"no director ever reports": {map[int]change{0: reports()}, []string{"10 write Pending", "20 Warning Pending"}},
		"the allocator's event is not repeated": {
			map[int]change{0: addressFails("PortInUse"), 20: unchanged}, []string{"0 write PortInUse"},
		},
		"the Service is no longer managed": {
			map[int]change{0: down, 15: func(o *observation) { o.service.Spec.Type = corev1.ServiceTypeClusterIP }, 16: unchanged},
			[]string{"0 write AllRealServersDown", "10 Warning AllRealServersDown", "15 write removal"},
		},
		"another load balancer's Service": {map[int]change{0: func(o *observation) { o.service.Status.Conditions = nil }}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			o, warned, recheck := working(), "", -1
			for second := range 60 {
				if apply := test.steps[second]; apply != nil {
					apply(&o)
				} else if second != recheck {
					continue
				}
				d := decide(o, warned, start.Add(time.Duration(second)*time.Second))
				o.service.Status.Conditions, warned, recheck = d.conditions, d.warned, second+int(d.recheck.Seconds())
				reason := "removal"
				if current := meta.FindStatusCondition(d.conditions, v1alpha1.ConditionServiceReady); current != nil {
					reason = current.Reason
				}
				if d.write {
					got = append(got, fmt.Sprint(second, " write ", reason))
				}
				if d.eventType != "" {
					got = append(got, fmt.Sprint(second, " ", d.eventType, " ", reason))
				}
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}
