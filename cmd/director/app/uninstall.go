package app

import (
	"context"
	"io"
	"log/slog"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/lvs-operator/lvs-operator/controllers/uninstall"
	"github.com/lvs-operator/lvs-operator/internal/platform/controlplane"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
)

// uninstallAll makes all directors and agents clean up, and waits for them.
func uninstallAll(ctx context.Context, o options, stdout io.Writer) error {
	ctrl.SetLogger(logr.Discard())
	api, err := ctrlmanager.Load(o.kubeconfig)
	if err == nil {
		err = api.UseControlPlane(ctx, controlplane.Options{VIP: o.controlPlane, Log: slog.Default()})
	}
	if err != nil {
		return err
	}
	live, err := api.NewClient()
	if err != nil {
		return err
	}
	return uninstall.Run(ctx, uninstall.Options{
		Client: live, DaemonSet: types.NamespacedName{Namespace: o.namespace, Name: o.uninstall.daemonSet},
		Agents: types.NamespacedName{Namespace: o.namespace, Name: o.uninstall.agents},
		Job:    o.uninstall.job, Timeout: o.uninstall.timeout, Progress: stdout,
	})
}
