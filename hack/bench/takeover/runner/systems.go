package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	readyTimeout = 3 * time.Minute
	// readyInterval is long because each check starts programs, which slows the system's startup.
	readyInterval = 500 * time.Millisecond
)

// up creates new hosts and starts a system and the real servers. It returns when the VIP answers and
// the standby could take over.
func up(ctx context.Context, system plan.System) error {
	if !slices.Contains(plan.Systems(), system) {
		return fmt.Errorf("unknown system %q", system)
	}
	if err := network.Reset(ctx); err != nil {
		return err
	}
	if err := network.Add(ctx, plan.Hosts()...); err != nil {
		return err
	}
	for _, host := range plan.Directors() {
		if err := startDirector(system, host.Name); err != nil {
			return err
		}
	}
	for _, server := range plan.RealServers() {
		if _, err := network.Start(server.Name, server.Name, network.BinDir+"/responder", "--name", server.Name); err != nil {
			return err
		}
	}
	return programs.Poll(ctx, readyInterval, readyTimeout, func(ctx context.Context) error { return checkReady(ctx, system) })
}

func startDirector(system plan.System, host string) (err error) {
	command := programs.DirectorCommand(host)
	if system != plan.Ours {
		if command, err = programs.KeepalivedCommand(host, keepalivedConf(system, host), "--log-detail"); err != nil {
			return err
		}
	}
	process, err := network.Start(host, host, command...)
	if err != nil {
		return err
	}
	return os.WriteFile(pidFile(host), []byte(strconv.Itoa(process.PID)), 0o600)
}

// pidFile identifies a director's main process. keepalived has several processes.
func pidFile(host string) string { return filepath.Join(network.StateDir(host), "main.pid") }

func mainProcess(host string) (int, error) {
	content, err := os.ReadFile(pidFile(host))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(content))
}

func checkReady(ctx context.Context, system plan.System) error {
	for _, host := range plan.Directors() {
		if err := checkDirector(ctx, system, host.Name); err != nil {
			return err
		}
	}
	client := load.SerialClient{Address: plan.VIP + ":80", Network: "tcp", Dial: network.Dial(network.Client)}
	if sum := client.Send(ctx, 6); sum.Failed > 0 {
		return fmt.Errorf("%d of %d requests to the VIP failed: %v", sum.Failed, sum.Requests, sum.Errors)
	}
	_, err := activeDirector()
	return err
}

// checkDirector verifies that a director's kernel has both real servers and, for lvs-operator, that
// gossip has found the other director. It also tunes keepalived's sync, whose settings exist by then.
func checkDirector(ctx context.Context, system plan.System, host string) error {
	table, err := network.Run(ctx, host, "", "ipvsadm", "-Ln")
	if err != nil {
		return err
	}
	for _, server := range plan.RealServers() {
		if !forwards(table, server) {
			return fmt.Errorf("%s does not forward to %s", host, server.Name)
		}
	}
	if system == plan.KeepalivedSync {
		return programs.SetSyncThresholds(host)
	}
	if system != plan.Ours {
		return nil
	}
	members, err := programs.Metric(ctx, host, "lvs_director_gossip_members")
	if err == nil && members < 1 {
		err = errors.New(host + " has no gossip peer")
	}
	return err
}

// forwards reports whether the output of "ipvsadm -Ln" lists a real server with its weight.
func forwards(table string, server plan.RealServer) bool {
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) >= 4 && fields[0] == "->" && fields[1] == server.IP()+":80" && fields[3] == strconv.Itoa(server.Weight) {
			return true
		}
	}
	return false
}

// activeDirector returns the director whose MAC address the client uses for the VIP.
func activeDirector() (string, error) {
	var table []byte
	err := network.Do(network.Client, func() (err error) {
		table, err = os.ReadFile("/proc/thread-self/net/arp")
		return err
	})
	if err != nil {
		return "", err
	}
	mac := neighborMAC(string(table), plan.VIP)
	for _, host := range plan.Directors() {
		if host.MAC == mac {
			return host.Name, nil
		}
	}
	return "", fmt.Errorf("the client resolves the VIP to %q, which is not a director", mac)
}
