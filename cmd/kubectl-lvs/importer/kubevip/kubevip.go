// Package kubevip reads kube-vip's static pods and DaemonSets, the ConfigMap of its cloud provider, and the
// Services that request addresses from it.
package kubevip

import (
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

const defaultClass = "kube-vip.io/kube-vip-class"

// Options are the facts that kube-vip's objects do not contain.
type Options struct {
	// Ranges are further addresses for the Services of all namespaces.
	Ranges []v1alpha1.AddressRange
	// PodNetworks replace those of kube-vip's egress settings.
	PodNetworks []v1alpha1.AddressRange
	// MetalLB holds the rules for the pools of a MetalLB in the same input.
	MetalLB []v1alpha1.AllowRule
}

type reader struct {
	source.Report
	options Options
	objects []manifest.Object
	// read holds the objects that belong to kube-vip.
	read   map[manifest.ID]bool
	config model.Config
	// controlPlane and services are the first containers that have these features.
	controlPlane, services *settings
	// configMaps are the names that the cloud provider reads.
	configMaps []string
}

// Read converts kube-vip's objects, and returns the others. The Config is nil if no object is kube-vip's.
func Read(objects []manifest.Object, options Options, report source.Report) (*model.Config, []manifest.Object) {
	r := reader{Report: report, options: options, objects: objects, read: map[manifest.ID]bool{}, configMaps: []string{"kubevip", "plndr"}}
	for _, o := range objects {
		r.addWorkload(o)
	}
	r.readRanges(slices.DeleteFunc(slices.Clone(options.Ranges), r.inMetalLBPool))
	first := slices.IndexFunc(objects, func(o manifest.Object) bool { return r.read[o.ID()] })
	if first < 0 {
		return nil, objects
	}
	r.config.Pos = objects[first].Pos
	if r.services == nil && len(r.config.Pool.Allow) > 0 {
		r.config.Chart.WithoutClass = true
		r.config.Chart.ExtraClasses = []string{defaultClass}
		r.Warnf(r.config.Pos, "the input has no kube-vip with svc_enable; assuming that one announces Services by ARP, with its default class")
	}
	r.readServices()
	r.reportServices()
	r.setAnnouncements()
	return &r.config, slices.DeleteFunc(slices.Clone(objects), func(o manifest.Object) bool { return r.read[o.ID()] })
}

var (
	// program matches the last element of an image's name, such as kube-vip-iptables or mirrored-kube-vip.
	program  = regexp.MustCompile(`^([\w-]*-)?kube-vip(-iptables)?([:@]|$)`)
	provider = regexp.MustCompile(`(kube-vip|plndr)-cloud-(provider|controller)`)
	mention  = regexp.MustCompile(`kube-vip`)
)

func (r *reader) addWorkload(o manifest.Object) {
	pod, err := o.Pod()
	if err != nil && o.Contains(mention) {
		r.read[o.ID()] = true
		r.Errorf(o.Pos, "%s %.60q is not imported: %v", o.Kind, o.Metadata.Name, err)
		return
	}
	for _, c := range pod.Containers {
		switch {
		case provider.MatchString(c.Image) || provider.MatchString(c.Name):
			r.read[o.ID()] = true
			r.addProvider(r.settingsOf(o, c))
		case program.MatchString(path.Base(c.Image)) || program.MatchString(c.Name) || slices.ContainsFunc(c.Env, isFeature):
			r.read[o.ID()] = true
			s := r.settingsOf(o, c)
			s.restricted = o.Kind == "Pod" || len(pod.NodeSelector.Content)+len(pod.Affinity.Content) > 0
			r.addContainer(s)
		}
	}
}

func isFeature(v manifest.EnvVar) bool {
	return v.Name.Value == "cp_enable" || v.Name.Value == "svc_enable"
}

func (r *reader) addProvider(s *settings) {
	if name := s.text("KUBEVIP_CONFIG_MAP"); name != "" {
		r.configMaps = []string{name}
	}
	if s.enabled("KUBEVIP_ENABLE_LOADBALANCERCLASS") {
		r.Warnf(s.pos, "the cloud provider assigns addresses only to its class; "+
			"set services.withoutClass=false if another load balancer handles the Services without a class")
	}
}

func (r *reader) addContainer(s *settings) {
	// Early versions have a command for each feature.
	controlPlane := s.enabled("cp_enable") || s.command == "start"
	services := s.enabled("svc_enable") || s.command == "service"
	if !controlPlane && !services {
		r.Errorf(s.pos, "kube-vip is not imported: it has neither cp_enable nor svc_enable; "+
			"instead of a patch, import the output of kustomize build or kubectl get")
		return
	}
	if s.enabled("bgp_enable") {
		r.addBGP(s)
	}
	if controlPlane {
		r.addControlPlane(s)
	}
	if services {
		r.addClasses(s)
		s.has(podCIDRVariable) // readEgress reads it later.
	}
	s.reportUnread()
}

func (r *reader) addControlPlane(s *settings) {
	name := "address"
	if s.text("vip_address") != "" && s.text(name) == "" {
		name = "vip_address"
	}
	at, chart := s.at(name), &r.config.Chart
	first, others, _ := strings.Cut(s.text(name), ",")
	addr, _ := netip.ParseAddr(strings.TrimSpace(first))
	port := int32(s.number("port", model.APIServerPort, 1, 65535))
	if balanced := int32(s.number("lb_port", model.APIServerPort, 1, 65535)); s.enabled("lb_enable") && balanced != port {
		r.Acceptablef(s.at("lb_port"), "lb_port",
			"lb_port is not imported: the VIP uses the API servers' own port; change kubeconfigs from %d to %d",
			balanced, port)
	}
	switch {
	case first == "" && s.has(name):
		return // text has reported why the value is unknown.
	case !addr.IsGlobalUnicast() || addr.Is4In6() || addr.Zone() != "":
		r.Errorf(at, "the API server's VIP %.60q is not imported: set the chart value controlPlane.address to a fixed IP address", first)
		return
	case r.controlPlane == nil:
		r.controlPlane = s
		chart.ControlPlane = addr
		chart.ControlPlanePort = port
		chart.ControlPlanePos = at
		r.Warnf(at, "the API server's VIP forwards only port %d; "+
			"add other ports of the nodes that clients reach through it, such as RKE2's 9345, to controlPlane.extraPorts", port)
	case chart.ControlPlane != addr || chart.ControlPlanePort != port || r.controlPlane.mode() != s.mode():
		r.Errorf(at, "this VIP for the API server is not imported: its address, port or mode differs from %s", chart.ControlPlanePos)
	}
	if others != "" {
		r.Acceptablef(at, "further-addresses", "%.60q is not imported: controlPlane.address takes one address", others)
	}
}

func (r *reader) addClasses(s *settings) {
	if r.services == nil {
		r.services = s
	} else if r.services.mode() != s.mode() {
		r.Acceptablef(s.pos, "different-modes",
			"this mode is not imported: all Services get that of %s; bgp.ranges sets it for each range", r.services.pos)
	}
	class := defaultClass
	if _, set := s.values["lb_class_name"]; set {
		class = s.text("lb_class_name")
	}
	withoutClass := !s.enabled("lb_class_only")
	if s.text("lb_class_legacy_handling") != "" && !s.enabled("lb_class_legacy_handling") {
		withoutClass = class == ""
	}
	chart := &r.config.Chart
	chart.WithoutClass = chart.WithoutClass || withoutClass
	if class != "" {
		chart.ExtraClasses = append(chart.ExtraClasses, class)
	}
}

// reportServices reports what the input leaves open about Services.
func (r *reader) reportServices() {
	switch {
	case r.services == nil:
	case len(r.rules()) == 0:
		r.Needf(r.services.at("svc_enable"), source.Flag{Name: "range", Value: "FIRST-LAST"},
			"kube-vip also announces Services, which lose their addresses if you remove it now; "+
				"the input has no valid range for them: import the ConfigMap kubevip or the Services, or add --range")
	case r.services.restricted && r.controlPlane == nil:
		r.Warnf(r.services.pos, "kube-vip's choice of nodes is not imported; to keep it, label those nodes lvs-operator.io/director=true")
	}
}
