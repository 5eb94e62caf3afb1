// Command guest is the part of the demo that runs in the rig's guest. It starts and stops the
// programs on the hosts, and acts as the client.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/demo/tally"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const usage = `usage: guest up VIP            create the hosts and start the web servers
       guest start|stop HOST   start a host's program, or send it SIGTERM
       guest cut|boot HOST     cut a director's power, or boot it again
       guest rate VIP          measure how many connections a second the hosts can sustain
       guest load VIP RATE     open RATE connections a second; answer each input line with a summary`

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "guest:", err)
		os.Exit(1)
	}
}

func directors() []network.Host { return []network.Host{network.Director(1), network.Director(2)} }

func run(ctx context.Context, args []string) error {
	if len(args) < 2 {
		return errors.New(usage)
	}
	command, subject := args[0], args[1]
	director := slices.IndexFunc(directors(), func(host network.Host) bool { return host.Name == subject })
	switch {
	case command == "up":
		return up(ctx, subject)
	case command == "start":
		return start(subject)
	case command == "stop":
		pids, err := network.Processes(subject)
		return errors.Join(err, network.Signal(pids, syscall.SIGTERM))
	case command == "cut":
		return network.PowerOff(ctx, subject)
	case command == "boot" && director >= 0:
		return errors.Join(network.Add(ctx, directors()[director]), start(subject))
	case command == "rate":
		return json.NewEncoder(os.Stdout).Encode(client(subject).Try(ctx))
	case command == "load" && len(args) == 3:
		rate, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		return sendLoad(ctx, subject, rate)
	}
	return errors.New(usage)
}

func up(ctx context.Context, vip string) error {
	if err := network.Add(ctx, append(network.Outside(), directors()...)...); err != nil {
		return err
	}
	var err error
	for _, host := range []string{network.RS1, network.RS2} {
		_, prepareErr := network.Run(ctx, host, "", network.BinDir+"/realserver", "run", "--once", "--vip", vip, "--state-dir", network.StateDir(host))
		err = errors.Join(err, prepareErr, start(host))
	}
	return err
}

func start(host string) error {
	command := network.DirectorCommand(host)
	if host == network.RS1 || host == network.RS2 {
		command = []string{network.BinDir + "/responder", "--name", host}
	}
	_, err := network.Start(host, host, command...)
	return err
}

func client(vip string) tally.Client {
	return tally.Client{Address: vip + ":80", Dial: network.Dial(network.Client), WatchForStalls: load.WatchCPUs}
}

// sendLoad runs until standard input ends. For each input line it writes a load.Summary, as JSON,
// of the requests that began since the previous line.
func sendLoad(ctx context.Context, vip string, rate int) error {
	from := time.Now()
	recorder, _ := client(vip).Start(ctx, rate)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		to := time.Now()
		if err := json.NewEncoder(os.Stdout).Encode(load.Summarize(recorder.Await(from, to))); err != nil {
			return err
		}
		from = to
	}
	return nil
}
