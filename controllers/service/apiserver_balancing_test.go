//go:build envtest

package service

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	applied = v1alpha1.ReasonBalancingApplied
	refused = v1alpha1.ReasonBalancingInvalid
	ignored = v1alpha1.ReasonBalancingIgnored

	good = "scheduler: lc\nhealthChecks: [{type: HTTP, http: {path: /ready}}]\ndrain: {timeout: 1m}\n" +
		"slowStart: {duration: 10s}\nconnectionLimit: {perSecond: 50}\nwhenAllFail: Overrule\nonFailure: Quiesce\nonNodeFailure: Remove\n"
	goodSummary = "lc HTTP:0 drain=1m0s slowStart=10s limit=50 overrule quiesce node=Remove"
)

// summary returns the fields of a spec that a Service can declare.
func summary(spec *v1alpha1.VirtualServerSpec) string {
	text := string(spec.Scheduler)
	for _, flag := range spec.SchedulerFlags {
		text += "+" + string(flag)
	}
	for _, check := range spec.HealthChecks {
		text += fmt.Sprintf(" %s:%d", check.Type, check.Port)
	}
	if spec.Drain != nil {
		text += " drain=" + spec.Drain.Timeout.Duration.String()
	}
	if spec.SlowStart != nil {
		text += " slowStart=" + spec.SlowStart.Duration.Duration.String()
	}
	if spec.ConnectionLimit != nil {
		text += fmt.Sprint(" limit=", spec.ConnectionLimit.PerSecond)
	}
	if spec.WhenAllFail == v1alpha1.WhenAllFailOverrule {
		text += " overrule"
	}
	if spec.OnFailure == v1alpha1.OnFailureQuiesce {
		text += " quiesce"
	}
	if spec.OnNodeFailure != "" {
		text += " node=" + string(spec.OnNodeFailure)
	}
	return text
}

// declaring is a Service in a testCluster.
type declaring struct {
	testCluster

	name string
}

// declaring creates a Service that is named after the test.
func (c testCluster) declaring(t *testing.T, text string, change ...func(*corev1.Service)) declaring {
	t.Helper()
	_, name, _ := strings.Cut(strings.ToLower(strings.ReplaceAll(t.Name(), "_", "-")), "/")
	d := declaring{testCluster{c.Server, t}, name}
	d.must(d.create(name, append(change, annotated(v1alpha1.AnnotationBalancing, text, "example.com/note", "kept"))...))
	return d
}

// annotate sets an annotation to a string, or removes it for nil.
func (d declaring) annotate(name string, value any) {
	d.t.Helper()
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]any{name: value}}})
	d.must(err)
	d.patch(web(d.name), string(patch))
}

func (d declaring) declare(value any) {
	d.t.Helper()
	d.annotate(v1alpha1.AnnotationBalancing, value)
}

// eventually fails with the last complaint of check, unless that returns "" in time.
func (c testCluster) eventually(check func() string) {
	c.t.Helper()
	var complaint string
	if wait.PollUntilContextTimeout(c.t.Context(), 20*time.Millisecond, 30*time.Second, true, func(context.Context) (bool, error) {
		complaint = check()
		return complaint == "", nil
	}) != nil {
		c.t.Fatal(complaint)
	}
}

// expect waits for the reason and a part of the message of the Service's condition, which is absent for "". The
// Service must also have its address, and one VirtualServer with the summary.
func (d declaring) expect(reason, message, settings string) (service *corev1.Service, vs *v1alpha1.VirtualServer) {
	d.t.Helper()
	d.eventually(func() string {
		var servers v1alpha1.VirtualServerList
		service = &corev1.Service{}
		d.must(d.Client.Get(d.t.Context(), keyOf(d.name), service))
		d.must(d.Client.List(d.t.Context(), &servers, client.MatchingLabels{v1alpha1.LabelService: d.name}))
		if len(servers.Items) != 1 || !meta.IsStatusConditionTrue(service.Status.Conditions, v1alpha1.ConditionAddressReady) {
			return fmt.Sprintf("the Service has %d VirtualServers and the status %+v", len(servers.Items), service.Status)
		}
		vs = &servers.Items[0]
		got := meta.FindStatusCondition(service.Status.Conditions, v1alpha1.ConditionBalancingApplied)
		if got == nil {
			got = &metav1.Condition{}
		}
		if got.Reason != reason || (got.Status == metav1.ConditionTrue) != (reason == applied) ||
			!strings.Contains(got.Message, message) || summary(&vs.Spec) != settings {
			return fmt.Sprintf("got %s %s %q and %q, want %s %q and %q", got.Status, got.Reason, got.Message, summary(&vs.Spec), reason, message, settings)
		}
		return ""
	})
	return service, vs
}

