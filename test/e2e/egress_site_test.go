//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

const farIP = "192.168.12.10"

// egressSite is a Service with egress, and a server behind the router to which new pods connect.
type egressSite struct {
	*suite
	service  *corev1.Service
	vip      string
	listener *net.TCPListener
}

// caller is a pod with the server's end of its first and only connection.
type caller struct {
	pod       *corev1.Pod
	conn      net.Conn
	source    string
	handshake time.Duration
}

// newEgressSite selects the pods of a kind until the test ends.
func (s *suite) newEgressSite(t *testing.T, kind string) *egressSite {
	e := &egressSite{suite: s, service: loadBalancer("mail", 80, intstr.FromInt32(cniPort), map[string]string{"kind": kind})}
	e.service.Annotations = map[string]string{v1alpha1.AnnotationEgress: "true"}
	s.createForTest(t, e.service)
	e.vip = s.awaitAddress(t, e.service)
	noError(t, s.lab.In(cluster.Far, func() (err error) {
		e.listener, err = net.ListenTCP("tcp4", &net.TCPAddr{IP: net.ParseIP(farIP)})
		return err
	}))
	t.Cleanup(func() { _ = e.listener.Close() })
	return e
}

func (s *suite) createForTest(t *testing.T, object client.Object) {
	t.Helper()
	s.mustCreate(t, object)
	t.Cleanup(func() { noError(t, client.IgnoreNotFound(s.api.Delete(context.Background(), object))) })
}

func (e *egressSite) awaitEgress(t *testing.T, reason string) {
	t.Helper()
	await(t, 3*time.Minute, func() string {
		noError(t, e.api.Get(t.Context(), client.ObjectKeyFromObject(e.service), e.service))
		c := meta.FindStatusCondition(e.service.Status.Conditions, v1alpha1.ConditionServiceEgressReady)
		if c == nil || c.Reason != reason {
			return fmt.Sprintf("EgressReady is %+v, want the reason %s", c, reason)
		}
		t.Logf("EgressReady: %s", c.Message)
		return ""
	})
}

// call starts a pod that never becomes ready. Its postStart hook keeps the kubelet from publishing its address for 15 s.
func (e *egressSite) call(t *testing.T, kind, node string, changes ...func(*corev1.PodSpec)) caller {
	t.Helper()
	c := caller{pod: gatedPod(kind, kind+"-"+rand.String(5), node, cniPort)}
	c.pod.Spec.TerminationGracePeriodSeconds = new(int64(15))
	container := &c.pod.Spec.Containers[0]
	container.Args = append(container.Args, "--grace=0", "--connect="+e.listener.Addr().String())
	container.Lifecycle = &corev1.Lifecycle{PostStart: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 15}}}
	for _, change := range changes {
		change(&c.pod.Spec)
	}
	e.createForTest(t, c.pod)
	noError(t, e.listener.SetDeadline(time.Now().Add(onNodes(3*time.Minute))))
	var err error
	c.conn, err = e.listener.Accept()
	noError(t, err)
	t.Cleanup(func() { _ = c.conn.Close() })
	noError(t, c.conn.SetDeadline(time.Now().Add(slowResponse)))
	var milliseconds int64
	_, err = fmt.Fscanf(c.conn, c.pod.Name+" %d\n", &milliseconds)
	noError(t, err)
	c.handshake = time.Duration(milliseconds) * time.Millisecond
	c.source, _, _ = net.SplitHostPort(c.conn.RemoteAddr().String())
	noError(t, e.api.Get(t.Context(), client.ObjectKeyFromObject(c.pod), c.pod))
	t.Logf("pod %s on %s connected from %s in %s; its status has the address %q", c.pod.Name, node, c.source, c.handshake, c.pod.Status.PodIP)
	return c
}

// callFromVIP starts a selected pod on each node.
func (e *egressSite) callFromVIP(t *testing.T, nodes ...string) (callers []caller) {
	t.Helper()
	for _, node := range nodes {
		c := e.call(t, e.service.Spec.Selector["kind"], node)
		if c.source != e.vip {
			t.Errorf("the first connection of a pod on %s comes from %s, want %s", node, c.source, e.vip)
		}
		callers = append(callers, c)
	}
	e.awaitEgress(t, v1alpha1.ReasonReady)
	return callers
}

// wantEchoes sends packets of the full size in both directions.
func wantEchoes(t *testing.T, callers []caller) {
	t.Helper()
	data := make([]byte, 20000)
	for _, c := range callers {
		noError(t, c.conn.SetDeadline(time.Now().Add(slowResponse)))
		_, sendErr := c.conn.Write(data)
		if _, err := io.ReadFull(c.conn, data); err != nil {
			t.Errorf("pod %s on %s has lost its connection: %v", c.pod.Name, c.pod.Spec.NodeName, errors.Join(sendErr, err))
		}
	}
}
