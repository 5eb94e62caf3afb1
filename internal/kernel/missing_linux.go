package kernel

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// The modules outside of nftables, apart from schedulers.
var (
	moduleIPVS  = ModuleMissing{"ip_vs", "IPVS: the director forwards nothing until the module is loaded on the node"}
	moduleIPVS6 = ModuleMissing{"CONFIG_IP_VS_IPV6", "IPv6: IPv6 VIPs are not forwarded"}
	moduleSCTP  = ModuleMissing{"CONFIG_IP_VS_PROTO_SCTP", "SCTP: SCTP ports are not forwarded"}
	moduleDummy = ModuleMissing{"dummy", "the device that holds the VIPs: the director forwards nothing"}
	moduleVeth  = ModuleMissing{"veth", "the method Node: the director is not ready while a VirtualServer uses it"}
)

func missingNFT(module nft.Module) ModuleMissing {
	return ModuleMissing{string(module), module.Feature()}
}

func missingScheduler(name string, usable map[string]bool) ModuleMissing {
	feature := "scheduler " + name + ": VirtualServers that use it are not forwarded"
	if name == DefaultScheduler && usable[FallbackScheduler] {
		feature = "scheduler " + name + ": VirtualServers that use it are scheduled by " + FallbackScheduler + " instead"
	}
	return ModuleMissing{SchedulerModule(name), feature}
}

// missing lists the modules that are known to be missing, in the order of their names.
func (m *modules) missing(facts Facts) []ModuleMissing {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []ModuleMissing
	if !facts.IPVS {
		all = append(all, moduleIPVS)
	}
	for name, usable := range facts.Schedulers {
		if !usable {
			all = append(all, missingScheduler(name, facts.Schedulers))
		}
	}
	for _, module := range m.nftables {
		all = append(all, missingNFT(module))
	}
	for module, absent := range m.absent {
		if absent {
			all = append(all, module)
		}
	}
	slices.SortFunc(all, func(a, b ModuleMissing) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// note records whether a module was missing when it was last needed.
func (m *modules) note(module ModuleMissing, absent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.absent == nil {
		m.absent = map[ModuleMissing]bool{}
	}
	m.absent[module] = absent
}

// probeNFTables updates the missing modules of nftables. Once the kernel has all of them it is
// not asked again: a module that is in use cannot be unloaded.
func (m *modules) probeNFTables(ctx context.Context, g guard.Guard) error {
	m.mu.Lock()
	complete := m.probed && len(m.nftables) == 0
	m.mu.Unlock()
	if complete {
		return nil
	}
	missing, err := g.MissingModules(ctx)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nftables, m.probed = missing, true
	return nil
}

// missingNFTables returns the result of the last probe, and probes only if there was none. A
// takeover rewrites the guard, and must not wait for the kernel to run modprobe.
func (m *modules) missingNFTables(ctx context.Context, g guard.Guard) (nft.Modules, error) {
	m.mu.Lock()
	probed := m.probed
	m.mu.Unlock()
	if !probed {
		if err := m.probeNFTables(ctx, g); err != nil {
			return nil, err
		}
	}
	return m.knownNFTables(), nil
}

// knownNFTables returns the result of the last probe, if there was one.
func (m *modules) knownNFTables() nft.Modules {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.nftables
}

// addLink creates a device of a kind that a module provides, unless it exists.
func (c *Client) addLink(link netlink.Link, module ModuleMissing) error {
	err := c.route.LinkAdd(link)
	absent := errors.Is(err, unix.EOPNOTSUPP)
	c.modules.note(module, absent)
	switch {
	case absent:
		return module
	case errors.Is(err, unix.EEXIST):
		return nil
	default:
		return err
	}
}

// lacksProtocol reports whether IPVS was built without a protocol.
func (m *modules) lacksProtocol(protocol netstate.Protocol) bool {
	if protocol != netstate.SCTP {
		return false
	}
	absent := ipvsLacksSCTP()
	m.note(moduleSCTP, absent)
	return absent
}

// ipvsLacksSCTP reads the kernel's symbols, once and only when an SCTP service is added. IPVS
// accepts a service of any protocol, and ignores its packets if it was built without that protocol.
var ipvsLacksSCTP = sync.OnceValue(func() bool {
	symbols, err := os.Open("/proc/kallsyms")
	if err != nil {
		return false
	}
	defer symbols.Close() //nolint:errcheck // nothing was written
	return lacksSCTPSymbol(symbols)
})

// lacksSCTPSymbol reports whether a list in the format of /proc/kallsyms has IPVS's function for
// TCP, but not the one for SCTP. A list that has neither proves nothing.
func lacksSCTPSymbol(symbols io.Reader) bool {
	tcp := false
	lines := bufio.NewScanner(symbols)
	for lines.Scan() {
		if bytes.Contains(lines.Bytes(), []byte(" sctp_conn_schedule")) {
			return false
		}
		tcp = tcp || bytes.Contains(lines.Bytes(), []byte(" tcp_conn_schedule"))
	}
	return tcp && lines.Err() == nil
}
