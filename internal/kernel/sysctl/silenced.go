package sysctl

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
)

// TrackSilenced records the interfaces that only get the ARP settings, and restores those of earlier calls, unless
// keep returns true. names has all interfaces by index. It returns the sorted ones that the caller must prepare.
func (s Tree) TrackSilenced(names map[int]string, indexes []int, keep func(name string) bool) ([]string, error) {
	file, err := s.Record.Read()
	if err != nil {
		return nil, err
	}
	silenced := map[int]string{}
	for _, index := range indexes {
		silenced[index] = names[index]
	}
	for index, before := range file.Silenced {
		name, exists := names[index]
		if exists && keep(name) {
			silenced[index] = name
		}
		if err := s.followSilenced(index, before, name, silenced[index] != ""); err != nil {
			return nil, err
		}
	}
	// Record first, so that a crash cannot lose track of what to restore.
	if err := s.Record.SetSilenced(silenced); err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Values(silenced)), nil
}

// PrepareMacvlans is PrepareSecondary for interfaces that must still answer ARP for the node's other addresses,
// because a macvlan pod cannot hear the parent interface.
func (s Tree) PrepareMacvlans(links []string) error {
	var errs []error
	for _, link := range links {
		if err := errors.Join(s.hideVIPs(link), s.silence(link, ARPAnnounce)); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// hideVIPs sets arp_ignore=3, which hides addresses of the scopes host and nowhere. The kernel takes the larger of
// that and "all", so it would undo a stricter setting such as kube-proxy's strictARP, which therefore has precedence.
func (s Tree) hideVIPs(link string) error {
	path := ConfPath(link, ARPIgnore)
	own, ownErr := s.Read(path)
	all, allErr := s.Read(ConfPath("all", ARPIgnore))
	file, fileErr := s.Record.Read()
	if err := errors.Join(ownErr, allErr, fileErr); err != nil {
		return err
	}
	if was := file.Settings[path]; slices.Contains(was.Ours, own) {
		own = was.Found
	}
	permitsOthers := func(value string) bool { return value == "0" || value == "3" }
	if permitsOthers(own) && permitsOthers(all) {
		return s.Set(path, "3")
	}
	return s.silence(link, ARPIgnore)
}

// followSilenced updates the record of an interface, whose name is empty if it has been deleted.
func (s Tree) followSilenced(index int, before, name string, stays bool) error {
	if name == "" {
		// A new interface of the same name has its own original values.
		return errors.Join(s.Record.Forget(ConfPath(before, ARPIgnore)), s.Record.Forget(ConfPath(before, ARPAnnounce)))
	}
	if name != before {
		// udev renames a new adapter, which may have been silenced by then.
		err := s.Record.Update(func(file *undo.File) bool {
			moveSettings(file, before, name)
			file.Silenced[index] = name
			return true
		})
		if err != nil {
			return err
		}
	}
	if stays {
		return nil
	}
	return s.Revert(ConfPath(name, ARPIgnore), ConfPath(name, ARPAnnounce))
}
