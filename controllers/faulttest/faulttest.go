// Package faulttest tests how a controller handles a failed request to the API server. Start with Sweep.
package faulttest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// ErrInjected is the error of the failed request.
var ErrInjected = errors.New("injected failure")

// Scenario prepares a fake API server, and returns the operation under test. The operation must use
// the client from Run.Wrap.
type Scenario func(*testing.T, *Run) (operation func() error)

// Run is one execution of a Scenario.
type Run struct {
	// Reliable names requests that never fail, such as "get *v1.Namespace".
	Reliable []string

	api   client.Client
	lists []client.ObjectList

	mu sync.Mutex
	// failAt is the number of the request that fails, from 1.
	failAt     int
	losesReply bool
	requests   []request
}

type request struct {
	name  string
	write bool
}

// Sweep runs a scenario once for each request of its operation, and fails that request. A write also
// fails once after it has taken effect. The operation must return the error, and one more call must
// leave the same objects as an undisturbed run.
func Sweep(t *testing.T, scenario Scenario) {
	t.Helper()
	undisturbed := &Run{}
	operation := scenario(t, undisturbed)
	before := undisturbed.objects(t)
	undisturbed.arm(0, false)
	if err := operation(); err != nil {
		t.Fatal(err)
	}
	want := undisturbed.objects(t)
	if slices.Equal(before, want) {
		t.Fatal("the operation changes no object")
	}
	for i, r := range undisturbed.requests {
		if slices.Contains(undisturbed.Reliable, r.name) {
			continue
		}
		t.Run(fmt.Sprintf("%d %s", i+1, r.name), func(t *testing.T) { checkFailure(t, scenario, i+1, false, want) })
		if r.write {
			t.Run(fmt.Sprintf("%d %s loses its reply", i+1, r.name), func(t *testing.T) { checkFailure(t, scenario, i+1, true, want) })
		}
	}
}

func checkFailure(t *testing.T, scenario Scenario, number int, losesReply bool, want []string) {
	r := &Run{}
	operation := scenario(t, r)
	r.arm(number, losesReply)
	if err := operation(); !errors.Is(err, ErrInjected) {
		t.Errorf("the operation returned %v, want the injected error", err)
	}
	if err := operation(); err != nil {
		t.Fatalf("the retry failed: %v", err)
	}
	if diff := cmp.Diff(want, r.objects(t)); diff != "" {
		t.Errorf("objects after the retry (-undisturbed +got):\n%s", diff)
	}
}

func (r *Run) arm(number int, losesReply bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failAt, r.losesReply, r.requests = number, losesReply, nil
}

// Wrap returns a client whose requests can fail. The lists select the kinds that Sweep compares.
func (r *Run) Wrap(api client.WithWatch, lists ...client.ObjectList) client.WithWatch {
	r.api, r.lists = api, lists
	return interceptor.NewClient(api, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			return r.send("get", o, func() error { return c.Get(ctx, key, o, opts...) })
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			return r.send("list", list, func() error { return c.List(ctx, list, opts...) })
		},
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return r.send("create", o, func() error { return c.Create(ctx, o, opts...) })
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return r.send("update", o, func() error { return c.Update(ctx, o, opts...) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			return r.send("patch", o, func() error { return c.Patch(ctx, o, p, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			return r.send("delete", o, func() error { return c.Delete(ctx, o, opts...) })
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, name string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			return r.send("update "+name, o, func() error { return c.SubResource(name).Update(ctx, o, opts...) })
		},
		SubResourcePatch: func(
			ctx context.Context, c client.Client, name string, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption,
		) error {
			return r.send("patch "+name, o, func() error { return c.SubResource(name).Patch(ctx, o, p, opts...) })
		},
		SubResourceApply: func(
			ctx context.Context, c client.Client, name string, o runtime.ApplyConfiguration, opts ...client.SubResourceApplyOption,
		) error {
			return r.send("apply "+name, o, func() error { return c.SubResource(name).Apply(ctx, o, opts...) })
		},
	})
}

func (r *Run) send(verb string, object any, do func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, request{name: fmt.Sprintf("%s %T", verb, object), write: verb != "get" && verb != "list"})
	switch {
	case len(r.requests) != r.failAt:
		return do()
	case r.losesReply:
		_ = do() // The caller never learns the result.
	}
	return ErrInjected
}

// volatile matches the fields that depend on the number or the time of writes.
var volatile = regexp.MustCompile(`"resourceVersion":"\d*"|\d{4}-\d\d-\d\dT[\d:.]+Z`)

func (r *Run) objects(t *testing.T) (all []string) {
	t.Helper()
	for _, list := range r.lists {
		err := r.api.List(t.Context(), list)
		err = errors.Join(err, meta.EachListItem(list, func(item runtime.Object) error {
			text, err := json.Marshal(item)
			all = append(all, volatile.ReplaceAllString(string(text), ""))
			return err
		}))
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}
