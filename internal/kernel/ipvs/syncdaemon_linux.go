package ipvs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net/netip"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// SyncDaemon configures an IPVS sync daemon. Daemons are kernel threads, at most one per role and
// network namespace, and outlive the process that started them.
type SyncDaemon struct {
	// Interface sends and receives the sync datagrams.
	Interface string
	// ID separates sets of directors on one network. A backup daemon with ID 0 accepts every ID.
	ID uint8
	// Group is a multicast address and Port a UDP port. Zero selects the kernel's default.
	Group netip.Addr
	Port  uint16
	// TTL defaults to 1, which keeps datagrams on the local network.
	TTL uint8
	// MaxLen is the maximum payload in bytes. With 0 the kernel fits datagrams into one frame.
	MaxLen uint16
}

// IP_VS_SYNC_PORT and IP_VS_SYNC_GROUP in net/netfilter/ipvs/ip_vs_sync.c.
const defaultSyncPort = 8848

var defaultSyncGroup = netip.AddrFrom4([4]byte{224, 0, 0, 81})

// syncRole is IP_VS_STATE_MASTER or IP_VS_STATE_BACKUP in linux/ip_vs.h.
type syncRole uint32

const (
	syncMaster syncRole = 1 // sends
	syncBackup syncRole = 2 // receives
)

func (r syncRole) String() string {
	if r == syncMaster {
		return "master"
	}
	return "backup"
}

// Netlink commands and attributes for sync daemons (linux/ip_vs.h).
const (
	cmdNewDaemon = 9
	cmdDelDaemon = 10
	cmdGetDaemon = 11

	attrDaemon = 3 // IPVS_CMD_ATTR_DAEMON

	daemonState     = 1
	daemonInterface = 2
	daemonID        = 3
	daemonMaxLen    = 4
	daemonGroup     = 5
	daemonGroup6    = 6
	daemonPort      = 7 // in host byte order
	daemonTTL       = 8
)

// WithDefaults fills in the kernel's defaults.
func (d SyncDaemon) WithDefaults() SyncDaemon {
	d.Group = cmp.Or(d.Group, defaultSyncGroup)
	d.Port = cmp.Or(d.Port, defaultSyncPort)
	d.TTL = cmp.Or(d.TTL, 1)
	return d
}

// overIPv6 returns the settings with the IPv6 group that stands for their IPv4 group: ff12::e000:51 for
// 224.0.0.81. It is a transient group of link-local scope, with an ID from the dynamic range of RFC 3307.
// Directors of different versions must agree on it.
func (d SyncDaemon) overIPv6() SyncDaemon {
	group := [16]byte{0xff, 0x12}
	copy(group[12:], d.WithDefaults().Group.AsSlice())
	d.Group = netip.AddrFrom16(group)
	return d
}

// matches reports whether a running daemon has these settings.
func (d SyncDaemon) matches(running SyncDaemon) bool {
	d = d.WithDefaults()
	if d.MaxLen == 0 {
		d.MaxLen = running.MaxLen
	}
	return d == running
}

// String formats the settings for messages.
func (d SyncDaemon) String() string {
	return fmt.Sprintf("syncID %d to %s port %d on %s", d.ID, d.Group, d.Port, d.Interface)
}

func (t *Table) syncDaemons(ctx context.Context) (map[syncRole]SyncDaemon, error) {
	replies, err := t.request(ctx, cmdGetDaemon, unix.NLM_F_DUMP, nil)
	if err != nil {
		return nil, fmt.Errorf("listing the sync daemons: %w", err)
	}
	running := map[syncRole]SyncDaemon{}
	for _, reply := range replies {
		role, daemon, err := parseDaemon(reply)
		if err != nil {
			return nil, fmt.Errorf("listing the sync daemons: %w", err)
		}
		running[role] = daemon
	}
	return running, nil
}

func (t *Table) startDaemon(ctx context.Context, role syncRole, d SyncDaemon) error {
	_, err := t.request(ctx, cmdNewDaemon, unix.NLM_F_ACK, d.attributes(role))
	switch {
	case netns.IsErrno(err, unix.EEXIST):
		return fmt.Errorf("starting the %s sync daemon: %w", role, ErrSyncDaemonTaken)
	case netns.IsErrno(err, unix.EINVAL):
		return fmt.Errorf("starting the %s sync daemon: %w", role, ErrSyncRefused)
	case err != nil:
		return fmt.Errorf("starting the %s sync daemon (%s): %w", role, d, err)
	}
	return nil
}

