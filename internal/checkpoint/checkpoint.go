// Package checkpoint keeps what a director must remember to go on without the
// API server after its process has been restarted. The file lies where a
// reboot removes it, as it removes the kernel's tables.
package checkpoint

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Version is the version of the file's schema. It grows with every change of
// what is stored: a director refuses every other version and starts without a
// checkpoint then, which costs it something only while the API server is away.
const Version = 5

// Checkpoint is what is kept.
type Checkpoint struct {
	// Pool is the director's DirectorPool, NodeName its node.
	Pool     string `json:"pool"`
	NodeName string `json:"nodeName"`
	// Node holds the settings of the pool that concern the node as a whole.
	Node netstate.Node `json:"node"`
	// Within are addresses by which the announcement interface is found if Node
	// does not name it; Refresh is the time between two announcements of a VIP.
	Within  []netip.Addr  `json:"within,omitempty"`
	Refresh time.Duration `json:"refresh,omitempty"`
	// Election and Gossip hold the pool's settings of them.
	Election Election `json:"election"`
	Gossip   Gossip   `json:"gossip"`
	// ConnectionSync holds those of sharing connections.
	ConnectionSync ConnectionSync `json:"connectionSync,omitzero"`

	Keys   []Key   `json:"keys,omitempty"`
	Groups []Group `json:"groups,omitempty"`
	Peers  []Peer  `json:"peers,omitempty"`

	// EachKey has the keys to save in place of Keys, one after the other: thousands of them at
	// once take as much memory as the plans that they are made of. Load leaves it nil.
	EachKey iter.Seq[Source] `json:"-"`
}

// Source is a key that is made only if its text is not known.
type Source struct {
	Key netstate.Key
	// Serial is another number whenever Make returns something else; 0 if that is not known.
	Serial uint64
	Make   func() Key
}

// Election is how a pool's directors decide who serves.
type Election struct {
	LeaseDuration   time.Duration `json:"leaseDuration"`
	NeverPreempt    bool          `json:"neverPreempt,omitempty"`
	PreemptionDelay time.Duration `json:"preemptionDelay,omitempty"`
	// Groups is how many groups the VIPs are divided into; 0 is one.
	Groups int `json:"groups,omitempty"`
}

// ConnectionSync is how a pool's directors share connections.
type ConnectionSync struct {
	Enabled   bool       `json:"enabled,omitempty"`
	Interface string     `json:"interface,omitempty"`
	ID        uint8      `json:"id,omitempty"`
	Group     netip.Addr `json:"group,omitzero"`
	Port      uint16     `json:"port,omitempty"`
}

// Gossip is how a pool's directors hear of each other. The keys are in a file of
// their own: see SaveKeys.
type Gossip struct {
	Port          uint16        `json:"port,omitempty"`
	ProbeInterval time.Duration `json:"probeInterval,omitempty"`
}

// Key is the wanted state of one key.
type Key struct {
	Key netstate.Key `json:"key"`
	// State has every enabled real server with its full weight.
	State  netstate.State `json:"state"`
	Checks []Check        `json:"checks,omitempty"`
	Owners []Owner        `json:"owners,omitempty"`
	// Policies of its services, each at most once.
	Policies []Policy `json:"policies,omitempty"`
	// Unready are destinations that are to get no new connections.
	Unready []Unready `json:"unready,omitempty"`
	// Links are the interfaces, other than the announcement interface, by which
	// its real servers are reached.
	Links []string `json:"links,omitempty"`
	// Delivered are the pods that are reached through their nodes, and Nodes says where the
	// destinations lead that stand for these. No VIP without them has either: directors
	// before them know neither.
	Delivered []Delivered `json:"delivered,omitempty"`
	Nodes     []Node      `json:"nodes,omitempty"`
}

// Delivered is a pod that is reached through its node, which By stands for.
type Delivered struct {
	Pod         netstate.DestinationKey `json:"pod"`
	By          netip.Addr              `json:"by"`
	Destination netstate.Destination    `json:"destination"`
	Leaving     bool                    `json:"leaving,omitempty"`
}

// Node is the address of a node, by the one that stands for it.
type Node struct {
	By   netip.Addr `json:"by"`
	Addr netip.Addr `json:"addr"`
}