func (d declaring) expectEvent(kind, reason, message string) {
	d.t.Helper()
	d.eventually(func() string {
		var events corev1.EventList
		d.must(d.Client.List(d.t.Context(), &events, client.MatchingFields{"involvedObject.name": d.name, "reason": reason, "type": kind}))
		for _, event := range events.Items {
			if strings.Contains(event.Message, message) {
				return ""
			}
		}
		return fmt.Sprintf("no event %s %s has %q among %+v", kind, reason, message, events.Items)
	})
}

// endpoint creates an EndpointSlice of a Service.
func (d declaring) endpoint(service, addr string, pod bool) *discoveryv1.EndpointSlice {
	d.t.Helper()
	slice := endpoints(addr, pod)
	slice.Name = d.name + "-" + addr
	slice.Labels[discoveryv1.LabelServiceName] = service
	d.must(d.Client.Create(d.t.Context(), slice))
	return slice
}

// director creates a Director with a status.
func (c testCluster) director(status string) *v1alpha1.Director {
	c.t.Helper()
	director := directorIn("lb-1", "default")
	director.Spec.NodeName = director.Name
	c.must(c.Client.Create(c.t.Context(), director))
	c.must(c.Client.Status().Patch(c.t.Context(), director, client.RawPatch(types.MergePatchType, []byte(`{"status": `+status+`}`))))
	return director
}

// runManager runs a manager until the returned function is called.
func (c testCluster) runManager(configure ...func(*Controller)) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	mgr, ended := newManager(c.t, c.Server, configure...), make(chan error, 1)
	go func() { ended <- mgr.Start(ctx) }()
	return func() {
		cancel()
		if err := <-ended; err != nil {
			c.t.Error(err)
		}
	}
}

var mistakes = []struct{ text, message string }{
	{"scheduler: fastest", `scheduler: Unsupported value: "fastest"`},
	{`scheduler: ""`, `scheduler: Unsupported value: ""`},
	{"scheduler: [mh]", "scheduler: Invalid value"},
	{"scheduler: rr\nscheduler: mh", `line 2: key "scheduler" already set`},
	{"scheduler: rr\nschedulerFlags: [Port]", "is refused: schedulerFlags can be set only with the schedulers sh and mh"},
	{"scheduler: fo", "requires the annotation lvs-operator.io/forwarding-method: DR"},
	{"sorryServer: {address: 192.0.2.9}", `cannot declare the field "sorryServer"`},
	{"drain: 30s", "drain: Invalid value"},
	{"drain: {timeout: 25h}", "must be from 0s to 24h"},
	{"slowStart: {duration: 10}", "slowStart.duration: Invalid value"},
	{"connectionLimit: {perSecond: 0}", "connectionLimit.perSecond: Invalid value: 0"},
	{"healthChecks: [{type: HTTP, path: /}]", `unknown field "healthChecks[0].path"`},
	{"healthChecks: [{Type: APIServer}]", `unknown field "healthChecks[0].Type"`},
	{"healthChecks: [{failureThreshold: 0}]", "healthChecks[0].failureThreshold: Invalid value: 0"},
	{"healthChecks: [{type: TCP}, {type: HTTP}]", "healthChecks[1]: Duplicate value"},
	{"healthChecks: [null]", "healthChecks[0]"},
	{"healthChecks: [{type: HTTP, http: {statuses: [4294967496]}}]", "healthChecks[0].http.statuses[0]"},
	{"healthChecks: [{type: HTTP, http: {statuses: [300-200]}}]", `http.statuses: "300-200"`},
	{"healthChecks: [{type: HTTP, http: {body: {matches: '(abcdefghijklmnop){1000}'}}}]", "its repetitions expand"},
	{"healthChecks: [{tls: {caBundle: '-----BEGIN CERTIFICATE-----'}}]", "tls.caBundle has no valid certificate"},
	{"healthChecks: [{type: APIServer}]", "cannot declare a check of type APIServer"},
	{"healthChecks: [{type: HTTP, port: 80, http: {endpoint: {address: 192.0.2.9}}}]", "http.endpoint cannot be combined"},
	{"healthChecks: [{type: HTTP, http: {headers: [{name: authoriZation, value: x}]}}]", "cannot send credentials"},
	{"healthChecks: [{type: HTTP, port: 80, http: {endpoint: {serviceName: other}}}]", "http.endpoint cannot be combined"},
	{"drain: {" + strings.Repeat("x", 1000) + ": 1}", `unknown field "drain.xxx`},
	{strings.Repeat("#", 100_000), "longer than 8192 bytes"},
}

