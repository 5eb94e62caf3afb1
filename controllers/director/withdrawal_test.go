package director

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

// readyServer returns a VirtualServer that a director announces.
func readyServer(name, pool, director string) *v1alpha1.VirtualServer {
	vs := &v1alpha1.VirtualServer{Namespace: "shop", Name: name}
	vs.Spec.DirectorPoolName = pool
	for _, kind := range []string{v1alpha1.ConditionAccepted, v1alpha1.ConditionProgrammed, v1alpha1.ConditionReady} {
		vs.Status.Conditions = append(vs.Status.Conditions, metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: kind, LastTransitionTime: metav1.Unix(1, 0)})
	}
	vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: "192.0.2.1", Director: director}}
	vs.Status.RealServerCounts = &v1alpha1.RealServerCounts{Total: 2, Ready: 2}
	vs.Status.Display = &v1alpha1.VirtualServerDisplay{RealServers: "2/2", Directors: director}
	return vs
}

// withoutStatus returns a copy with an empty status.
func withoutStatus(vs *v1alpha1.VirtualServer) *v1alpha1.VirtualServer {
	bare := vs.DeepCopy()
	bare.Status = v1alpha1.VirtualServerStatus{}
	return bare
}

// writeStatus applies a status with the directors' field managers. The reporter owns the addresses
// of the given groups. Without groups, another manager owns them.
func writeStatus(t *testing.T, api client.Client, vs *v1alpha1.VirtualServer, groups ...int32) {
	t.Helper()
	report, err := conditions.ReporterApply(vs, vs.Status, groups...)
	if err != nil {
		t.Fatal(err)
	}
	applies := map[string]*unstructured.Unstructured{conditions.ReporterManager: report}
	if len(groups) == 0 {
		addresses, err := conditions.AddressesApply(vs, 0, vs.Status)
		if err != nil {
			t.Fatal(err)
		}
		applies[conditions.AddressesManager(vs.Spec.DirectorPoolName, 0)] = addresses
	}
	for manager, object := range applies {
		if err := api.Status().Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object), client.FieldOwner(manager)); err != nil {
			t.Fatal(err)
		}
	}
}

// site is a fake API server with two pools. "default" has lb-1, lb-2 and the VirtualServer web.
// "edge" has lb-3 and the VirtualServer other.
type site struct {
	client.WithWatch
	t          *testing.T
	web, other *v1alpha1.VirtualServer
}

func newSite(t *testing.T) *site {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	in := func(pool, node string) *v1alpha1.Director {
		return &v1alpha1.Director{Name: node, Spec: v1alpha1.DirectorSpec{NodeName: node, DirectorPoolName: pool}}
	}
	s := &site{t: t, web: readyServer("web", "default", "lb-2"), other: readyServer("other", "edge", "lb-3")}
	s.WithWatch = fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(s.web, &v1alpha1.Director{}).
		WithObjects(in("default", "lb-1"), in("default", "lb-2"), in("edge", "lb-3"), withoutStatus(s.web), withoutStatus(s.other)).Build()
	writeStatus(t, s, s.web, 0)
	writeStatus(t, s, s.other)
	return s
}

func (s *site) status(vs *v1alpha1.VirtualServer) string {
	s.t.Helper()
	if err := s.Get(s.t.Context(), client.ObjectKeyFromObject(vs), vs); err != nil {
		s.t.Fatal(err)
	}
	programmed := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionProgrammed)
	ready := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionReady)
	return fmt.Sprint(programmed.Reason, " ", ready.Status, " ", vs.Status.Display.RealServers, " ", vs.Status.Display.Directors, " ", len(vs.Status.Addresses))
}

const (
	announced = "Programmed True 2/2 lb-2 1"
	abandoned = "NoDirector False 0/2  0"
)

// withdraw withdraws a director through the given client, and checks that its Director is deleted.
func (s *site) withdraw(node string, by client.Client) {
	s.t.Helper()
	if err := Withdraw(s.t.Context(), by, by, node, time.Unix(2, 0)); err != nil {
		s.t.Fatal(err)
	}
	if err := s.Get(s.t.Context(), client.ObjectKey{Name: node}, &v1alpha1.Director{}); !apierrors.IsNotFound(err) {
		s.t.Fatalf("getting Director %s after its withdrawal returned %v, want NotFound", node, err)
	}
}

