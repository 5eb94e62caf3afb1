// Command importcheck compares kubectl lvs import with Debian's keepalived:
//
//	go run ./hack/importcheck [DIR]
//
// For each DIR/*.conf it compares the IPVS table that directors plan with the one that keepalived
// programs, and validates the manifest with an API server. Both sides read the file without scripts,
// notifications and checks. keepalived runs in the rig's guest, in an unconnected network namespace.
// The command fails if a table differs although the import reported no error.
//
// It first checks the importer's own test data, and its claims about what keepalived misreads.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const testData = "cmd/kubectl-lvs/importer/importertest/testdata"

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "importcheck:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	tools, err := toolchain.New(os.Stderr)
	if err != nil {
		return err
	}
	bundle, err := machine.UnpackProgram(ctx, tools.Cache, "keepalived", "/usr/sbin/keepalived", os.Stderr)
	if err != nil {
		return err
	}
	stripped, err := os.MkdirTemp("", "importcheck-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stripped)
	misread := filepath.Join(tools.Root, testData, "misread")
	own := []string{misread, filepath.Join(tools.Root, testData, "features")}
	dirs := slices.Concat(own, args)
	for i, dir := range dirs {
		if err := copyStripped(dir, filepath.Join(stripped, strconv.Itoa(i))); err != nil {
			return fmt.Errorf("reading %s: %w", dir, err)
		}
	}
	r, err := rig.Start(ctx, rig.Config{
		Files: map[string]string{"keepalived": bundle.Dir, "stripped": stripped, "misread": misread}, CoarseTimers: true, Progress: os.Stderr,
	})
	if err != nil {
		return err
	}
	defer r.Close()
	c := checker{rig: r, keepalived: bundle.Command(network.BinDir + "/keepalived"), stripped: stripped}
	err = c.checkClaims(ctx, misread)
	for i, dir := range dirs {
		differing, dirErr := c.compareAll(ctx, dir, strconv.Itoa(i))
		if err = errors.Join(err, dirErr); differing > 0 && i < len(own) {
			err = errors.Join(err, fmt.Errorf("%s: the tables must be equal", dir))
		}
	}
	return err
}
