// Command runner is the part of the scale benchmark that runs in its guest. The
// machine calls it for each step.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
)

const usage = `usage: runner up           make the network and start the real servers
       runner down         end and remove everything
       runner fail         end the real servers' program: they refuse connections
       runner STEP COUNT   do a step with COUNT virtual servers and write what it found`

// steps are those that answer, by name.
func steps() map[string]func(context.Context, int) (any, error) {
	return map[string]func(context.Context, int) (any, error){
		// For the machine, in the order in which it asks for them.
		"ipvsadm": rawTable, "frames": frames, "from-nothing": fromNothing, "memory": memory, "cost": cost,
		"one-change": oneChange, "restart": restart, "recover": recoverFarm,
		"small-director": smallDirector, "second": second,
		plan.CutOf + plan.Director1: takeover(plan.Director1), plan.CutOf + plan.Director2: takeover(plan.Director2),
		"keepalived": keepalivedFromNothing, "keepalived-second": keepalivedSecond, "keepalived-memory": keepalivedMemory, "bare-statuses": bareStatuses,
		"keepalived-TCP": keepalivedChecking(tcpCheck), "keepalived-HTTP": keepalivedChecking(httpCheck), "checking": checking,
		// For other steps, on other hosts.
		"clients": beClients, "announce": announce,
		listenAfter + plan.Director1: listen(plan.Director1), listenAfter + plan.Director2: listen(plan.Director2),
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 1 {
		switch args[0] {
		case "up":
			return up(ctx)
		case "down":
			return hosts.Remove(ctx, plan.Machines())
		case "fail":
			return failFarm(ctx)
		case "serve":
			return serve(ctx)
		case "narrow":
			return narrow(ctx)
		}
	}
	if len(args) != 2 {
		return errors.New(usage)
	}
	count, err := strconv.Atoi(args[1])
	if err != nil || count < 1 || count > plan.Most {
		return fmt.Errorf("%q is no number of virtual servers from 1 to %d", args[1], plan.Most)
	}
	step, found := steps()[args[0]]
	if !found {
		return errors.New(usage)
	}
	answer, err := step(ctx, count)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(answer)
}
