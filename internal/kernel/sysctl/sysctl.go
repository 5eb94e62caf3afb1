// Package sysctl changes settings below /proc/sys/net and restores them later. Start with Tree;
// settings.go lists what directors and real servers need, and why.
package sysctl

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
)

// ExpireNodest makes IPVS drop the connections of a deleted destination: each at its next packet,
// and all within a jiffy or two (ip_vs_in in ip_vs_core.c, ip_vs_expire_nodest_conn_flush in
// ip_vs_conn.c). With 0, packets are dropped and connections survive for a minute or two in case
// the destination returns. A director sets it only during its own deletions and for
// ipvs.Table.SetRescheduling, because kube-proxy flushes all services when it starts.
const ExpireNodest = "ipv4/vs/expire_nodest_conn"

// The per-interface settings that control ARP for addresses of other interfaces. See
// Documentation/networking/ip-sysctl.rst.
const (
	ARPIgnore   = "arp_ignore"
	ARPAnnounce = "arp_announce"
)

// Tree reads and writes the settings below Root, and records original values in Record. It acts on
// the network namespace of the calling thread: use it inside netns.Namespace.Run.
type Tree struct {
	Root string
	// Record may be nil for the settings of the operator's own devices.
	Record *undo.Record
	// OnSet is set during a repair. It receives a description of each setting that Set has changed.
	OnSet func(what string)
}

// ConfPath returns the name of an interface's IPv4 setting.
func ConfPath(link, name string) string { return filepath.Join("ipv4/conf", link, name) }

func confPath6(link, name string) string { return filepath.Join("ipv6/conf", link, name) }

// Forwards reports whether the host routes packets of an address's family. It returns true if the
// setting cannot be read.
func Forwards(root string, addr netip.Addr) bool {
	name := "ipv4/ip_forward"
	if addr.Is6() {
		name = "ipv6/conf/all/forwarding"
	}
	value, _ := Tree{Root: root}.Read(name)
	return value != "0"
}

// TrackedConnections returns the size and the limit of the caller's conntrack table. A full table
// drops new connections. An empty root means netns.DefaultSysctls.
func TrackedConnections(root string) (entries, limit int, err error) {
	s := Tree{Root: cmp.Or(root, netns.DefaultSysctls)}
	if entries, err = s.ReadInt("netfilter/nf_conntrack_count"); err != nil {
		return 0, 0, err
	}
	limit, err = s.ReadInt("netfilter/nf_conntrack_max")
	return entries, limit, err
}

// Read returns the value of a setting.
func (s Tree) Read(name string) (string, error) {
	data, err := os.ReadFile(filepath.Join(s.Root, name))
	if err != nil {
		return "", fmt.Errorf("reading sysctl %s: %w", name, err)
	}
	return strings.TrimSpace(string(data)), nil
}

// ReadInt returns the value of an integer setting.
func (s Tree) ReadInt(name string) (int, error) {
	text, err := s.Read(name)
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, fmt.Errorf("reading sysctl %s: %w", name, err)
	}
	return n, nil
}

// Write changes a setting without recording it.
func (s Tree) Write(name, value string) error {
	if err := os.WriteFile(filepath.Join(s.Root, name), []byte(value+"\n"), 0o644); err != nil {
		return fmt.Errorf("setting sysctl %s: %w", name, err)
	}
	return nil
}

// Set records the current value of a setting and then changes it.
func (s Tree) Set(name, value string) error {
	found, err := s.Read(name)
	if err != nil {
		return err
	}
	if found == value {
		return nil
	}
	if s.Record != nil {
		// A repair must not wait for free space.
		if err := s.Record.Add(name, found, value); err != nil && (s.OnSet == nil || !errors.Is(err, syscall.ENOSPC)) {
			return err
		}
	}
	if err := s.Write(name, value); err != nil {
		return err
	}
	if s.OnSet != nil {
		s.OnSet("the sysctl net." + strings.ReplaceAll(name, "/", "."))
	}
	return nil
}

// atLeast raises a setting to value if it is lower.
func (s Tree) atLeast(name string, value int) error {
	found, err := s.ReadInt(name)
	if err != nil || found >= value {
		return err
	}
	return s.Set(name, strconv.Itoa(value))
}

// effective returns the value that applies to an interface: the larger of its own and that of "all"
// (IN_DEV_MAXCONF and IN_DEV_ORCONF in linux/inetdevice.h).
func (s Tree) effective(link, name string) (int, error) {
	own, err := s.ReadInt(ConfPath(link, name))
	if err != nil {
		return 0, err
	}
	all, err := s.ReadInt(ConfPath("all", name))
	return max(own, all), err
}

// raise sets an interface's own setting to value if the effective value is lower.
func (s Tree) raise(link, name string, value int) error {
	found, err := s.effective(link, name)
	if err != nil || found >= value {
		return err
	}
	return s.Set(ConfPath(link, name), strconv.Itoa(value))
}

// Revert restores those of the named settings that are recorded.
func (s Tree) Revert(names ...string) error {
	file, err := s.Record.Read()
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range names {
		if was, recorded := file.Settings[name]; recorded {
			errs = append(errs, s.restoreOne(name, was))
		}
	}
	return errors.Join(errs...)
}

// RenameInterface moves the recorded settings of the announcement interface to its new name, if
// the interface has the given index.
func (s Tree) RenameInterface(index int, name string) error {
	return s.Record.Update(func(file *undo.File) bool {
		if file.Index != index || file.Interface == name {
			return false
		}
		moveSettings(file, file.Interface, name)
		file.Interface = name
		return true
	})
}

// moveSettings moves the recorded settings of an interface to its new name.
func moveSettings(file *undo.File, before, name string) {
	for path, was := range maps.Clone(file.Settings) {
		if family, rest, ok := strings.Cut(path, "/conf/"+before+"/"); ok {
			delete(file.Settings, path)
			file.Settings[filepath.Join(family, "conf", name, rest)] = was
		}
	}
}

// LoosenRPFilter changes a strict reverse path filter to a loose one.
func (s Tree) LoosenRPFilter(link string) error {
	filter, err := s.effective(link, "rp_filter")
	if err != nil || filter != 1 {
		return err
	}
	return s.Set(ConfPath(link, "rp_filter"), "2")
}

// Restore restores every recorded setting that still exists and still has one of our values.
func (s Tree) Restore() error {
	file, err := s.Record.Read()
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(file.Settings)) {
		if strings.HasPrefix(name, undo.TimeoutPrefix) {
			continue
		}
		errs = append(errs, s.restoreOne(name, file.Settings[name]))
	}
	return errors.Join(errs...)
}

func (s Tree) restoreOne(name string, was undo.Setting) error {
	now, err := s.Read(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case slices.Contains(was.Ours, now):
		if err := s.Write(name, was.Found); err != nil {
			return err
		}
	}
	return s.Record.Forget(name)
}
