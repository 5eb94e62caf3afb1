package sysctl

import (
	"errors"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
)

// Silence applies PrepareSecondary to interfaces on which no VIP is announced, and restores those of earlier
// calls, unless keep returns true. names has all interfaces by index. It returns the sorted silenced ones.
func (s Tree) Silence(names map[int]string, indexes []int, keep func(name string) bool) ([]string, error) {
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
	links := slices.Sorted(maps.Values(silenced))
	return links, s.PrepareSecondary(links)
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
