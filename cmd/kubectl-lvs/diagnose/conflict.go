package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// secondInterfaceHint is for a responder that may belong to a director, whose VIP must not be removed.
const secondInterfaceHint = "if that is a director's second interface, keep the VIP, and set net.ipv4.conf.INTERFACE.arp_ignore=1 instead"

// conflict detects answers for the VIP that come from no announcement interface.
func (e *evidence) conflict() (finding, bool) {
	var notes []string
	for i := range e.pool {
		probe := e.probes[directorOn(e.pool[i].Name)]
		for _, mac := range probe.Responders {
			switch node, links := e.ownerOf(mac); {
			case announcesFrom(e.pool, mac):
			case node == "":
				return e.foreignResponder(probe, mac), true
			case e.target.VIP.Is6():
				// Unlike ARP, NDP is answered only by an interface that has the address.
				return failure(CauseAddressConflict, "the interface %s of %s (%s) also answers for the VIP", links[0], node, mac).
					do(remedy.TwoHosts, "Remove the VIP from that interface", remedy.RunOnNode("ip address flush dev "+links[0]+" to "+e.target.VIP.String())), true
			default:
				notes = append(notes, secondInterface(node, links))
			}
		}
		if status := &e.pool[i].Status; len(e.probes) == 0 && reportsConflict(status, e.target.VIP) {
			return e.addressConflict(conditionOf(status.Conditions, v1alpha1.ConditionAddressConflict).Message), true
		}
	}
	slices.Sort(notes)
	const warning = "%s announces the VIP, but clients can also resolve it to a director's second interface, and lose connections"
	// This is no failure, because new connections work through either interface.
	return untested(OK, warning, e.active).with(slices.Compact(notes)...), len(notes) > 0
}

func announcesFrom(pool []v1alpha1.Director, mac string) bool {
	hasMAC := func(link v1alpha1.SecondaryInterface) bool { return link.MAC == mac }
	return slices.ContainsFunc(pool, func(d v1alpha1.Director) bool {
		return d.Status.MAC == mac || slices.ContainsFunc(d.Status.SecondaryInterfaces, hasMAC)
	})
}

// ownerOf returns the director that has a MAC address, or "", and its interfaces with that address.
func (e *evidence) ownerOf(mac string) (node string, links []string) {
	for i := range e.pool {
		if links := e.probes[directorOn(e.pool[i].Name)].Interfaces[mac]; len(links) > 0 {
			return e.pool[i].Name, links
		}
	}
	return "", nil
}

func secondInterface(node string, links []string) string {
	settings := make([]string, len(links))
	for i, link := range links {
		settings[i] = "net/ipv4/conf/" + link + "/arp_ignore=1" // The name of a VLAN can contain a dot.
	}
	return fmt.Sprintf("%s of %s answers ARP for the VIP; run on %[2]s: sysctl -w %s",
		strings.Join(links, " or "), node, strings.Join(settings, " "))
}

func (e *evidence) foreignResponder(probe telemetry.Probe, mac string) finding {
	if i := slices.IndexFunc(probe.Servers, func(s telemetry.ServerProbe) bool { return s.MAC == mac }); i >= 0 && e.target.VIP.Is4() {
		server := probe.Servers[i].Address.Addr()
		return failure(CauseServerAnswersARP, "the real server %s (%s) answers ARP for the VIP, so clients can bypass the directors", server, mac).
			fix(remedy.TwoHosts, "Suppress ARP for addresses on lo, on "+server.String(), suppressARP)
	}
	return e.addressConflict("the host with the MAC address " + mac + " also answers for the VIP")
}

func (e *evidence) addressConflict(observed string) finding {
	f := failure(CauseAddressConflict, "%s", observed)
	lacksInterfaces := func(d v1alpha1.Director) bool { return len(e.probes[directorOn(d.Name)].Interfaces) == 0 }
	if e.target.VIP.Is4() && slices.ContainsFunc(e.pool, lacksInterfaces) {
		f = f.with(secondInterfaceHint)
	}
	return f.fix(remedy.TwoHosts, "Remove the VIP from that host", "ip address flush to %s", e.target.VIP)
}
