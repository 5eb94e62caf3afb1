package service

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// Annotations of other load balancers that are not about the address.
const (
	kubeVIPIgnore      = "kube-vip.io/ignore"
	ciliumSourcePolicy = "service.cilium.io/src-ranges-policy"
)

// dialect lists the Service annotations of one load balancer. If a setting has several names, the
// first takes precedence.
type dialect struct {
	// prefixes match all of the load balancer's annotations.
	prefixes                  []string
	addresses, ranges, shares []string
	// shareWith lists namespaces. If the dialect has this setting, a key is shared with no others.
	shareWith []string
	// harmless are prefixes of the annotations that need no warning: the load balancer's own records,
	// and permissions that always apply here.
	harmless []string
}

// ownDialect is always read, and takes precedence over the others.
var ownDialect = dialect{
	prefixes:  []string{"lvs-operator.io/"},
	addresses: []string{v1alpha1.AnnotationAddresses}, ranges: []string{v1alpha1.AnnotationRange}, shares: []string{v1alpha1.AnnotationShare},
}

// ownSettings are our annotations that users set on a Service, and ownRecords those that the manager writes there.
var (
	ownSettings = []string{
		v1alpha1.AnnotationAddresses, v1alpha1.AnnotationRange, v1alpha1.AnnotationShare,
		v1alpha1.AnnotationBalancing, v1alpha1.AnnotationEgress, v1alpha1.AnnotationForwardingMethod,
	}
	ownRecords = []string{v1alpha1.AnnotationAssignedAddresses, v1alpha1.AnnotationLastGoodBalancing}
)

// isUnknown reports whether an annotation has our prefix, but no meaning on a Service.
func isUnknown(annotation string) bool {
	known := slices.Contains(ownSettings, annotation) || slices.Contains(ownRecords, annotation)
	return !known && hasAnyPrefix(annotation, ownDialect.prefixes)
}

// dialects holds the annotations of other load balancers, by the names in --read-annotations.
var dialects = map[string]dialect{
	"metallb": {
		prefixes:  []string{"metallb.io/", "metallb.universe.tf/"},
		addresses: []string{"metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs"},
		ranges:    []string{"metallb.io/address-pool", "metallb.universe.tf/address-pool"},
		shares:    []string{"metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"},
		harmless:  []string{"metallb.io/ip-allocated-from-pool", "metallb.universe.tf/ip-allocated-from-pool"},
	},
	"kube-vip": {
		prefixes:  []string{"kube-vip.io/"},
		addresses: []string{"kube-vip.io/loadbalancerIPs"},
		harmless:  []string{"kube-vip.io/vipHost", "kube-vip.io/active-endpoint"},
	},
	"cilium": {
		prefixes: []string{
			"lbipam.cilium.io/", "io.cilium/lb-ipam-", "service.cilium.io/", "io.cilium/global-service", "io.cilium/shared-service", "io.cilium/service-affinity",
		},
		addresses: []string{"lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips"},
		shares:    []string{"lbipam.cilium.io/sharing-key", "io.cilium/lb-ipam-sharing-key"},
		shareWith: []string{"lbipam.cilium.io/sharing-cross-namespace", "io.cilium/lb-ipam-sharing-cross-namespace"},
		harmless:  []string{"lbipam.cilium.io/sharing-permit-different-pods", "io.cilium/lb-ipam-sharing-permit-different-pods"},
	},
	"purelb": {
		prefixes:  []string{"purelb.io/"},
		addresses: []string{"purelb.io/addresses"}, ranges: []string{"purelb.io/service-group"}, shares: []string{"purelb.io/allow-shared-ip"},
		harmless: []string{"purelb.io/allocated-", "purelb.io/announcing", "purelb.io/pool-type", "purelb.io/allow-local"},
	},
}

// Dialects returns the names of the load balancers whose annotations can be read, sorted.
func Dialects() []string { return slices.Sorted(maps.Keys(dialects)) }

func hasAnyPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// dialectOf returns the name of the other load balancer that an annotation belongs to, or "".
func dialectOf(annotation string) string {
	for name, d := range dialects {
		if hasAnyPrefix(annotation, d.prefixes) {
			return name
		}
	}
	return ""
}

// isRelevant reports whether the manager reads an annotation of Services, or warns about it.
func isRelevant(annotation string) bool {
	return hasAnyPrefix(annotation, ownDialect.prefixes) || annotation == corev1.AnnotationLoadBalancerSourceRangesKey || dialectOf(annotation) != ""
}

// option is the value of a setting and the annotation that it comes from. Both are empty if it is not set.
type option struct{ annotation, value string }

