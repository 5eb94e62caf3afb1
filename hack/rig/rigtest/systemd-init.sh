# Prepares a host's root file system, and replaces itself with systemd. It is the first process of new PID,
# mount, UTS and cgroup namespaces. $1 is the host's name, and $2 is the disk with Debian's files.
set -e
mount --make-rprivate /
hostname "$1"

mount -t tmpfs none /tmp
cd /tmp
mkdir lower upper work root
mount -t ext4 -o ro,dax=always "$2" lower
mount -t overlay -o lowerdir=/tmp/lower,upperdir=/tmp/upper,workdir=/tmp/work none root
cd root
mkdir -p old rig usr/lib/modules
mount --bind /rig/ rig
mount --bind /usr/lib/modules usr/lib/modules

# All hosts share the kernel, so a host may change only its network's sysctls.
mount -t proc none proc
mount --bind proc/sys proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,ro proc/sys
# udev runs only if /sys is writable.
mount -t sysfs none sys
mount -t cgroup2 none sys/fs/cgroup
mount -t tmpfs -o mode=755 none dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
ln -s pts/ptmx dev/ptmx
: >dev/console

echo "$1" >etc/hostname
echo "$1" | md5sum | cut -c1-32 >etc/machine-id
# The host's own name is left to resolved.
echo '127.0.0.1 localhost' >etc/hosts
echo 'nameserver 127.0.0.53' >etc/resolv.conf
printf 'passwd: files\ngroup: files\nhosts: files dns\n' >etc/nsswitch.conf
printf '[Resolve]\nFallbackDNS=\nLLMNR=no\nMulticastDNS=no\n' >etc/systemd/resolved.conf

# A full boot would set up hardware and the shared kernel. Tests start the daemons that they need.
units=usr/lib/systemd/system
rm -rf $units/sysinit.target.wants $units/sockets.target.wants $units/timers.target.wants
cat >$units/rig.target <<END
[Unit]
Wants=dbus.service systemd-journald.service systemd-sysctl.service systemd-udevd.service
After=dbus.service systemd-journald.service systemd-sysctl.service systemd-udevd.service
END

pivot_root . old
hash -r
umount -l /old
mount --make-rshared /
exec env -i container=rig /usr/lib/systemd/systemd --unit=rig.target
