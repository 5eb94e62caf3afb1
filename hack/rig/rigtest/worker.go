package rigtest

import (
	"context"
	"flag"
	"fmt"
	"io"
	"regexp"

	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/worker"
)

var workerMode = flag.String("worker", "", "set by hack/rigall: `serve` runs the tests that it requests, and fingerprint only reports that")

// runWorker serves hack/rigall. Each test gets a new process in the same guest.
func runWorker(ctx context.Context, options Options) (code int, err error) {
	ctx, conn := worker.Connect(ctx)
	config, err := options.config(ctx)
	if err != nil {
		return 0, err
	}
	ready := func() error {
		fingerprint, err := rig.Fingerprint(ctx, config, fmt.Sprint(*all, *flowCache))
		if err != nil {
			return err
		}
		return conn.Ready(fingerprint)
	}
	if *workerMode == "fingerprint" {
		return 0, ready()
	}
	return withRig(ctx, config, func(r *rig.Rig) (int, error) {
		// The fingerprint comes after the boot, so that it shows an edit that the guest's programs may contain.
		if err := ready(); err != nil {
			return 0, err
		}
		return 0, conn.Serve(ctx, func(test string, log io.Writer) (int, error) {
			return execTests(ctx, r, config, log, log, "-test.v", "-test.run=^"+regexp.QuoteMeta(test)+"$")
		})
	})
}
