package realserver

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
)

// The entries of net.ipv4.conf that hold the four ARP sysctls.
const (
	loopbackLink = "lo"
	allLinks     = "all"
)

// Deviation is a difference between the current and the desired state of a host.
type Deviation struct {
	// Subject is a VIP or the name of a sysctl.
	Subject string
	// Found is the current value, and Want the desired one.
	Found, Want string
}

// String describes the deviation in one line.
func (d Deviation) String() string {
	return fmt.Sprintf("%s: %s, should be %s", d.Subject, d.Found, d.Want)
}

// Values of Deviation.Found and Deviation.Want for a VIP.
const (
	present = "on lo"
	absent  = "not on lo"
)

// Settings returns the four sysctls that stop a host from answering ARP for addresses on lo, and
// from using them as ARP senders. The values are arp_ignore=1 and arp_announce=2, unless the
// current value has the same effect.
func Settings(state loopback.RealServerState) []loopback.Setting {
	var settings []loopback.Setting
	for _, link := range []string{loopbackLink, allLinks} {
		for _, name := range []string{sysctl.ARPIgnore, sysctl.ARPAnnounce} {
			settings = append(settings, desiredSetting(state, link, name))
		}
	}
	return settings
}

func desiredSetting(state loopback.RealServerState, link, name string) loopback.Setting {
	s := loopback.Setting{Link: link, Name: name, Value: valueOf(state, link, name)}
	if suppressesARP(s) {
		return s
	}
	s.Value = map[string]int{sysctl.ARPIgnore: 1, sysctl.ARPAnnounce: 2}[s.Name]
	return s
}

// suppressesARP reports whether a value, when it is the effective one, hides the addresses on lo. A
// larger value is not always stricter: arp_ignore=3 answers for global addresses on any interface,
// and undefined values count as 0 (arp_ignore and arp_solicit in net/ipv4/arp.c).
func suppressesARP(s loopback.Setting) bool {
	if s.Name == sysctl.ARPIgnore {
		return s.Value == 1 || s.Value == 2 || s.Value == 8
	}
	return s.Value == 2
}

// valueOf returns 0 for a setting that state lacks.
func valueOf(state loopback.RealServerState, link, name string) int {
	for _, s := range state.Settings {
		if s.Link == link && s.Name == name {
			return s.Value
		}
	}
	return 0
}

// Deviations lists the changes that a host needs to be a real server for the VIPs.
func Deviations(vips []netip.Addr, state loopback.RealServerState) []Deviation {
	var deviations []Deviation
	for _, s := range Settings(state) {
		if now := valueOf(state, s.Link, s.Name); now != s.Value {
			deviations = append(deviations, Deviation{
				Subject: sysctlName(s.Path()), Found: strconv.Itoa(now), Want: strconv.Itoa(s.Value),
			})
		}
	}
	for _, vip := range vips {
		if _, found := onLoopback(vip, state); !found {
			deviations = append(deviations, Deviation{Subject: vip.String(), Found: absent, Want: present})
		}
	}
	for _, vip := range state.Recorded {
		if _, found := onLoopback(vip, state); found && !slices.Contains(vips, vip) {
			deviations = append(deviations, Deviation{Subject: vip.String(), Found: present, Want: absent})
		}
	}
	return deviations
}

// onLoopback finds a VIP on lo and returns its label. IPv6 addresses have none, and yield "lo".
func onLoopback(vip netip.Addr, state loopback.RealServerState) (label string, found bool) {
	for _, a := range state.Addresses {
		if a.Addr == vip && a.Link == loopbackLink {
			return cmp.Or(a.Label, a.Link), true
		}
	}
	return "", false
}

// Conflicts lists the problems that Settings cannot fix and that prevent a host from being a real
// server for the VIPs.
func Conflicts(vips []netip.Addr, state loopback.RealServerState) []string {
	var conflicts []string
	for _, a := range state.Addresses {
		if a.Link != loopbackLink && slices.Contains(vips, a.Addr) {
			conflicts = append(conflicts, fmt.Sprintf(
				"%s is the host's own address on %s: a VIP may only be on lo", a.Addr, a.Link))
		}
	}
	if !slices.ContainsFunc(vips, netip.Addr.Is4) {
		return conflicts
	}
	for _, own := range state.Settings {
		if own.Link == allLinks || own.Link == loopbackLink {
			continue
		}
		// The larger value is the effective one (IN_DEV_MAXCONF in linux/inetdevice.h).
		effective := own
		effective.Value = max(own.Value, desiredSetting(state, allLinks, own.Name).Value)
		if !suppressesARP(effective) {
			conflicts = append(conflicts, fmt.Sprintf(
				"%s = %d exposes the VIPs to ARP on %s: set it to 0", sysctlName(own.Path()), own.Value, own.Link))
		}
	}
	return conflicts
}

// Ready returns the VIPs that are on lo only and hidden from ARP, in their given order.
func Ready(vips []netip.Addr, state loopback.RealServerState) []netip.Addr {
	suppressed := len(Deviations(nil, loopback.RealServerState{Settings: state.Settings})) == 0
	var ready []netip.Addr
	for _, vip := range vips {
		_, found := onLoopback(vip, state)
		// Linux answers NDP only for the addresses of the receiving interface, so an IPv6 VIP on lo is hidden
		// without any sysctl.
		if found && (suppressed || vip.Is6()) && len(Conflicts([]netip.Addr{vip}, state)) == 0 {
			ready = append(ready, vip)
		}
	}
	return ready
}

// Outcome is the result of one check of a host.
type Outcome struct {
	// VIPs are the desired and lingering VIPs that are Ready.
	VIPs []netip.Addr
	// Addresses are the host's sorted addresses on interfaces other than lo.
	Addresses []netip.Addr
	// Problem explains why a desired VIP is not ready. It is empty if all are.
	Problem string
}

func outcome(desired Desired, state loopback.RealServerState, err error) Outcome {
	o := Outcome{VIPs: Ready(slices.Concat(desired.VIPs, desired.Lingering), state)}
	for _, a := range state.Addresses {
		if a.Link != loopbackLink {
			o.Addresses = append(o.Addresses, a.Addr)
		}
	}
	problems := Conflicts(desired.VIPs, state)
	if err != nil {
		problems = append(problems, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	for _, vip := range desired.VIPs {
		if _, found := onLoopback(vip, state); !found && len(problems) == 0 {
			problems = append(problems, Deviation{Subject: vip.String(), Found: absent, Want: present}.String())
		}
	}
	o.Problem = strings.Join(problems, "; ")
	return o
}

// sysctlName converts a path below /proc/sys/net to the name that sysctl(8) uses, in which a dot in an
// interface name becomes a slash.
func sysctlName(path string) string {
	return "net." + strings.NewReplacer("/", ".", ".", "/").Replace(path)
}