// foreign reports whether the value comes from an annotation of another load balancer.
func (o option) foreign() bool { return dialectOf(o.annotation) != "" }

// read takes the first of some annotations that has a value, unless the option is already set.
func (o *option) read(service *corev1.Service, annotations []string) {
	for _, name := range annotations {
		if value := strings.TrimSpace(service.Annotations[name]); value != "" && o.value == "" {
			*o = option{name, value}
		}
	}
}

// options are the settings in the annotations of a Service.
type options struct {
	addresses, rangeName, share, shareWith option
	// restricted is set if the sharing key applies only to the namespaces in shareWith and the Service's own.
	restricted bool
}

// optionsOf reads our annotations of a Service, and then those of the enabled dialects.
func optionsOf(service *corev1.Service, enabled []string) options {
	var o options
	all := []dialect{ownDialect}
	for _, name := range enabled {
		all = append(all, dialects[name])
	}
	for _, d := range all {
		o.addresses.read(service, d.addresses)
		o.rangeName.read(service, d.ranges)
		o.share.read(service, d.shares)
		if len(d.shareWith) > 0 && slices.Contains(d.shares, o.share.annotation) {
			o.restricted = true
			o.shareWith.read(service, d.shareWith)
		}
	}
	return o
}

// namespaces returns the other namespaces with which the key is shared, sorted. Nil means all.
func (o options) namespaces() []string {
	names := strings.Fields(strings.ReplaceAll(o.shareWith.value, ",", " "))
	if !o.restricted || slices.Contains(names, "*") {
		return nil
	}
	slices.Sort(names)
	return append([]string{}, slices.Compact(names)...)
}

// honored returns the annotations of other load balancers that are in effect.
func (o options) honored() []string {
	var names []string
	for _, set := range []option{o.addresses, o.rangeName, o.share, o.shareWith} {
		if set.foreign() {
			names = append(names, set.annotation)
		}
	}
	return names
}

func warningf(format string, args ...any) ipam.Problem {
	return ipam.Problem{Reason: ipam.ReasonRequestIgnored, Severity: ipam.Warning, Message: fmt.Sprintf(format, args...)}
}

// maxIgnored limits the annotations of a Service that get a warning of their own.
const maxIgnored = 10

// warnings returns a warning for each annotation of this or another load balancer that has no effect.
func (o options) warnings(service *corev1.Service, enabled []string) []ipam.Problem {
	var ignored []string
	for name, value := range service.Annotations {
		if why := o.whyIgnored(name, strings.TrimSpace(value), enabled); why != "" {
			ignored = append(ignored, fmt.Sprintf("the annotation %s %s", name, why))
		}
	}
	if len(ignored) == 0 {
		return nil
	}
	slices.Sort(ignored)
	if more := len(ignored) - maxIgnored; more > 0 {
		ignored = append(ignored[:maxIgnored], fmt.Sprintf("%d more annotations have no effect", more))
	}
	warnings := make([]ipam.Problem, len(ignored))
	for i, text := range ignored {
		warnings[i] = warningf("%s", text)
	}
	return warnings
}

// whyIgnored returns why an annotation of this or another load balancer has no effect, or "" for any other
// annotation.
func (o options) whyIgnored(name, value string, enabled []string) string {
	owner := dialectOf(name)
	d := dialects[owner]
	switch {
	case isUnknown(name):
		return "has no effect on a Service, which can have " + strings.Join(ownSettings, ", ")
	case owner == "" || value == "" || hasAnyPrefix(name, d.harmless):
		return ""
	case name == kubeVIPIgnore: // This controller handles the Service, so the annotation only excludes kube-vip.
		return ""
	case strings.HasPrefix(name, "kube-vip.io/egress"):
		return "has no effect: kubectl lvs import converts it to " + v1alpha1.AnnotationEgress
	case name == ciliumSourcePolicy && (strings.EqualFold(value, "allow") || strings.EqualFold(value, "deny")):
		return ""
	}
	for _, setting := range []struct {
		names []string
		set   option
	}{{d.addresses, o.addresses}, {d.ranges, o.rangeName}, {d.shares, o.share}, {d.shareWith, o.shareWith}} {
		switch {
		case !slices.Contains(setting.names, name):
		case value == setting.set.value:
			return ""
		case !slices.Contains(enabled, owner):
			return fmt.Sprintf("has no effect: the manager's --read-annotations does not list %s", owner)
		case setting.set.value == "":
			return "has no effect without " + d.shares[0]
		default:
			return "is overridden by " + setting.set.annotation
		}
	}
	return "is not supported and has no effect on this load balancer"
}