// The subtests share an API server and a manager, which has the RBAC rules and the admission policy of its Deployment.
func TestDeclaredBalancing(t *testing.T) {
	c := newTestCluster(t)
	stop := c.runManager()
	defer func() { stop() }()
	for name, test := range map[string]func(*testing.T, testCluster){
		"mistakes": testMistakes, "new mistake": testMistakeOnNewService, "removal": testRemoval, "edits": testEdits,
		"apply": testServerSideApply, "hosts": testChecksAvoidHosts, "host network": testChecksOnHostNetwork,
		"pool": testPoolLimits, "method": testForwardingMethod, "ranges": testPortRanges, "policy": testAdmissionPolicy,
		"dual stack": testDualStack,
	} {
		t.Run(name, func(t *testing.T) { test(t, testCluster{c.Server, t}) })
	}
	t.Run("restart", func(t *testing.T) {
		d := c.declaring(t, good)
		_, vs := d.expect(applied, "", goodSummary)
		stop()
		d.declare("scheduler: fastest")
		d.must(d.Client.Delete(t.Context(), vs))
		stop = c.runManager()
		_, vs = d.expect(refused, "the last good settings apply", goodSummary)
		if vs.Generation != 1 {
			t.Errorf("the VirtualServer has the generation %d, so it was created without its settings", vs.Generation)
		}
		d.annotate(v1alpha1.AnnotationAddresses, "198.18.1.1")
		d.await(d.name, v1alpha1.ReasonAnnounced, "198.18.1.1")
		d.expect(refused, "the last good settings apply", goodSummary)
	})
}

func testMistakes(t *testing.T, c testCluster) {
	d := c.declaring(t, good)
	_, before := d.expect(applied, "sets scheduler, healthChecks, drain, slowStart, connectionLimit", goodSummary)
	d.expectEvent(corev1.EventTypeNormal, applied, "sets scheduler")
	for _, mistake := range mistakes {
		d.declare(mistake.text)
		service, vs := d.expect(refused, mistake.message, goodSummary)
		message := meta.FindStatusCondition(service.Status.Conditions, v1alpha1.ConditionBalancingApplied).Message
		t.Logf("%.400s", message)
		if vs.Generation != 1 || vs.UID != before.UID || !strings.HasSuffix(message, "the last good settings apply") {
			t.Errorf("%.80q: the VirtualServer has the generation %d, and the message is %q", mistake.text, vs.Generation, message)
		}
		d.expectEvent(corev1.EventTypeWarning, refused, mistake.message)
	}
	// Other changes of the Service still apply.
	d.patch(web(d.name), `{"spec": {"loadBalancerSourceRanges": ["10.0.0.0/8"]}}`)
	d.eventually(func() string {
		if _, vs := d.expect(refused, "", goodSummary); len(vs.Spec.SourceRanges) == 0 {
			return "the VirtualServer has no source ranges"
		}
		return ""
	})
	// kubectl replace removes the record. The VirtualServer then keeps what it has.
	d.annotate(v1alpha1.AnnotationLastGoodBalancing, nil)
	d.declare("scheduler: slowest")
	d.expect(refused, "slowest", goodSummary)
	d.annotate(v1alpha1.AnnotationLastGoodBalancing, "{scheduler: rr, healthChecks: [{type: APIServer}]}")
	d.expect(refused, "the last good settings apply, except healthChecks", "rr")
}

