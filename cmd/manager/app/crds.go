package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"

	"github.com/spf13/pflag"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/lvs-operator/lvs-operator/controllers/crds"
	"github.com/lvs-operator/lvs-operator/internal/platform/controlplane"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

const crdsUsage = `manager apply-crds creates or upgrades CustomResourceDefinitions, and keeps those that are newer in the
cluster. With the chart value crds.enabled, a Job runs it before each installation and upgrade.

Usage:
  manager apply-crds --directory DIRECTORY [flags]

Flags:
`

type crdsOptions struct {
	directory, kubeconfig string
	controlPlane          netip.AddrPort
}

func crdsCommand(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var o crdsOptions
	f := pflag.NewFlagSet("manager apply-crds", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() {}
	f.StringVar(&o.directory, "directory", "", "directory with one JSON file for each definition")
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "kubeconfig file (default: the pod's service account)")
	controlplane.AddFlag(f, &o.controlPlane)
	switch err := f.Parse(args); {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, crdsUsage, f.FlagUsages())
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "manager apply-crds: %v\n", err)
		return 2
	case len(f.Args()) > 0 || o.directory == "":
		fmt.Fprintln(stderr, "manager apply-crds: --directory is required, and no arguments are allowed; see --help")
		return 2
	}
	if err := applyCRDs(ctx, o, stdout, stderr); err != nil {
		fmt.Fprintf(stderr, "manager apply-crds: %v\n", err)
		return 1
	}
	return 0
}

func applyCRDs(ctx context.Context, o crdsOptions, stdout, stderr io.Writer) error {
	api, err := ctrlmanager.Load(o.kubeconfig)
	if err != nil {
		return err
	}
	if err := apiextensionsv1.AddToScheme(api.Scheme); err != nil {
		return fmt.Errorf("registering API types: %w", err)
	}
	route := controlplane.Options{VIP: o.controlPlane, HostIP: os.Getenv("HOST_IP"), Log: logging.Start(stderr, slog.LevelInfo, logging.Text)}
	if err := api.UseControlPlane(ctx, route); err != nil {
		return err
	}
	c, err := api.NewClient()
	if err != nil {
		return err
	}
	return crds.Apply(ctx, c, os.DirFS(o.directory), stdout)
}
