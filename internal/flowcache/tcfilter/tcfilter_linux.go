// Package tcfilter attaches the flow cache to the interfaces of the calling thread's network namespace.
// It uses filters of the clsact qdisc, because tcx needs Linux 6.6.
package tcfilter

import (
	"context"
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// Name identifies the filters of all versions.
	Name = "lvs-operator"
	// priority puts the filters after any that another program adds later.
	priority = 0xff4c
)

// ErrForeign means that another program processes a device's packets with tc or eBPF. A hit could
// bypass its policy.
var ErrForeign = errors.New("another program uses tc, tcx or XDP")

var hooks = [...]uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS}

// Programs are the entry points of a flow cache.
type Programs struct{ Ingress, BridgePort, Egress, OwnPods *ebpf.Program }

// on returns a device's programs by hook. With br_netfilter, packets reach a bridge's own ingress hook
// only after prerouting, so its ports look them up.
func (p Programs) on(device netlink.Link) map[uint32]*ebpf.Program {
	switch {
	case device.Attrs().Name == netstate.OwnPodsLink:
		return map[uint32]*ebpf.Program{netlink.HANDLE_MIN_EGRESS: p.OwnPods}
	case device.Attrs().MasterIndex != 0:
		return map[uint32]*ebpf.Program{netlink.HANDLE_MIN_INGRESS: p.BridgePort}
	case device.Type() == "bridge":
		return map[uint32]*ebpf.Program{netlink.HANDLE_MIN_EGRESS: p.Egress}
	default:
		return map[uint32]*ebpf.Program{netlink.HANDLE_MIN_INGRESS: p.Ingress, netlink.HANDLE_MIN_EGRESS: p.Egress}
	}
}

// Attach adds or repairs a device's filters. With ErrForeign, it has removed them.
func Attach(device netlink.Link, programs Programs) error {
	own, others, err := list(device)
	if err != nil {
		return err
	}
	if others > 0 || hasForeignProgram(device) {
		return errors.Join(ErrForeign, Detach(device))
	}
	if len(own) == 0 {
		if err := addQdisc(device); err != nil {
			return err
		}
	}
	for hook, program := range programs.on(device) {
		info, err := program.Info()
		if err != nil {
			return err
		}
		if id, _ := info.ID(); own[hook] == int(id) {
			continue
		}
		if err := netlink.FilterReplace(filter(device, hook, program.FD())); err != nil {
			return fmt.Errorf("adding a filter, which needs the module cls_bpf: %w", err)
		}
	}
	return nil
}

// Detach removes a device's filters. It leaves the qdisc, because removing one drops the queued packets.
func Detach(device netlink.Link) error {
	own, _, err := list(device)
	for hook := range own {
		err = errors.Join(err, netlink.FilterDel(filter(device, hook, -1)))
	}
	return err
}

// Remove is Detach, and also removes the qdisc unless another program uses it.
func Remove(device netlink.Link) error {
	if err := Detach(device); err != nil {
		return err
	}
	if _, others, err := list(device); err != nil || others > 0 {
		return err
	}
	if err := netlink.QdiscDel(clsact(device)); !netns.IsErrno(err, unix.ENOENT, unix.EINVAL, unix.ENODEV) {
		return err
	}
	return nil
}

// RemoveAll calls Remove for each device that has a filter of the cache.
func RemoveAll(ctx context.Context) error {
	devices, err := netns.Dump(ctx, "listing interfaces", netlink.LinkList)
	for _, device := range devices {
		// A kernel that cannot list filters has none.
		if own, _, _ := list(device); len(own) > 0 {
			err = errors.Join(err, Remove(device))
		}
	}
	return err
}

func filter(device netlink.Link, hook uint32, program int) netlink.Filter {
	attrs := netlink.FilterAttrs{LinkIndex: device.Attrs().Index, Parent: hook, Handle: 1, Priority: priority, Protocol: unix.ETH_P_ALL}
	return &netlink.BpfFilter{FilterAttrs: attrs, Fd: program, Name: Name, DirectAction: true}
}

func clsact(device netlink.Link) netlink.Qdisc {
	attrs := netlink.QdiscAttrs{LinkIndex: device.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}
	return &netlink.Clsact{QdiscAttrs: attrs}
}

func addQdisc(device netlink.Link) error {
	existing, err := netlink.QdiscList(device)
	if err != nil {
		return fmt.Errorf("listing qdiscs: %w", err)
	}
	for _, qdisc := range existing {
		switch qdisc.Type() {
		case "clsact":
			return nil
		case "ingress":
			return ErrForeign
		}
	}
	if err := netlink.QdiscAdd(clsact(device)); err != nil {
		return fmt.Errorf("adding a qdisc, which needs the module sch_ingress: %w", err)
	}
	return nil
}

// list returns the program IDs of the cache's filters by hook, and the number of other filters.
func list(device netlink.Link) (own map[uint32]int, others int, err error) {
	own = map[uint32]int{}
	for _, hook := range hooks {
		filters, err := netlink.FilterList(device, hook)
		if err != nil {
			return nil, 0, fmt.Errorf("listing filters: %w", err)
		}
		for _, f := range filters {
			if program, ok := f.(*netlink.BpfFilter); ok && program.Name == Name {
				own[hook] = program.Id
			} else {
				others++
			}
		}
	}
	return own, others, nil
}

func hasForeignProgram(device netlink.Link) bool {
	for _, hook := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
		// The query fails before Linux 6.6, which has no tcx.
		found, err := link.QueryPrograms(link.QueryOptions{Target: device.Attrs().Index, Attach: hook})
		if err == nil && len(found.Programs) > 0 {
			return true
		}
	}
	xdp := device.Attrs().Xdp
	return xdp != nil && xdp.Attached || device.Type() == "netkit"
}