func testMistakeOnNewService(t *testing.T, c testCluster) {
	d := c.declaring(t, "scheduler: rr\ndrain: {timeout: soon}", pinned("192.0.2.1"))
	d.eventually(func() string {
		var service corev1.Service
		d.must(d.Client.Get(t.Context(), keyOf(d.name), &service))
		if meta.IsStatusConditionPresentAndEqual(service.Status.Conditions, v1alpha1.ConditionBalancingApplied, metav1.ConditionUnknown) {
			return ""
		}
		return fmt.Sprintf("a Service without an address has the conditions %+v", service.Status.Conditions)
	})
	d.annotate(v1alpha1.AnnotationAddresses, nil)
	d.expect(refused, "none of its settings apply", "wrr")
	d.declare(good)
	d.expect(applied, "", goodSummary)
}

func testRemoval(t *testing.T, c testCluster) {
	d := c.declaring(t, good)
	d.expect(applied, "", goodSummary)
	d.declare(`{"scheduler": "sh", "schedulerFlags": ["Port"], "drain": {}}`)
	d.expect(applied, "", "sh+Port drain=30s")
	d.declare("scheduler: sh")
	d.expect(applied, "", "sh")
	d.declare("slowStart: {duration: 0.5ms}") // The Go type would encode this in a form that the schema rejects.
	d.expect(applied, "", "wrr slowStart=500µs")
	d.declare(nil)
	service, vs := d.expect("", "", "wrr")
	if len(vs.Annotations) != 1 || vs.Annotations[v1alpha1.AnnotationTrafficPolicy] != "Cluster" ||
		len(service.Annotations) != 2 || service.Annotations["example.com/note"] != "kept" {
		t.Errorf("the VirtualServer has the annotations %v, and the Service %v", vs.Annotations, service.Annotations)
	}
	d.declare("scheduler: fastest")
	d.expect(refused, "none of its settings apply", "wrr")
}

func testEdits(t *testing.T, c testCluster) {
	d := c.declaring(t, "")
	_, vs := d.expect("", "", "wrr")
	d.patch(vs, `{"spec": {"scheduler": "sh", "schedulerFlags": ["Fallback"], "healthChecks": [{"port": 9}], "whenAllFail": "Stop"}}`)
	d.declare("drain: {timeout: never}")
	d.expect(refused, "", "sh+Fallback TCP:9")
	d.declare("drain: {timeout: 5s}")
	d.expect(applied, "", "sh+Fallback TCP:9 drain=5s")
	d.declare("scheduler: mh")
	d.expect(applied, "", "mh+Fallback TCP:9")
	d.declare("{scheduler: rr, healthChecks: [{port: 81}]}")
	d.expect(applied, "", "rr TCP:81")
	d.patch(vs, `{"spec": {"scheduler": "lc", "healthChecks": [{"port": 9}], "drain": {"timeout": "7s"}}}`)
	d.expect(applied, "", "rr TCP:81 drain=7s")
	d.declare("healthChecks: []")
	d.expect(applied, "", "wrr drain=7s")
	d.declare(nil)
	if _, vs = d.expect("", "", "wrr drain=7s"); vs.Spec.WhenAllFail != v1alpha1.WhenAllFailStop {
		t.Errorf("the edit of whenAllFail is lost: %+v", vs.Spec)
	}
}