// stopDaemon stops a daemon if it is running.
func (t *Table) stopDaemon(ctx context.Context, role syncRole) error {
	state := nl.NewRtAttr(attrDaemon|unix.NLA_F_NESTED, nil)
	state.AddRtAttr(daemonState, nl.Uint32Attr(uint32(role)))
	_, err := t.request(ctx, cmdDelDaemon, unix.NLM_F_ACK, state)
	if err != nil && !netns.IsErrno(err, unix.ESRCH) {
		return fmt.Errorf("stopping the %s sync daemon: %w", role, err)
	}
	return nil
}

func (d SyncDaemon) attributes(role syncRole) *nl.RtAttr {
	d = d.WithDefaults()
	a := nl.NewRtAttr(attrDaemon|unix.NLA_F_NESTED, nil)
	a.AddRtAttr(daemonState, nl.Uint32Attr(uint32(role)))
	a.AddRtAttr(daemonInterface, nl.ZeroTerminated(d.Interface))
	a.AddRtAttr(daemonID, nl.Uint32Attr(uint32(d.ID)))
	if d.Group.Is6() {
		a.AddRtAttr(daemonGroup6, d.Group.AsSlice())
	} else {
		a.AddRtAttr(daemonGroup, d.Group.AsSlice())
	}
	a.AddRtAttr(daemonPort, nl.Uint16Attr(d.Port))
	a.AddRtAttr(daemonTTL, nl.Uint8Attr(d.TTL))
	if d.MaxLen != 0 {
		a.AddRtAttr(daemonMaxLen, nl.Uint16Attr(d.MaxLen))
	}
	return a
}

// parseDaemon decodes one reply to IPVS_CMD_GET_DAEMON.
func parseDaemon(reply []byte) (syncRole, SyncDaemon, error) {
	var role syncRole
	var daemon SyncDaemon
	if len(reply) < genlHeaderLength {
		return 0, SyncDaemon{}, fmt.Errorf("%w: a reply of %d bytes", netns.ErrUnsupported, len(reply))
	}
	// nl.ParseRouteAttr would read past the end of a truncated reply.
	outer, err := mdnetlink.NewAttributeDecoder(reply[genlHeaderLength:])
	if err != nil {
		return 0, SyncDaemon{}, err
	}
	for outer.Next() {
		if outer.Type() != attrDaemon {
			continue
		}
		outer.Nested(func(inner *mdnetlink.AttributeDecoder) error {
			for inner.Next() {
				if value := inner.Bytes(); inner.Type() == daemonState && len(value) >= 4 {
					role = syncRole(binary.NativeEndian.Uint32(value))
				} else {
					daemon.setAttribute(inner.Type(), value)
				}
			}
			return inner.Err()
		})
	}
	if err := outer.Err(); err != nil {
		return 0, SyncDaemon{}, err
	}
	if role != syncMaster && role != syncBackup {
		return 0, SyncDaemon{}, fmt.Errorf("%w: a reply with state %d", netns.ErrUnsupported, uint32(role))
	}
	return role, daemon, nil
}

// setAttribute decodes one attribute, and ignores it if it is too short.
func (d *SyncDaemon) setAttribute(kind uint16, value []byte) {
	switch {
	case kind == daemonInterface:
		name, _, _ := bytes.Cut(value, []byte{0})
		d.Interface = string(name)
	case kind == daemonID && len(value) >= 4:
		d.ID = uint8(binary.NativeEndian.Uint32(value))
	case kind == daemonMaxLen && len(value) >= 2:
		d.MaxLen = binary.NativeEndian.Uint16(value)
	case kind == daemonGroup && len(value) >= 4:
		d.Group = netip.AddrFrom4([4]byte(value[:4]))
	case kind == daemonGroup6 && len(value) >= 16:
		d.Group = netip.AddrFrom16([16]byte(value[:16]))
	case kind == daemonPort && len(value) >= 2:
		d.Port = binary.NativeEndian.Uint16(value)
	case kind == daemonTTL && len(value) >= 1:
		d.TTL = value[0]
	}
}
