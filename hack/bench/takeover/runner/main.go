// Command runner is the part of the takeover benchmark that runs in the rig's guest. Each round calls
// it three times: up (systems.go), measure (measure.go) and down.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const usage = `usage: runner up SYSTEM      create the hosts, start the system and wait until it is ready
       runner measure EVENT  inject the event under load and print the result
       runner down           remove the hosts
       runner client EVENT   generate the load; started by measure`

func main() { programs.Main(run) }

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) == 2 && args[0] == "up":
		return up(ctx, plan.System(args[1]))
	case len(args) == 2 && args[0] == "measure":
		result, err := measure(ctx, plan.Event(args[1]))
		if err != nil {
			return err
		}
		return json.NewEncoder(os.Stdout).Encode(result)
	case len(args) == 1 && args[0] == "down":
		return network.Reset(ctx)
	case len(args) == 2 && args[0] == "client":
		return runClient(ctx, plan.Event(args[1]), os.Stdin, os.Stdout)
	}
	return errors.New(usage)
}
