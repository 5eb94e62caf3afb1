package main

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// TestConstantsOf0305ef6KeepTheirValues has the constants that were added after the first release.
func TestConstantsOf0305ef6KeepTheirValues(t *testing.T) {
	for _, constant := range []struct{ got, want string }{
		{string(v1alpha1.ForwardingMethodClusterProxy), "ClusterProxy"},
		{string(v1alpha1.ForwardingMethodNode), "Node"},
		{string(v1alpha1.HTTPMethodGet), "GET"},
		{string(v1alpha1.HTTPMethodHead), "HEAD"},
		{string(v1alpha1.HTTPMethodOptions), "OPTIONS"},
		{string(v1alpha1.HealthCheckDNS), "DNS"},
		{string(v1alpha1.HealthCheckGRPC), "GRPC"},
		{string(v1alpha1.HealthCheckHTTP), "HTTP"},
		{string(v1alpha1.HealthCheckICMP), "ICMP"},
		{string(v1alpha1.HealthCheckRealServer), "RealServer"},
		{string(v1alpha1.HealthCheckSMTP), "SMTP"},
		{string(v1alpha1.HealthCheckUDP), "UDP"},
		{string(v1alpha1.HealthCheckVirtualAddress), "VirtualAddress"},
		{string(v1alpha1.InternalClientsClusterProxy), "ClusterProxy"},
		{string(v1alpha1.InternalClientsDirectors), "Directors"},
		{string(v1alpha1.KubeProxyIPTables), "iptables"},
		{string(v1alpha1.KubeProxyIPVS), "ipvs"},
		{string(v1alpha1.KubeProxyNFTables), "nftables"},
		{string(v1alpha1.ServicesAutomatic), "Automatic"},
		{string(v1alpha1.ServicesNever), "Never"},
		{string(v1alpha1.ServicesOnRequest), "OnRequest"},
		{string(v1alpha1.UDPReplyOptional), "Optional"},
		{string(v1alpha1.UDPReplyRequired), "Required"},
		{string(v1alpha1.WhenAllFailOverrule), "Overrule"},
		{string(v1alpha1.WhenAllFailStop), "Stop"},
		{v1alpha1.AnnotationAddresses, "lvs-operator.io/addresses"},
		{v1alpha1.AnnotationAssignedAddresses, "lvs-operator.io/assigned-addresses"},
		{v1alpha1.AnnotationChosenDirector, "lvs-operator.io/chosen-director"},
		{v1alpha1.AnnotationForwardingMethod, "lvs-operator.io/forwarding-method"},
		{v1alpha1.AnnotationRange, "lvs-operator.io/range"},
		{v1alpha1.AnnotationShare, "lvs-operator.io/share"},
		{v1alpha1.ConditionAddressReady, "lvs-operator.io/AddressReady"},
		{v1alpha1.ConditionConnectionsTracked, "ConnectionsTracked"},
		{v1alpha1.LabelService, "lvs-operator.io/service"},
		{v1alpha1.LoadBalancerClass, "lvs-operator.io/lvs"},
		{v1alpha1.ReasonAddressOutsideRange, "AddressOutsideRange"},
		{v1alpha1.ReasonAnnounced, "Announced"},
		{v1alpha1.ReasonAnswersLost, "AnswersLost"},
		{v1alpha1.ReasonChecksOverruled, "ChecksOverruled"},
		{v1alpha1.ReasonConnectionsTracked, "ConnectionsTracked"},
		{v1alpha1.ReasonDroppedBeforeIPVS, "DroppedBeforeIPVS"},
		{v1alpha1.ReasonGuardDisabled, "GuardDisabled"},
		{v1alpha1.ReasonNotAnnounced, "NotAnnounced"},
		{v1alpha1.ReasonOwnNetworkStack, "OwnNetworkStack"},
		{v1alpha1.ReasonTrackingTableFull, "TrackingTableFull"},
	} {
		if constant.got != constant.want {
			t.Errorf("%q was %q", constant.got, constant.want)
		}
	}
}
