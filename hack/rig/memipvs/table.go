// Package memipvs is an IPVS table in memory, for programs that run on the native rig. It forwards nothing. Package
// overlay puts it in place of the system calls of internal/kernel/ipvs, so all code above them runs unchanged.
package memipvs

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"
)

// Commands of the IPVS netlink interface (linux/ip_vs.h).
const (
	newService = 1
	setService = 2
	delService = 3
	newDest    = 5
	setDest    = 6
	delDest    = 7
	getDest    = 8
	newDaemon  = 9
	delDaemon  = 10
	getDaemon  = 11
	getInfo    = 15
)

var schedulers = []string{"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "dh", "mh", "sed", "nq", "fo", "ovf"}

// serviceKey has either a mark, or a protocol and an address.
type serviceKey struct {
	Family, Protocol uint16
	At               netip.AddrPort
	Mark             uint32
}

type settings struct {
	Scheduler               string
	Flags, Timeout, Netmask uint32
}

type destination struct {
	At                           netip.AddrPort
	Method, Weight, Upper, Lower uint32
}

type service struct {
	settings

	// destinations has the newest first, like the kernel's list.
	destinations []destination
}

// change is a command for a service or a destination, and a line of the journal.
type change struct {
	Command     uint8
	Service     serviceKey
	Settings    settings    `json:",omitzero"`
	Destination destination `json:",omitzero"`
}

// Table is the IPVS state of one network namespace. It is safe for concurrent use.
type Table struct {
	mu        sync.Mutex
	services  map[serviceKey]*service
	perFamily map[uint16]uint32
	// daemons has the request that started the sync daemon of each role.
	daemons  map[uint32][]byte
	timeouts libipvs.Config
	// journal may be nil.
	journal *json.Encoder
}

// JournalEnv names a variable with the path of a file. If it is set, services and destinations outlive the process.
const JournalEnv = "RIG_IPVS_JOURNAL"

// tables has a function for each namespace that returns its Table.
var tables sync.Map

// Of returns the table of a namespace, which any comparable value identifies. It panics if the journal is unusable.
func Of(namespace any) *Table {
	get, found := tables.Load(namespace)
	if !found {
		get, _ = tables.LoadOrStore(namespace, sync.OnceValue(load))
	}
	return get.(func() *Table)()
}

func load() *Table {
	t := &Table{
		services: map[serviceKey]*service{}, perFamily: map[uint16]uint32{}, daemons: map[uint32][]byte{},
		timeouts: libipvs.Config{TimeoutTCP: 15 * time.Minute, TimeoutTCPFin: 2 * time.Minute, TimeoutUDP: 5 * time.Minute},
	}
	path := os.Getenv(JournalEnv)
	if path == "" {
		return t
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	for lines := json.NewDecoder(file); err == nil && lines.More(); {
		var c change
		if err = lines.Decode(&c); err == nil {
			err = t.apply(c)
		}
	}
	if err != nil {
		panic(fmt.Errorf("reading the IPVS journal: %w", err))
	}
	t.journal = json.NewEncoder(file)
	return t
}

// apply returns the errors of ip_vs_ctl.c.
func (t *Table) apply(c change) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var err error
	if c.Command <= delService {
		err = t.changeService(c)
	} else {
		err = t.changeDestination(c)
	}
	if err != nil || t.journal == nil {
		return err
	}
	return t.journal.Encode(c)
}

func (t *Table) changeService(c change) error {
	s := t.services[c.Service]
	validPrefix := c.Settings.Netmask >= 1 && c.Settings.Netmask <= 128
	switch {
	case c.Command == newService && s != nil:
		return unix.EEXIST
	case c.Command != newService && s == nil:
		return unix.ESRCH
	case c.Command == delService:
		delete(t.services, c.Service)
		t.perFamily[c.Service.Family]--
	case !slices.Contains(schedulers, c.Settings.Scheduler):
		return unix.ENOENT
	case c.Service.Family == unix.AF_INET6 && !validPrefix:
		return unix.EINVAL
	case s == nil:
		t.services[c.Service] = &service{settings: c.Settings}
		t.perFamily[c.Service.Family]++
	default:
		s.settings = c.Settings
	}
	return nil
}

func (t *Table) changeDestination(c change) error {
	s, d := t.services[c.Service], c.Destination
	if s == nil {
		return unix.ESRCH
	}
	i := slices.IndexFunc(s.destinations, func(other destination) bool { return other.At == d.At })
	outOfRange := d.Weight > math.MaxInt32 || d.Lower > d.Upper
	switch {
	case c.Command != delDest && outOfRange:
		return unix.ERANGE
	case c.Command == newDest && i >= 0:
		return unix.EEXIST
	case c.Command == newDest:
		s.destinations = slices.Insert(s.destinations, 0, d)
	case i < 0:
		return unix.ENOENT
	case c.Command == setDest:
		s.destinations[i] = d
	default:
		s.destinations = slices.Delete(s.destinations, i, i+1)
	}
	return nil
}

// get returns a copy of a service.
func (t *Table) get(key serviceKey) (service, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.services[key]
	if s == nil {
		return service{}, unix.ESRCH
	}
	return service{s.settings, slices.Clone(s.destinations)}, nil
}