func TestLastDirectorAbandonsVirtualServers(t *testing.T) {
	s := newSite(t)
	for _, step := range []struct{ leaves, web string }{
		{"lb-1", announced},
		{"lb-2", abandoned},
		{"lb-2", abandoned}, // idempotent
	} {
		s.withdraw(step.leaves, s)
		if got := s.status(s.web); got != step.web {
			t.Errorf("after %s left it shows %q, want %q", step.leaves, got, step.web)
		}
		if got := s.status(s.other); got != "Programmed True 2/2 lb-3 1" {
			t.Errorf("after %s left another pool's shows %q", step.leaves, got)
		}
	}
	s.withdraw("lb-3", s)
	if got := s.status(s.other); got != abandoned {
		t.Errorf("a status with two field managers shows %q, want %q", got, abandoned)
	}
}

func TestDeadDirectorDoesNotCountAsRemaining(t *testing.T) {
	s := newSite(t)
	var dead v1alpha1.Director
	if err := s.Get(t.Context(), client.ObjectKey{Name: "lb-1"}, &dead); err != nil {
		t.Fatal(err)
	}
	dead.Status.Conditions = []metav1.Condition{conditions.Alive(&dead, v1alpha1.ReasonNodeNotReady, "off", time.Unix(1, 0))}
	if err := s.Status().Update(t.Context(), &dead); err != nil {
		t.Fatal(err)
	}
	s.withdraw("lb-2", s)
	if got := s.status(s.web); got != abandoned {
		t.Errorf("status = %q after the last live director left", got)
	}
}

// Whichever write fails, the retry completes the withdrawal.
func TestInterruptedWithdrawalIsCompleted(t *testing.T) {
	failures := 0
	for fails := 0; ; fails++ {
		s, writes, failed := newSite(t), 0, false
		attempt := func() error {
			writes++
			if writes-1 == fails {
				failed = true
				return errors.New("the API server is unavailable")
			}
			return nil
		}
		flaky := interceptor.NewClient(s, interceptor.Funcs{
			SubResourceApply: func(ctx context.Context, c client.Client, of string, object runtime.ApplyConfiguration, options ...client.SubResourceApplyOption) error {
				if err := attempt(); err != nil {
					return err
				}
				return c.SubResource(of).Apply(ctx, object, options...)
			},
			Delete: func(ctx context.Context, c client.WithWatch, object client.Object, options ...client.DeleteOption) error {
				if err := attempt(); err != nil {
					return err
				}
				return c.Delete(ctx, object, options...)
			},
		})
		s.withdraw("lb-1", s)
		if err := Withdraw(t.Context(), flaky, flaky, "lb-2", time.Unix(2, 0)); (err != nil) != failed {
			t.Fatalf("write %d failed: %t, and withdrawing returned %v", fails, failed, err)
		}
		s.withdraw("lb-2", flaky)
		if got := s.status(s.web); got != abandoned {
			t.Errorf("after write %d had failed it shows %q", fails, got)
		}
		if !failed {
			break
		}
		failures++
	}
	if failures < 4 {
		t.Errorf("%d writes could fail, want the Director's two and the VirtualServer's", failures)
	}
}

// In either interleaving, one of the two sees that both are leaving.
func TestConcurrentWithdrawals(t *testing.T) {
	for _, after := range []bool{false, true} {
		s, once := newSite(t), sync.Once{}
		meanwhile := func() { once.Do(func() { s.withdraw("lb-1", s) }) }
		slow := interceptor.NewClient(s, interceptor.Funcs{
			SubResourceApply: func(ctx context.Context, c client.Client, of string, object runtime.ApplyConfiguration, options ...client.SubResourceApplyOption) error {
				if !after {
					meanwhile()
				}
				err := c.SubResource(of).Apply(ctx, object, options...)
				meanwhile()
				return err
			},
		})
		s.withdraw("lb-2", slow)
		if got := s.status(s.web); got != abandoned {
			t.Errorf("lb-1 left after lb-2 was marked: %t; status = %q", after, got)
		}
	}
}
