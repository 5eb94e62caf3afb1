package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/vishvananda/netlink"
)

// The bridges, and the guest's interface to QEMU, which is a port of the management bridge.
const (
	lanBridge        = "lan"
	remoteBridge     = "remote"
	backBridge       = "back"
	rackBridge       = "rack"
	managementBridge = "management"
	uplink           = "eth0"
)

// A host's bridge ports are named by these prefixes. Partitions match them by wildcard.
const (
	hostPort       = "h-"
	nodePort       = "n-"
	managementPort = "m-"
	backPort       = "k-"
	trunkPort      = "t-"
	routerPort     = "r-"
)

// hostDefaults apply to every host.
var hostDefaults = []string{
	// Duplicate address detection would make each address unusable for a second. The interfaces of
	// Host.cabling exist before these settings, and so keep it.
	"net.ipv6.conf.default.accept_dad=0", "net.ipv6.conf.all.accept_dad=0",
	// IPVS remembers a closed connection for two minutes. At 50 connections a second the default
	// range would be reused within that time. Lower ports are left to DialFrom.
	"net.ipv4.ip_local_port_range=12000 65535",
}

// BootScript is the shell script that creates the bridges when the guest boots.
func BootScript() string {
	script := []string{
		"set -e",
		// The bridges must stay silent.
		"sysctl -qw net.ipv6.conf.default.disable_ipv6=1 net.ipv6.conf.all.disable_ipv6=1",
	}
	for _, bridge := range []string{lanBridge, remoteBridge, backBridge, rackBridge} {
		script = append(script, "ip link add "+bridge+" arp off up type bridge forward_delay 0 mcast_snooping 0")
	}
	return strings.Join(append(script,
		// A bridge without a fixed MAC address takes that of its lowest port, and ports come and go.
		"ip link add "+managementBridge+" address 52:54:00:99:00:0f up type bridge forward_delay 0 mcast_snooping 0",
		"ip link set "+uplink+" master "+managementBridge+" up",
		"ip address add "+GuestIP+"/24 dev "+managementBridge,
	), "\n")
}

// Add creates hosts, as if they had just booted.
func Add(ctx context.Context, hosts ...Host) error {
	var commands []string
	for _, host := range hosts {
		commands = append(commands, host.cabling()...)
	}
	if err := Batch(ctx, "ip", commands); err != nil {
		return err
	}
	for _, host := range hosts {
		if err := os.MkdirAll(StateDir(host.Name), 0o755); err != nil {
			return err
		}
		if err := Sysctl(host.Name, slices.Concat(hostDefaults, host.Sysctls)...); err != nil {
			return err
		}
		if err := Batch(ctx, "ip", host.configuration(), "-n", host.Name); err != nil {
			return err
		}
		if err := errors.Join(locate(host.Name, true), inheritRefusal(ctx, host)); err != nil {
			return err
		}
	}
	return nil
}

// StateDir is a directory that lasts until the host loses power, like its /run.
func StateDir(host string) string { return filepath.Join(RunDir, host) }

// cabling returns the commands that create the host's namespace and connect it to the bridges.
func (h Host) cabling() []string {
	commands := []string{"netns add " + h.Name}
	connect := func(prefix, bridge, peer string) {
		commands = append(commands, fmt.Sprintf("link add %s%s master %s up type veth peer name %s netns %[2]s", prefix, h.Name, bridge, peer))
		// The alias tells Heal to which bridge a disconnected port belongs.
		commands = append(commands, fmt.Sprintf("link set %s%s alias %s", prefix, h.Name, bridge))
	}
	lan := cmp.Or(h.Bridge, lanBridge)
	if h.SecondRack {
		lan = rackBridge
	}
	if h.Remote {
		lan = remoteBridge
	}
	if h.Management != "" {
		if h.Uplink == "" {
			connect(nodePort, lan, "eth0 address "+h.MAC)
		} else {
			commands = append(commands, h.uplinkCabling(lan)...)
		}
		connect(managementPort, managementBridge, "eth1 address 52:54:00:99"+h.MAC[11:])
	} else {
		connect(hostPort, lan, "eth0 address "+h.MAC)
	}
	if len(h.Back) > 0 {
		connect(backPort, backBridge, "eth2 address "+h.BackMAC())
	}
	if h.Name == Router {
		connect(routerPort, remoteBridge, "eth1")
	}
	return commands
}

// configuration returns the commands that run inside the host.
func (h Host) configuration() []string {
	commands := append(h.Uplink.configuration(), "link set lo up", "link set eth0 up")
	for _, address := range h.Addresses {
		commands = append(commands, "address add "+address+" dev eth0")
	}
	for _, address := range h.Back {
		commands = append(commands, "link set eth2 up", "address add "+address+" dev eth2")
	}
	if h.Management != "" {
		commands = append(commands, "link set eth1 up", "address add "+h.Management+" dev eth1", "route add default via "+ControlPlane)
	}
	return append(commands, h.Setup...)
}

// Sysctl sets kernel parameters of a host, each given as "net.ipv4.ip_forward=1".
func Sysctl(host string, settings ...string) error {
	return Do(host, func() error {
		for _, setting := range settings {
			key, value, _ := strings.Cut(setting, "=")
			if err := os.WriteFile("/proc/sys/"+strings.ReplaceAll(key, ".", "/"), []byte(value), 0o644); err != nil {
				return fmt.Errorf("setting %s on %s: %w", key, host, err)
			}
		}
		return nil
	})
}

// ports returns the host's existing bridge ports that have one of the prefixes.
func ports(host string, prefixes ...string) ([]netlink.Link, error) {
	var found []netlink.Link
	for _, prefix := range prefixes {
		link, err := netlink.LinkByName(prefix + host)
		if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("finding the ports of %s: %w", host, err)
		}
		found = append(found, link)
	}
	return found, nil
}

// PowerOff removes a host as a power cut does. The host is disconnected first, so that its kernel
// cannot close the connections of the processes that are killed. Add boots it again.
func PowerOff(ctx context.Context, host string) error {
	if err := Cut(ctx, host, All); err != nil {
		return err
	}
	pids, err := Processes(host)
	if err != nil {
		return err
	}
	if err := Signal(pids, syscall.SIGKILL); err != nil {
		return err
	}
	links, err := ports(host, hostPort, nodePort, managementPort, backPort, routerPort, trunkPort)
	for _, link := range links {
		err = errors.Join(err, netlink.LinkDel(link))
	}
	return errors.Join(err, removeFilter(host), syscall.Unmount(Path(host), syscall.MNT_DETACH), os.Remove(Path(host)), os.RemoveAll(StateDir(host)))
}

// Reset removes all hosts and their logs.
func Reset(ctx context.Context) error {
	hosts, err := os.ReadDir(namespaceDir)
	for _, host := range hosts {
		err = errors.Join(err, PowerOff(ctx, host.Name()))
	}
	return errors.Join(err, endSuppression(ctx), os.RemoveAll(LogDir))
}
