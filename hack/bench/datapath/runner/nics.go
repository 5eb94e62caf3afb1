package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// Each interface gets a NAPI thread, which receives in batches and with GRO. The scheduler then accounts for each
// host separately. Hosts have TSO, but the switch does not, so they receive segments of the wire's size.

// nicScript takes the interface, the setting for TSO, and the command of ethtool. Without rx-udp-gro-forwarding, a
// veth skips NAPI if its peer has TSO (veth_skb_is_eligible_for_gro).
const nicScript = `$2 -K $0 gro on rx-udp-gro-forwarding on tso $1 && echo 1 >/sys/class/net/$0/threaded`

// receivers returns the NAPI threads of a host, and starts them at the first call.
func receivers(ctx context.Context, host string) (threads []int, err error) {
	file := filepath.Join(network.StateDir(host), "napi.json")
	if saved, err := os.ReadFile(file); err == nil {
		err = json.Unmarshal(saved, &threads)
		return threads, err
	}
	port, err := switchPort(host)
	if err != nil {
		return nil, err
	}
	ethtool := strings.Join(programs.Ethtool.Command(), " ")
	_, portErr := network.Run(ctx, "", "", "sh", "-c", nicScript, port.Name, "off", ethtool)
	others := kernelThreads("napi/")
	_, hostErr := network.Run(ctx, "", "", "ip", "netns", "exec", host, "sh", "-c", nicScript, "eth0", "on", ethtool)
	threads = slices.DeleteFunc(kernelThreads("napi/"), func(thread int) bool { return slices.Contains(others, thread) })
	saved, err := json.Marshal(threads)
	return threads, errors.Join(portErr, hostErr, err, os.WriteFile(file, saved, 0o600), setBatch(kernelThreads("napi/")...))
}

func switchPort(host string) (*netlink.LinkAttrs, error) {
	var link netlink.Link
	err := network.Do(host, func() (err error) {
		link, err = netlink.LinkByName("eth0")
		return err
	})
	if err == nil {
		link, err = netlink.LinkByIndex(link.Attrs().ParentIndex)
	}
	if err != nil {
		return nil, fmt.Errorf("finding the port of %s: %w", host, err)
	}
	return link.Attrs(), nil
}

// setBatch keeps threads and their later children from preempting others, so that packets queue up as under load.
func setBatch(threads ...int) (err error) {
	for _, thread := range threads {
		err = errors.Join(err, unix.SchedSetAttr(thread, &unix.SchedAttr{Policy: unix.SCHED_BATCH}, 0))
	}
	return err
}

// instructions returns what the processes have run so far.
func instructions(pids []int) (total int64, err error) {
	for _, pid := range pids {
		used, usageErr := programs.ProcessUsage(pid)
		total += used.CPU.Nanoseconds()
		err = errors.Join(err, usageErr)
	}
	return total, err
}
