// Command runner is the part of the scale benchmark that runs in the rig's guest. The benchmark calls
// it once per step. The function steps lists them.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

const usage = `usage: runner up          create new hosts and start the real servers
       runner fail        stop the real servers, so that their host refuses connections
       runner STEP COUNT  run a step with COUNT virtual servers and print its result as JSON`

// step measures something with count virtual servers. Durations are returned in seconds.
type step func(ctx context.Context, count int) (any, error)

func steps() map[string]step {
	return map[string]step{
		"ipvsadm": restoreTable, "bare-statuses": bareStatuses,
		"from-nothing": startDirector,
		"memory":       directorMemory, "idle": idleRequests, "one-change": oneChange, "restart": restart, "recover": recoverFarm,
		"keepalived":        startKeepalived(tcpCheck, plan.DefaultCheckSeconds),
		"keepalived-TCP":    startKeepalived(tcpCheck, plan.FastCheckSeconds),
		"keepalived-HTTP":   startKeepalived(httpCheck, plan.FastCheckSeconds),
		"keepalived-memory": keepalivedMemory,
		"check-usage":       checkUsage,
	}
}

func main() { programs.Main(run) }

func run(ctx context.Context, args []string) error {
	commands := map[string]func(context.Context) error{"up": up, "fail": failFarm, "farm": runFarm}
	if len(args) == 1 && commands[args[0]] != nil {
		return commands[args[0]](ctx)
	}
	if len(args) != 2 || steps()[args[0]] == nil {
		return errors.New(usage)
	}
	count, err := strconv.Atoi(args[1])
	if err != nil || count < 1 || count > plan.MaxVirtualServers {
		return fmt.Errorf("count %q: must be between 1 and %d", args[1], plan.MaxVirtualServers)
	}
	result, err := steps()[args[0]](ctx, count)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}
