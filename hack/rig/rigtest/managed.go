package rigtest

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// NetworkDaemon is the unit of a daemon that configures interfaces.
type NetworkDaemon string

// The network daemons.
const (
	// Networkd is configured by netplan.
	Networkd NetworkDaemon = "systemd-networkd"
	// NetworkManager has the connection "lan".
	NetworkManager NetworkDaemon = "NetworkManager"
)

// These scripts start a daemon for eth0. Their argument is the static IPv6 address.
const (
	startNetworkd = `mkdir -p /etc/netplan
echo 'network: {version: 2, ethernets: {eth0: {dhcp4: true, accept-ra: true, addresses: ["%s"]}}}' >/etc/netplan/lan.yaml
chmod 600 /etc/netplan/lan.yaml
netplan generate
systemctl start systemd-networkd`

	// EUI-64 makes the autoconfigured address predictable.
	startNetworkManager = `printf '[main]\ndns=none\n[keyfile]\nunmanaged-devices=interface-name:eth1\n' >/etc/NetworkManager/conf.d/rig.conf
systemctl start NetworkManager
nmcli connection add type ethernet con-name lan ifname eth0 ipv6.addr-gen-mode eui64 ipv6.addresses %s
nmcli connection up lan`
)

// RenewalInterval is how often the clients of StartDHCP renew their leases.
const RenewalInterval = 30 * time.Second

const dhcpLog = "dnsmasq"

// StartDHCP runs dnsmasq on the router. It leases the hosts their usual IPv4 addresses, and sends router
// advertisements. The test's name must match Options.Systemd.
func StartDHCP(t *testing.T, hosts ...network.Host) {
	t.Helper()
	requireSystemdDisk(t)
	// Tests rely on the source addresses of these hosts.
	for _, host := range []string{network.Client, network.RS1, network.RS2} {
		Must(t, network.Sysctl(host, "net.ipv6.conf.eth0.accept_ra=0"))
	}
	// network.Start gives the program its own mount namespace.
	const chroot = `mount -t ext4 -o ro,dax=always ` + rig.SystemdDisk + ` /mnt && mount --bind /dev /mnt/dev && exec chroot /mnt "$@"`
	command := []string{
		"sh", "-c", chroot, "sh", "dnsmasq", "--no-daemon", "--port=0", "--interface=eth0", "--leasefile-ro", "--no-ping", "--quiet-ra",
		"--dhcp-authoritative", "--dhcp-range=192.168.11.0,static,1h", "--dhcp-range=fd00:11::,ra-only",
		fmt.Sprintf("--dhcp-option=option:T1,%.0f", RenewalInterval.Seconds()),
	}
	for _, host := range hosts {
		command = append(command, "--dhcp-host="+host.MAC+","+host.IP())
	}
	_, err := network.Start(network.Router, dhcpLog, command...)
	Must(t, err)
}

// DHCPAcks counts how often StartDHCP has granted or renewed a host's lease.
func DHCPAcks(t *testing.T, host network.Host) int {
	t.Helper()
	log, err := os.ReadFile(network.Log(dhcpLog))
	Must(t, err)
	return strings.Count(string(log), "DHCPACK(eth0) "+host.IP()+" ")
}

// BootManaged is BootSystemd for a host whose eth0 belongs to a network daemon. It needs StartDHCP, and returns
// when the host has its usual addresses again, and default routes through the router. Call it before the
// operator's programs start.
func BootManaged(t *testing.T, host network.Host, daemon NetworkDaemon) *Systemd {
	t.Helper()
	Sh(t, host.Name, "ip route flush default; ip address flush dev eth0; ip link set eth0 down")
	s := BootSystemd(t, host.Name)
	start := startNetworkd
	if daemon == NetworkManager {
		start = startNetworkManager
	}
	s.Sh(t, fmt.Sprintf(start, host.Addresses[1]))
	Eventually(t, 2*time.Minute, func() error {
		state := Sh(t, host.Name, "ip -4 route show default; ip -6 route show default; ip -6 address show dev eth0")
		if strings.Count(state, " via ") < 2 || strings.Contains(state, "tentative") {
			return fmt.Errorf("%s lacks a default route, or has a tentative address:\n%s", host.Name, state)
		}
		return nil
	})
	return s
}
