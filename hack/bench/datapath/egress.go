package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// egressPath has the pods that connect, and their VIPs.
const egressPath = "node"

// measureEgress measures the same node without and with egress, and returns a table.
func measureEgress(ctx context.Context, rig *harness.Rig, rounds int) (string, error) {
	if err := createIdleVIPs(ctx, rig.API, 1); err != nil {
		return "", err
	}
	var all samples
	for _, path := range []string{plan.Masqueraded, plan.FromVIP} {
		err := rig.API.DeleteDirectorState(ctx)
		if path == plan.FromVIP {
			err = errors.Join(err, enableEgress(ctx, rig.API))
		}
		var measured samples
		if err := errors.Join(err, rig.Step(ctx, &measured, "egress", strconv.Itoa(rounds), egressPath)); err != nil {
			return "", err
		}
		for _, f := range plan.Families() {
			if _, found := measured.median(path, plan.Datagram, f); !found {
				return "", fmt.Errorf("the server sees the wrong %s source for the path %s", f, path)
			}
		}
		all = append(all, measured...)
	}
	return all.tableOf("From a pod", plan.EgressWorkloads(), []plan.Path{
		{Name: plan.WithoutAgent, Title: "masquerading, node without our rules"},
		{Name: plan.Masqueraded, Title: "masquerading, node that serves a VIP"},
		{Name: plan.FromVIP, Title: "**ours, the same node with egress**"},
	}), nil
}

func enableEgress(ctx context.Context, api objects.Client) error {
	var pool v1alpha1.DirectorPool
	if err := api.Get(ctx, client.ObjectKey{Name: "default"}, &pool); err != nil {
		return err
	}
	objects.AllowEgress(&pool.Spec)
	err := api.Update(ctx, &pool)
	enable := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"egress":{}}}`))
	for _, f := range plan.Families() {
		err = errors.Join(err, api.Patch(ctx, virtualServer(plan.PodVIP, f), enable))
	}
	return err
}