// A GitOps controller applies the Service and other fields of its VirtualServer, and never needs force.
func testServerSideApply(t *testing.T, c testCluster) {
	d := declaring{testCluster{c.Server, t}, "apply"}
	apply := func(format string, args ...any) error {
		object := &unstructured.Unstructured{}
		d.must(object.UnmarshalJSON(fmt.Appendf(nil, format, args...)))
		object.SetNamespace("shop")
		return d.Client.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object), client.FieldOwner("gitops"))
	}
	const service = `{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "apply", "annotations": {%s}},
		"spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}}`
	const server = `{"apiVersion": "lvs-operator.io/v1alpha1", "kind": "VirtualServer", "metadata": {"name": %q}, "spec": {%s}}`
	d.must(apply(service, `"lvs-operator.io/balancing": "scheduler: rr"`))
	_, vs := d.expect(applied, "", "rr")
	d.must(apply(server, vs.Name, `"drain": {"timeout": "5s"}`))
	d.must(apply(service, `"lvs-operator.io/balancing": "scheduler: lc"`))
	d.expect(applied, "", "lc drain=5s")
	d.must(apply(server, vs.Name, `"drain": {"timeout": "6s"}`))
	if err := apply(server, vs.Name, `"scheduler": "sed"`); !apierrors.IsConflict(err) {
		t.Errorf("applying a declared field: %v, want a conflict", err)
	}
	d.must(apply(service, ""))
	d.expect("", "", "wrr drain=6s")
}

func testChecksAvoidHosts(t *testing.T, c testCluster) {
	const text = "{scheduler: rr, healthChecks: [{port: 22}]}"
	d := c.declaring(t, text, annotated(v1alpha1.AnnotationForwardingMethod, "DR"))
	d.endpoint(d.name, "10.244.1.7", true)
	_, vs := d.expect(applied, "", "rr TCP:22")
	slice := d.endpoint(d.name, "192.0.2.9", false)
	d.expect(refused, "its endpoint 192.0.2.9 is not a pod in its namespace; the last good settings apply, except healthChecks", "rr")
	d.patch(slice, `{"metadata": {"labels": {"kubernetes.io/service-name": "other"}}}`)
	d.expect(applied, "", "rr TCP:22")
	d.patch(slice, `{"metadata": {"labels": {"kubernetes.io/service-name": "hosts"}}}`)
	d.expect(refused, "192.0.2.9", "rr")
	d.must(d.Client.Delete(t.Context(), slice))
	for _, others := range []string{`"realServers": [{"address": "192.0.2.9"}]`, `"podSelector": {}`} {
		d.expect(applied, "", "rr TCP:22")
		d.patch(vs, `{"spec": {`+others+`}}`)
		d.expect(refused, "also has realServers or a podSelector", "rr")
		d.patch(vs, `{"spec": {"realServers": null, "podSelector": null}}`)
	}
}