// Policy is how a service deals with real servers that are down, come up or
// leave. Durations are stored in nanoseconds, weights as State has them.
type Policy struct {
	Service      netstate.ServiceKey `json:"service"`
	Quiesce      bool                `json:"quiesce,omitempty"`
	DrainTimeout time.Duration       `json:"drainTimeout"`
	SlowStart    time.Duration       `json:"slowStart,omitempty"`
	Scale        uint32              `json:"scale"`
	Quorum       uint64              `json:"quorum"`
	Hysteresis   uint64              `json:"hysteresis,omitempty"`
	// Sorry is the sorry server, if there is one.
	Sorry netip.Addr `json:"sorry,omitzero"`
	// Proxied services are left to the cluster's own proxy.
	Proxied bool `json:"proxied,omitempty"`
	// Overrule has servers go on while all fail their checks.
	Overrule bool `json:"overrule,omitempty"`
}

// Unready is a destination that is to get no new connections, with why.
type Unready struct {
	Destination netstate.DestinationKey `json:"destination"`
	Why         string                  `json:"why"`
}

// Check is one check of one destination.
type Check struct {
	Destination netstate.DestinationKey `json:"destination"`
	Name        string                  `json:"name"`
	Target      Target                  `json:"target"`
	Schedule    Schedule                `json:"schedule"`
	InitiallyUp bool                    `json:"initiallyUp,omitempty"`
	// Weighs says that its answer has the server's weight.
	Weighs bool `json:"weighs,omitempty"`
}

// Target is what a check asks.
type Target struct {
	Type string     `json:"type"`
	Addr netip.Addr `json:"addr"`
	Port uint16     `json:"port"`
	// Question is the text of a health.Question. Checks that directors before it know have none.
	Question string `json:"question,omitempty"`
	// Server is the real server that is meant if somebody else is asked.
	Server netip.AddrPort `json:"server,omitzero"`
}

// Schedule says how often a check runs and what its results mean. Durations
// are stored in nanoseconds.
type Schedule struct {
	Interval         time.Duration `json:"interval"`
	Timeout          time.Duration `json:"timeout"`
	RetryInterval    time.Duration `json:"retryInterval"`
	FailureThreshold int           `json:"failureThreshold"`
	SuccessThreshold int           `json:"successThreshold"`
}

// Owner names the VirtualServer that a service is of.
type Owner struct {
	Service   netstate.ServiceKey `json:"service"`
	Namespace string              `json:"namespace"`
	Name      string              `json:"name"`
}

// Group is this director's part in an election group.
type Group struct {
	Group int `json:"group"`
	// Epoch is the highest that was seen of the group.
	Epoch int64 `json:"epoch"`
	// Active says that this director announced it.
	Active bool `json:"active,omitempty"`
	// Previous is the node of the last other director that held it, if any did.
	Previous string `json:"previous,omitempty"`
}

// Peer is another director of the pool.
type Peer struct {
	Node string     `json:"node"`
	Addr netip.Addr `json:"addr"`
	// IPv6Addr is its IPv6 address, if it has one.
	IPv6Addr netip.Addr `json:"ipv6Addr,omitzero"`
	// SyncAddr is the one from which it sends its connections, if it does.
	SyncAddr netip.Addr `json:"syncAddr,omitzero"`
	MAC      MAC        `json:"mac,omitempty"`
	// Live says that it could take over when that was last known.
	Live bool `json:"live,omitempty"`
}

// MAC is a link-layer address in the usual notation, empty if not known.
type MAC string

// What is wrong with a checkpoint that Load refuses.
var (
	// ErrVersion marks one of another schema version.
	ErrVersion = errors.New("unknown schema version")
	// ErrCorrupt marks one that cannot be read or that contradicts itself.
	ErrCorrupt = errors.New("corrupt checkpoint")
)

// file is what is stored.
type file struct {
	Version int `json:"version"`
	Checkpoint
}

// Path returns the file of a pool's checkpoint in a folder.
func Path(dir, pool string) string { return filepath.Join(dir, pool+".json") }

// Load reads the checkpoint at path. The error wraps os.ErrNotExist if there is
// none, ErrVersion or ErrCorrupt if it is not usable; in each case the director
// starts without.
func Load(path string) (Checkpoint, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Checkpoint{}, fmt.Errorf("reading checkpoint: %w", err)
	}
	c, err := decode(data)
	if err != nil {
		return Checkpoint{}, fmt.Errorf("reading checkpoint %s: %w", path, err)
	}
	return c, nil
}

