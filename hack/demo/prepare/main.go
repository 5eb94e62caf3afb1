// Command prepare installs the demo's Debian packages, fetches its kernel and tries KVM, while another
// command compiles the demo. It imports nothing of Kubernetes, so that it can start at once.
//
//	go run ./hack/demo/prepare COMMAND [ARGUMENT]...
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: prepare COMMAND [ARGUMENT]...")
		os.Exit(2)
	}
	if err := machine.During(context.Background(), os.Args[1:], prepare); err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

func prepare(ctx context.Context) error {
	dir, err := cache.Default()
	if err != nil {
		return err
	}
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
