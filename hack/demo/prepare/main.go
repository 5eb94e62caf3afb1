// Command prepare installs the demo's Debian packages, fetches its kernel and tries KVM, while another
// command compiles the demo. It imports nothing of Kubernetes, so that it can start at once.
//
//	go run ./hack/demo/prepare COMMAND [ARGUMENT]...
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/lvs-operator/lvs-operator/hack/demo/requirements"
	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: prepare COMMAND [ARGUMENT]...")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

// run checks the machine first, so that nothing is installed on one that cannot run the demo.
func run(ctx context.Context, command []string) error {
	tools, err := toolchain.New(os.Stdout)
	if err != nil {
		return err
	}
	if _, err := requirements.Check(ctx, tools); err != nil {
		return err
	}
	return machine.During(ctx, command, func(ctx context.Context) error { return prepare(ctx, tools.Cache) })
}

func prepare(ctx context.Context, dir cache.Dir) error {
	if err := machine.Install(ctx, os.Stdout, rootfs.BootNeeds()...); err != nil {
		return err
	}
	kernel, err := machine.ChosenKernel(ctx, machine.DefaultChoice(), dir, os.Stdout)
	if err != nil {
		return err
	}
	_, err = guest.ChooseAccelerator(ctx, guest.Auto, dir, kernel, os.Stdout)
	return err
}
