// Package v1alpha1 defines the lvs-operator.io API: its types, their validation, and the names of
// conditions, reasons and annotations. Start with VirtualServer and DirectorPool, which users
// write. Director, RealServerNode and AddressClaim are written by the operator.
//
// Comments on types and fields become CRD descriptions; run make generate after changing them. The
// API only grows: an existing field keeps its name, type and meaning, and validation may only
// become less strict.
//
// +kubebuilder:object:generate=true
// +groupName=lvs-operator.io
package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the group and version of every kind in this package.
var GroupVersion = schema.GroupVersion{Group: "lvs-operator.io", Version: "v1alpha1"}

// AddToScheme registers the kinds of this package with a scheme.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion,
		&VirtualServer{}, &VirtualServerList{},
		&DirectorPool{}, &DirectorPoolList{},
		&Director{}, &DirectorList{},
		&RealServerNode{}, &RealServerNodeList{},
		&AddressClaim{}, &AddressClaimList{},
	)
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}