func testChecksOnHostNetwork(t *testing.T, c testCluster) {
	node := &corev1.Node{Name: "worker"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.50"}}
	c.must(c.Client.Create(t.Context(), node))
	d := c.declaring(t, "healthChecks: [{type: HTTP, port: 9100}]")
	d.expect(applied, "", "wrr HTTP:9100")
	d.endpoint(d.name, "192.0.2.50", true)
	d.expect(refused, "the pod at 192.0.2.50 shares its node's ports", "wrr")
	d.declare("healthChecks: [{name: a, port: 80}, {name: b, type: HTTP}, {name: c, type: ICMP}]")
	d.expect(applied, "", "wrr TCP:80 HTTP:0 ICMP:0")
	d.declare("healthChecks: [{type: DNS}]")
	d.expect(refused, "must be a UDP targetPort", "wrr TCP:80 HTTP:0 ICMP:0")
	d.patch(web(d.name), `{"spec": {"ports": [{"name": "http", "port": 80, "targetPort": 8080}]}}`)
	d.expect(refused, "except healthChecks", "wrr")
}

func testAdmissionPolicy(t *testing.T, c testCluster) {
	d := c.declaring(t, good)
	d.expect(applied, "", goodSummary)
	manager := newManager(t, c.Server).GetClient()
	write := func(annotation string) error {
		patch := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: "scheduler: rr"}}}`, annotation)
		return manager.Patch(t.Context(), web(d.name), client.RawPatch(types.MergePatchType, patch), client.DryRunAll)
	}
	d.eventually(func() string { // A new policy takes effect after a moment.
		if err := write(v1alpha1.AnnotationBalancing); !apierrors.IsInvalid(err) {
			return fmt.Sprintf("the manager changes the declaration: %v, want a denial", err)
		}
		return ""
	})
	d.must(write(v1alpha1.AnnotationLastGoodBalancing))
}

// Directors would reject the whole VirtualServer, or fail to program it.
func testPoolLimits(t *testing.T, c testCluster) {
	d := c.declaring(t, "{scheduler: twos, connectionLimit: {perSecond: 5}}")
	d.expect(applied, "", "twos limit=5")
	pool := &v1alpha1.DirectorPool{Name: "default"}
	d.patch(pool, `{"spec": {"guard": "Disabled"}}`)
	d.expect(refused, "connectionLimit requires the guard", "twos")
	d.patch(pool, `{"spec": {"guard": "Enabled"}}`)
	director := c.director(`{"missingModules": [{"name": "ip_vs_twos", "feature": "a scheduler"}]}`)
	d.expect(refused, "a director lacks the kernel module ip_vs_twos", "wrr limit=5")
	d.must(d.Client.Delete(t.Context(), director))
	d.expect(applied, "", "twos limit=5")

	d.patch(pool, `{"spec": {"bgp": {"localASN": 65001, "peers": [{"name": "a", "address": "192.0.2.254", "asn": 65000}]}}}`)
	d.declare("scheduler: sh")
	d.expect(applied, "", "sh")
	d.declare("scheduler: mh")
	d.expect(applied, "", "mh+Port")
	d.declare("{scheduler: wrr, slowStart: {duration: 9s}}")
	d.expect(applied, "", "wrr slowStart=9s")
	d.declare("slowStart: {duration: 9s}")
	d.expect(ignored, "the scheduler mh ignores slowStart", "mh+Port slowStart=9s")
	d.patch(pool, `{"spec": {"bgp": null}}`)
	d.expect(applied, "", "wrr slowStart=9s")
}

// Settings that were good must not block a change that rules them out.
func testForwardingMethod(t *testing.T, c testCluster) {
	d := c.declaring(t, "{scheduler: fo, drain: {timeout: 1s}}", annotated(v1alpha1.AnnotationForwardingMethod, "DR"))
	d.expect(applied, "", "fo drain=1s")
	d.annotate(v1alpha1.AnnotationForwardingMethod, "Node")
	if _, vs := d.expect(refused, "Node does not support the schedulers", "wrr drain=1s"); vs.Spec.ForwardingMethod != "Node" {
		t.Errorf("the method is %s, want Node", vs.Spec.ForwardingMethod)
	}
	d.declare("scheduler: lc")
	d.annotate(v1alpha1.AnnotationForwardingMethod, "ClusterProxy")
	d.expect(ignored, "service proxy, which ignores scheduler", "lc")
	d.expectEvent(corev1.EventTypeWarning, ignored, "ignores scheduler")
}

func testPortRanges(t *testing.T, c testCluster) {
	director := c.director(`{"capabilities": ["PortRanges"]}`)
	defer func() { c.must(c.Client.Delete(t.Context(), director)) }()
	d := c.declaring(t, "healthChecks: [{type: TCP}]", withPorts(1000, 1019), pinned("192.0.2.1"))
	d.await(d.name, "AddressNotAllowed") // The manager's cache has the Director by now.
	d.annotate(v1alpha1.AnnotationAddresses, nil)
	d.expect(refused, "with endPort, each health check except ICMP must have a port", "wrr")
	d.declare("healthChecks: [{port: 1000}]")
	d.expect(applied, "", "wrr TCP:1000")
}
