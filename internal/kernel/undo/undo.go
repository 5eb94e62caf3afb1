// Package undo stores the original values of the kernel settings that a director or an agent
// changes, so that any later process can restore them. Start with Record.
package undo

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/atomicfile"
)

// File names of the records. They differ because one node can have several roles.
const (
	Director     = "director-found.json"
	RealServer   = "realserver-found.json"
	Tunnel       = "tunnel-found.json"
	Replies      = "replies-found.json"
	LocalClients = "local-clients-found.json"
)

// TimeoutPrefix starts the names of IPVS timeouts in File.Settings.
const TimeoutPrefix = "timeout/"

const version = 1

// Record is one record file. Callers write to it before they change the kernel. A crash in between
// is harmless, because a setting is restored only if it has a value recorded as ours. It is safe
// for concurrent use.
type Record struct {
	path string
	mu   sync.Mutex
}

// File is the stored format. Released versions read it, so fields may only be added.
type File struct {
	Version int `json:"version"`
	// Interface is a director's announcement interface.
	Interface string `json:"interface,omitempty"`
	// Index identifies that interface after a rename.
	Index int `json:"index,omitempty"`
	// Secondary are its other announcement interfaces. Links includes them.
	Secondary []string `json:"secondary,omitempty"`
	// Links are the other interfaces that were prepared.
	Links []string `json:"links,omitempty"`
	// Silenced are the interfaces, by index, that only get the ARP settings. Settings has their original values, so a
	// release that ignores this field restores them too.
	Silenced map[int]string `json:"silenced,omitempty"`
	// Settings are keyed by a path below /proc/sys/net, or by a prefixed name such as timeout/tcp.
	Settings map[string]Setting `json:"settings,omitempty"`
	// Daemons are the IPVS sync daemons that were started, by IP_VS_STATE_* value.
	Daemons map[uint32]Daemon `json:"daemons,omitempty"`
	// Addresses are the VIPs that were added to a real server's lo, or whose local clients are forwarded.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// Setting holds the original value of a setting and every value assigned to it since.
type Setting struct {
	Found string   `json:"found"`
	Ours  []string `json:"ours"`
}

// DaemonConfig is the stored form of ipvs.SyncDaemon.
type DaemonConfig struct {
	Interface string     `json:"interface"`
	ID        uint8      `json:"id"`
	Group     netip.Addr `json:"group"`
	Port      uint16     `json:"port"`
	TTL       uint8      `json:"ttl,omitempty"`
	MaxLen    uint16     `json:"maxLen,omitempty"`
}

// Daemon is a sync daemon that the director started.
type Daemon struct {
	DaemonConfig
	// Link and Source are the interface index and address that the daemon is bound to.
	Link   int        `json:"link"`
	Source netip.Addr `json:"source,omitzero"`
	// Started is a CLOCK_BOOTTIME reading.
	Started time.Duration `json:"started"`
	// Transferred has a bit for each group of VIPs whose whole table the backup daemon has received.
	Transferred uint32 `json:"transferred,omitempty"`
}

// New returns the record of the given name in dir. The file is created by the first change.
func New(dir, name string) *Record {
	return &Record{path: filepath.Join(dir, name)}
}

// Read returns the contents of the record, which are empty if the file does not exist.
func (r *Record) Read() (File, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.load()
}

func (r *Record) load() (File, error) {
	file := File{Version: version, Settings: map[string]Setting{}}
	data, err := os.ReadFile(r.path)
	if errors.Is(err, fs.ErrNotExist) {
		return file, nil
	}
	if err != nil {
		return file, fmt.Errorf("reading the record: %w", err)
	}
	if err := json.Unmarshal(data, &file); err != nil {
		return file, fmt.Errorf("reading the record %s: %w", r.path, err)
	}
	if file.Version != version {
		return file, fmt.Errorf("reading the record %s: unsupported version %d", r.path, file.Version)
	}
	return file, nil
}

// Update changes the file atomically. It writes nothing if change returns false.
func (r *Record) Update(change func(*File) (changed bool)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	file, err := r.load()
	if err != nil {
		return err
	}
	if !change(&file) {
		return nil
	}
	if err := r.save(file); err != nil {
		return fmt.Errorf("writing the record: %w", err)
	}
	return nil
}

func (r *Record) save(file File) error {
	data, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(r.path), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(r.path, data, 0o600)
}

// Add records that a setting is about to change from found to ours. The first found value is kept.
func (r *Record) Add(name, found, ours string) error {
	return r.Update(func(file *File) bool {
		s, known := file.Settings[name]
		if !known {
			s.Found = found
		}
		if slices.Contains(s.Ours, ours) {
			return false
		}
		s.Ours = append(s.Ours, ours)
		file.Settings[name] = s
		return true
	})
}

// Forget drops a setting that has been restored.
func (r *Record) Forget(name string) error {
	return r.Update(func(file *File) bool {
		_, known := file.Settings[name]
		delete(file.Settings, name)
		return known
	})
}

// Remove deletes the file.
func (r *Record) Remove() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := os.Remove(r.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing the record: %w", err)
	}
	return nil
}

// SetLinks records the prepared interfaces other than the announcement interface.
func (r *Record) SetLinks(names []string) error {
	return r.Update(func(file *File) bool {
		changed := !slices.Equal(file.Links, names)
		file.Links = names
		return changed
	})
}

// SetSilenced records the interfaces that only get the ARP settings.
func (r *Record) SetSilenced(names map[int]string) error {
	return r.Update(func(file *File) bool {
		changed := !maps.Equal(file.Silenced, names)
		file.Silenced = names
		return changed
	})
}

// SetInterface records the announcement interfaces.
func (r *Record) SetInterface(index int, name string, secondary ...string) error {
	return r.Update(func(file *File) bool {
		changed := file.Interface != name || file.Index != index || !slices.Equal(file.Secondary, secondary)
		file.Interface = name
		file.Index = index
		file.Secondary = secondary
		return changed
	})
}