// checkVersion refuses a file of another version.
func checkVersion(data []byte) error {
	// A director begins its file with the version. Looking for it elsewhere reads all of the file twice more.
	if bytes.HasPrefix(data, fmt.Appendf(nil, `{"version":%d,`, Version)) {
		return nil
	}
	var head struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(data, &head); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if head.Version != Version {
		return fmt.Errorf("%w: it has %d, this program reads %d", ErrVersion, head.Version, Version)
	}
	return nil
}

func decode(data []byte) (Checkpoint, error) {
	if err := checkVersion(data); err != nil {
		return Checkpoint{}, err
	}
	var f file
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&f); err != nil {
		return Checkpoint{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return Checkpoint{}, fmt.Errorf("%w: there is something after its end", ErrCorrupt)
	}
	for _, key := range f.Keys {
		if key.State.Services == nil {
			return Checkpoint{}, fmt.Errorf("%w: key %s has no state", ErrCorrupt, key.Key)
		}
	}
	seen := distinct{}
	for i := range f.Keys {
		if err := f.Keys[i].validate(); err != nil {
			return Checkpoint{}, fmt.Errorf("%w: key %s: %w", ErrCorrupt, f.Keys[i].Key, err)
		}
		if err := seen.add(f.Keys[i].Key); err != nil {
			return Checkpoint{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
	}
	if err := f.validate(); err != nil {
		return Checkpoint{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return f.Checkpoint, nil
}

// distinct are the keys of a checkpoint, each of which is there once.
type distinct map[netstate.Key]struct{}

// add refuses a key that is there already.
func (d distinct) add(key netstate.Key) error {
	if _, twice := d[key]; twice {
		return fmt.Errorf("key %s is there twice", key)
	}
	d[key] = struct{}{}
	return nil
}

// validate refuses what no director writes, in all but the keys.
func (c Checkpoint) validate() error {
	groups := map[int]bool{}
	for _, group := range c.Groups {
		if groups[group.Group] || group.Group < 0 || group.Epoch < 0 {
			return fmt.Errorf("group %d is there twice or has negative numbers", group.Group)
		}
		groups[group.Group] = true
	}
	return nil
}

func (k Key) validate() error {
	if k.Key.Addr.IsValid() == (k.Key.Mark != 0) {
		return errors.New("it needs an address or a mark, and not both")
	}
	for _, check := range k.Checks {
		if check.Destination.Service.Key != k.Key {
			return fmt.Errorf("check %q is of another key", check.Name)
		}
		if err := check.validate(); err != nil {
			return fmt.Errorf("check %q: %w", check.Name, err)
		}
	}
	for _, owner := range k.Owners {
		if owner.Service.Key != k.Key {
			return fmt.Errorf("VirtualServer %s/%s owns a service of another key", owner.Namespace, owner.Name)
		}
	}
	return k.validatePolicies()
}

func (k Key) validatePolicies() error {
	seen := map[netstate.ServiceKey]bool{}
	for _, policy := range k.Policies {
		switch {
		case policy.Service.Key != k.Key:
			return fmt.Errorf("the policy of %s is of another key", policy.Service)
		case seen[policy.Service]:
			return fmt.Errorf("the policy of %s is there twice", policy.Service)
		case policy.DrainTimeout < 0 || policy.SlowStart < 0:
			return fmt.Errorf("the policy of %s has a negative duration", policy.Service)
		}
		seen[policy.Service] = true
	}
	for _, unready := range k.Unready {
		if unready.Destination.Service.Key != k.Key {
			return fmt.Errorf("%s, which is not ready, is of another key", unready.Destination)
		}
	}
	for _, delivered := range k.Delivered {
		if delivered.Pod.Service.Key != k.Key || !delivered.By.IsValid() {
			return fmt.Errorf("%s is of another key, or of no node", delivered.Pod)
		}
	}
	for _, node := range k.Nodes {
		if !node.By.IsValid() || !node.Addr.IsValid() {
			return errors.New("it has a node without an address")
		}
	}
	if slices.Contains(k.Links, "") {
		return errors.New("it has an interface without a name")
	}
	return nil
}

func (c Check) validate() error {
	s := c.Schedule
	switch {
	case !c.Target.Addr.IsValid():
		return errors.New("it has no target address")
	case s.Interval <= 0 || s.Timeout <= 0 || s.RetryInterval <= 0:
		return errors.New("its durations have to be positive")
	case s.FailureThreshold < 1 || s.SuccessThreshold < 1:
		return errors.New("its thresholds have to be positive")
	default:
		return nil
	}
}
