package rootfs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// systemdSuite is the same on every host, so that all run the same versions of the daemons.
const systemdSuite = "trixie"

// systemdPackages begins with essential packages, which others use without depending on them.
const systemdPackages = `base-files coreutils dash findutils grep hostname libc-bin mawk sed util-linux
	iproute2 kmod linux-sysctl-defaults mount netbase nftables procps
	dbus systemd systemd-resolved udev
	avahi-daemon dnsmasq-base firewalld netplan.io network-manager ufw`

// finishInstallation runs inside the tree. It replaces the packages' maintainer scripts, which need a running system.
const finishInstallation = `set -e
export PATH=/usr/sbin:/usr/bin LC_ALL=C
rm -rf /usr/share/doc /usr/share/locale /usr/share/man /usr/lib/udev/hwdb.d /var/run
ln -s /run /var/run
ldconfig

printf 'u avahi -\ng netdev -\n' >/usr/lib/sysusers.d/maintainer-scripts.conf
systemd-sysusers

ln -s mawk /usr/bin/awk
for name in iptables iptables-save iptables-restore ip6tables ip6tables-save ip6tables-restore; do
	ln -s xtables-nft-multi /usr/sbin/$name
done
ln -s org.fedoraproject.FirewallD1.server.policy.choice /usr/share/polkit-1/actions/org.fedoraproject.FirewallD1.policy
cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw

# Otherwise the emulated CPU compiles these modules on every host.
python3 -m compileall -q /usr/lib/python3* /usr/share/netplan`

// SystemdImage returns the path of a root disk for amd64 with systemd, network managers and firewall daemons, and
// builds it if it is not cached. Building it requires root, but installs and starts nothing on this host.
func SystemdImage(ctx context.Context, tools *toolchain.Toolchain) (string, error) {
	const file = "root.ext4"
	key := cache.Key(systemdSuite, systemdPackages, finishInstallation)
	dir, err := tools.Cache.Fill(ctx, "systemd/"+key, func(draft string) error {
		fmt.Fprintln(tools.Progress, "building the root disk with systemd")
		tree := filepath.Join(draft, "tree")
		if err := machine.UnpackFromSuite(ctx, systemdSuite, machine.AMD64, tree, strings.Fields(systemdPackages)...); err != nil {
			return err
		}
		if _, err := machine.Run(ctx, "", "chroot", tree, "/bin/sh", "-c", finishInstallation); err != nil {
			return err
		}
		if err := Disk(ctx, tree, filepath.Join(draft, file)); err != nil {
			return err
		}
		return os.RemoveAll(tree)
	})
	if err != nil {
		return "", fmt.Errorf("building the root disk with systemd: %w", err)
	}
	return filepath.Join(dir, file), nil
}
