package diagnose

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// senders returns the addresses for which the active director evaluates its firewall. Without a client, the
// address of the directors' network stands for their neighbors: only a rule for the whole network admits it.
func (e *evidence) senders() telemetry.Senders {
	var senders telemetry.Senders
	pool := e.state.Pool(e.vs.Spec.DirectorPoolName)
	for i := range pool {
		for _, own := range addressesOf(&pool[i], e.target.VIP) {
			senders.Directors = append(senders.Directors, own.Addr())
			if !senders.Client.IsValid() || own.Contains(e.target.VIP) {
				senders.Client = own.Masked().Addr()
			}
		}
	}
	senders.Client = cmp.Or(e.client, senders.Client)
	return senders
}

// addressesOf returns a director's addresses of a VIP's family.
func addressesOf(d *v1alpha1.Director, vip netip.Addr) (addresses []netip.Prefix) {
	texts := slices.Clone(d.Status.Addresses)
	for _, link := range d.Status.SecondaryInterfaces {
		texts = append(texts, link.Addresses...)
	}
	for _, text := range texts {
		if own, _ := netip.ParsePrefix(text); own.Addr().BitLen() == vip.BitLen() {
			addresses = append(addresses, own)
		}
	}
	return addresses
}

// chainFor returns the active director's chain that drops a source, or nil. Unless the director has evaluated
// that source, the result is for a client that no rule names.
func (e *evidence) chainFor(source netip.Addr) (chain *telemetry.Chain, evaluated bool) {
	probe := e.probes[directorOn(e.active)]
	chain, evaluated = probe.FirewallFor[source]
	if evaluated {
		return chain, true
	}
	return probe.Firewall, false
}

// chainForStandby is chainFor for the source of a standby's probes.
func (e *evidence) chainForStandby(node string) (chain *telemetry.Chain, evaluated bool) {
	var addresses []netip.Prefix
	if i := slices.IndexFunc(e.pool, func(d v1alpha1.Director) bool { return d.Name == node }); i >= 0 {
		addresses = addressesOf(&e.pool[i], e.target.VIP)
	}
	if len(addresses) == 0 {
		return e.chainFor(netip.Addr{})
	}
	besideVIP := slices.IndexFunc(addresses, func(own netip.Prefix) bool { return own.Contains(e.target.VIP) })
	return e.chainFor(addresses[max(besideVIP, 0)].Addr())
}

// mayDropOwnProbe reports whether IPVS can send a standby's probe back to it, because it has a server. A director
// drops incoming packets that have its own address as the source, so a missing reply then shows no fault.
func (e *evidence) mayDropOwnProbe(standby *v1alpha1.Director) bool {
	isServer := func(own netip.Prefix) bool {
		return slices.ContainsFunc(e.port.Servers, func(s telemetry.Server) bool { return s.Weight > 0 && s.Address.Addr() == own.Addr() })
	}
	chain, _ := e.chainForStandby(standby.Name)
	return e.passesFirewall(chain) && slices.ContainsFunc(addressesOf(standby, e.target.VIP), isServer)
}

// sharesNATNetwork reports whether a standby probes from the network of a server with NAT. Such a probe can
// get no reply although all clients do, because only those on that network are masqueraded. It still counts if they fail too,
// and if all clients are masqueraded.
func (e *evidence) sharesNATNetwork(standby *v1alpha1.Director) bool {
	hasServer := func(own netip.Prefix) bool {
		isNeighbor := func(s telemetry.Server) bool { return own.Contains(s.Address.Addr()) }
		return own.Contains(e.target.VIP) && slices.ContainsFunc(e.port.Servers, isNeighbor)
	}
	masquerades := e.vs.Spec.NAT != nil && e.vs.Spec.NAT.ClientAddress == v1alpha1.ClientAddressMasqueraded
	neighborsFail := slices.ContainsFunc(e.probes[directorOn(e.active)].Servers, func(s telemetry.ServerProbe) bool {
		return stalls(s.OnLink)
	})
	if masquerades || neighborsFail {
		return false
	}
	chain, _ := e.chainForStandby(standby.Name)
	usesNAT := e.vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodNAT
	return usesNAT && e.passesFirewall(chain) && slices.ContainsFunc(addressesOf(standby, e.target.VIP), hasServer)
}

// drops reports whether a chain was found by its rules, and is more than a suspect.
func drops(chain *telemetry.Chain) bool { return chain != nil && !chain.Unreadable }
