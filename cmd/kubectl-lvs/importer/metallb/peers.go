package metallb

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

// maxPeers is the limit of a DirectorPool.
const maxPeers = 32

// peer is a BGPPeer.
type peer struct {
	manifest.Object
	myASN, localASN, asn     uint32
	address, source, profile string
	vrf                      string
	port                     uint16
	holdTime                 metav1.Duration
	nodes                    selectors
	multihop, dualStack      bool
	hasPassword              bool
	// entries are its names in the DirectorPool, which has an entry for each node selector.
	entries []string
}

func (r *reader) addPeer(o manifest.Object) {
	p := peer{Object: o}
	var password, ignored any
	var secret struct{ Name, Namespace string }
	var gracefulRestart, disableMP bool
	if !o.ReadSpec(map[string]any{
		"myASN": &p.myASN, "localASN": &p.localASN, "peerASN": &p.asn, "peerAddress": &p.address, "sourceAddress": &p.source, "peerPort": &p.port,
		"holdTime": &p.holdTime, "nodeSelectors": &p.nodes, "bfdProfile": &p.profile, "ebgpMultiHop": &p.multihop, "dualStackAddressFamily": &p.dualStack,
		"password": &password, "passwordSecret": &secret, "enableGracefulRestart": &gracefulRestart, "disableMP": &disableMP,
		"keepaliveTime": &ignored, "connectTime": &ignored, "routerID": &ignored, "vrf": &p.vrf,
	}, r.Report) {
		return
	}
	for field, why := range map[string]string{
		"keepaliveTime": "it is a third of the hold time", "connectTime": "directors retry every 3 s", "routerID": "it is each director's IPv4 address",
	} {
		if _, set := o.Spec[field]; set {
			r.Notef(o.At(field), "spec.%s is not imported: %s", field, why)
		}
	}
	if gracefulRestart {
		r.Warnf(o.At("enableGracefulRestart"), "graceful restart is not imported: the other directors' routes cover a restart; "+
			"with only one director, set bgp.peers[].gracefulRestart instead of bfd")
	}
	p.localASN = cmp.Or(p.localASN, p.myASN)
	p.hasPassword = password != nil && password != "" || secret.Name != ""
	r.peers = append(r.peers, p)
}

func (r *reader) addProfile(o manifest.Object) {
	receive := uint32(300)
	transmit := uint32(300)
	multiplier := uint32(3)
	var echo, passive bool
	if !o.ReadSpec(map[string]any{
		"receiveInterval": &receive, "transmitInterval": &transmit, "detectMultiplier": &multiplier,
		"echoMode": &echo, "echoInterval": new(uint32), "passiveMode": &passive,
	}, r.Report) {
		return
	}
	interval, count := min(max(receive, transmit, 50), 10_000), min(max(multiplier, 2), 50)
	if echo || passive || interval != receive || interval != transmit || count != multiplier {
		r.Warnf(o.Pos, "BFDProfile %s becomes %d times %d ms in both directions, without echo or passive mode", o.Metadata.Name, count, interval)
	}
	r.profiles[o.Metadata.Name] = &v1alpha1.BFD{Interval: metav1.Duration{Duration: time.Duration(interval) * time.Millisecond}, Multiplier: int32(count)}
}

// appendPeer adds a BGPPeer to the settings, or reports why it cannot.
func (r *reader) appendPeer(to *v1alpha1.BGP, p *peer) {
	addr, _ := netip.ParseAddr(p.address)
	source, _ := netip.ParseAddr(p.source)
	nodes, problem := p.nodes.merged(), ""
	switch {
	case p.vrf != "" && p.vrf != "default":
		problem = "it is in a VRF, and directors peer only in the default VRF"
	case manifest.HasVariable(p.address):
		problem = manifest.Unrendered
	case !addr.IsGlobalUnicast() || addr.Zone() != "" || p.source != "" && !source.IsValid():
		problem = "it needs a peerAddress that is not link-local, and its sourceAddress must be valid"
	case min(p.asn, p.localASN) == 0 || max(p.asn, p.localASN) == math.MaxUint32:
		problem = "myASN and peerASN must be from 1 to 4294967294"
	case len(to.Peers)+len(nodes) > maxPeers:
		problem = "a DirectorPool has at most 32 peers"
	}
	if problem != "" {
		r.Errorf(p.Pos, "BGPPeer %s is not imported: %s", p.Metadata.Name, problem)
		return
	}
	to.LocalASN = cmp.Or(to.LocalASN, int64(p.localASN))
	taken := func(name string) bool {
		return slices.ContainsFunc(to.Peers, func(other v1alpha1.BGPPeer) bool { return other.Name == name })
	}
	converted := r.sessionOf(p, model.FreeName(p.Metadata.Name, taken))
	converted.Address = v1alpha1.IPAddress(addr.Unmap().String())
	if to.LocalASN != int64(p.localASN) {
		converted.LocalASN = int64(p.localASN)
	}
	if source.IsValid() {
		converted.SourceNetwork = netip.PrefixFrom(source.Unmap(), source.Unmap().BitLen()).String()
	}
	for i := range nodes {
		converted.Name = model.FreeName(p.Metadata.Name, taken)
		if len(p.nodes) > 0 {
			converted.NodeSelector = &nodes[i]
		}
		to.Peers = append(to.Peers, converted)
		p.entries = append(p.entries, converted.Name)
	}
}

// sessionOf converts the settings of a session. key is the name for its password.
func (r *reader) sessionOf(p *peer, key string) v1alpha1.BGPPeer {
	converted := v1alpha1.BGPPeer{ASN: int64(p.asn), Port: int32(p.port), BFD: r.profiles[p.profile]}
	if p.profile != "" && converted.BFD == nil {
		r.Errorf(p.At("bfdProfile"), "the input has no valid BFDProfile %.60q", p.profile)
	}
	if p.holdTime.Duration == 0 {
		r.Notef(p.Pos, "BGPPeer %s gets the default hold time of 9 s, which is shorter than MetalLB's", p.Metadata.Name)
	} else {
		converted.HoldTime.Duration = min(max(p.holdTime.Round(time.Second), 3*time.Second), 4*time.Minute)
	}
	if converted.HoldTime != p.holdTime {
		r.Warnf(p.At("holdTime"), "the hold time becomes %s", converted.HoldTime.Duration)
	}
	if p.multihop {
		converted.Hops = math.MaxUint8
	}
	if p.dualStack {
		converted.Families = []v1alpha1.BGPFamily{v1alpha1.BGPFamilyIPv4, v1alpha1.BGPFamilyIPv6}
	}
	if p.hasPassword {
		converted.PasswordKey = key
		r.Warnf(p.Pos, "the password is not copied; store it as the key %s of the Secret %s in the operator's namespace",
			key, v1alpha1.BGPSecret)
	}
	return converted
}
