package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// clientPorts is the ephemeral port range of the hosts. Linux uses about every eighth port, so at
// 50 connections a second the range lasts for the two minutes that IPVS remembers a closed
// connection. With a smaller range, a director that regains a VIP would match new connections to
// stale entries.
const clientPorts = "12000 65535"

// Bridge names. Nodes and external hosts share the LAN, only nodes and Control are on the
// management network, and the remote network is behind the router.
const (
	lanNetwork        = "br-lan"
	managementNetwork = "management"
	remoteNetwork     = "remote"
)

// buildNetwork creates the namespaces, bridges and links.
func (l *Lab) buildNetwork(ctx context.Context) error {
	for _, name := range namespaces(l.config.Name) {
		if _, err := machine.Run(ctx, "", "ip", "netns", "add", name); err != nil {
			return fmt.Errorf("creating namespace %s: %w", name, err)
		}
		// Duplicate address detection would delay each address by a second, and the address plan
		// has no duplicates.
		if err := sysctl(name, "net/ipv6/conf/default/accept_dad", "0"); err != nil {
			return err
		}
		if err := sysctl(name, "net/ipv4/ip_local_port_range", clientPorts); err != nil {
			return err
		}
	}
	for _, key := range []string{"net/ipv4/ip_forward", "net/ipv6/conf/all/forwarding"} {
		if err := sysctl(namespace(l.config.Name, Router), key, "1"); err != nil {
			return err
		}
	}
	if err := l.ip(ctx, Control, l.controlLinks()); err != nil {
		return err
	}
	for _, host := range Hosts() {
		if err := l.ip(ctx, host.Name, hostLinks(host)); err != nil {
			return err
		}
	}
	return nil
}

// ConnectClient attaches Client to the management network, and returns the API server's URL there.
func (l *Lab) ConnectClient(ctx context.Context) (string, error) {
	err := l.ip(ctx, Control, []string{
		"link add m-client type veth peer name eth1 netns " + namespace(l.config.Name, Client),
		"link set m-client master " + managementNetwork + " up",
	})
	if err != nil {
		return "", err
	}
	return "https://" + controlAddress + ":" + apiPort, l.ip(ctx, Client, []string{"link set eth1 up", "address add 10.99.0.10/24 dev eth1"})
}

// ip runs ip commands in a host's namespace, and stops at the first failure.
func (l *Lab) ip(ctx context.Context, host string, commands []string) error {
	name := namespace(l.config.Name, host)
	path, err := machine.Program("ip")
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, path, "-netns", name, "-batch", "-")
	cmd.Stdin, cmd.Stderr = strings.NewReader(strings.Join(commands, "\n")+"\n"), &stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("configuring namespace %s: %w: %s", name, err, strings.TrimSpace(stderr.String()))
	}
	return nil
}

// sysctl sets a sysctl in a namespace. A missing key, as in a kernel without IPv6, is not an error.
func sysctl(name, key, value string) error {
	return inNamespace(name, func() error {
		err := os.WriteFile("/proc/sys/"+key, []byte(value), 0o644)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("setting %s in %s: %w", key, name, err)
		}
		return nil
	})
}

func (l *Lab) controlLinks() []string {
	commands := []string{"link set lo up"}
	for _, bridge := range []string{lanNetwork, managementNetwork, remoteNetwork} {
		commands = append(commands,
			// Without snooping the bridge floods multicast, like an unmanaged switch.
			"link add "+bridge+" type bridge forward_delay 0 mcast_snooping 0",
			"link set "+bridge+" up")
	}
	commands = append(commands,
		"address add "+controlAddress+"/24 dev "+managementNetwork,
		"link add v-far type veth peer name eth0 netns "+namespace(l.config.Name, Far),
		"link set v-far master "+remoteNetwork+" up",
		"link add v-router-far type veth peer name eth1 netns "+namespace(l.config.Name, Router),
		"link set v-router-far master "+remoteNetwork+" up")
	for _, host := range Hosts() {
		if !host.LAN.IsValid() {
			continue
		}
		commands = append(commands,
			"link add v-"+host.Name+" type veth peer name eth0 netns "+namespace(l.config.Name, host.Name),
			"link set v-"+host.Name+" master "+lanNetwork+" up")
	}
	for _, node := range l.config.Nodes() {
		commands = append(commands,
			"tuntap add dev "+node.lanTap()+" mode tap",
			"link set "+node.lanTap()+" master "+lanNetwork+" up",
			"tuntap add dev "+node.managementTap()+" mode tap",
			"link set "+node.managementTap()+" master "+managementNetwork+" up")
		if !l.config.SeparateManagement { // The API server connects to kubelets at their InternalIP.
			commands = append(commands, fmt.Sprintf("route add %s via %s", node.LAN.Addr(), node.Management.Addr()))
		}
		if node.Pods == PodsRouted {
			commands = append(commands, fmt.Sprintf("route add %s via %s", node.PodCIDR, node.Management.Addr()))
		}
	}
	return commands
}

// hostLinks returns the ip commands for a host. Those of controlLinks must have run first.
func hostLinks(host Host) []string {
	commands := []string{"link set lo up", "link set eth0 up"}
	switch host.Name {
	case Far:
		return append(commands,
			"address add 192.168.12.10/24 dev eth0", "address add fd00:12::10/64 dev eth0 nodad",
			"route add default via 192.168.12.1", "route add default via fd00:12::1")
	case Router:
		commands = append(commands,
			"link set eth1 up",
			"address add 192.168.12.1/24 dev eth1", "address add fd00:12::1/64 dev eth1 nodad")
	}
	commands = append(commands,
		"address add "+host.LAN.String()+" dev eth0",
		"address add "+host.LAN6.String()+" dev eth0 nodad")
	if host.Name != Router {
		commands = append(commands,
			"route add "+farNetwork+" via "+routerAddress,
			"route add "+farNetwork6+" via "+routerAddress6)
	}
	return commands
}
