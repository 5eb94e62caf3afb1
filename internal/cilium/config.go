package cilium

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Config is Cilium's ConfigMap in its default namespace.
var Config = types.NamespacedName{Namespace: metav1.NamespaceSystem, Name: "cilium-config"}

const (
	// bindingName is the ClusterRoleBinding that Cilium's chart creates for its agent.
	bindingName = "cilium"
	// maxValueBytes exceeds every valid value of the settings that this package reads.
	maxValueBytes = 16
)

// Settings returns Cilium's settings, or none in a cluster without Cilium.
func Settings(ctx context.Context, reader client.Reader) (map[string]string, error) {
	name, err := locate(ctx, reader)
	if err != nil {
		return nil, err
	}
	var config corev1.ConfigMap
	if err := reader.Get(ctx, name, &config); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading Cilium's ConfigMap %s: %w", name, err)
	}
	return config.Data, nil
}

// IsConfig reports whether an event of a ConfigMap can change the result of Settings.
func IsConfig(ctx context.Context, reader client.Reader, config client.Object) bool {
	name, err := locate(ctx, reader)
	return err != nil || name == client.ObjectKeyFromObject(config)
}

// locate finds Cilium's ConfigMap. Any tenant can create a ConfigMap of that name, so the namespace comes from a
// cluster-scoped object. Forbidden means that this program was updated before its ClusterRole.
func locate(ctx context.Context, reader client.Reader) (types.NamespacedName, error) {
	var binding rbacv1.ClusterRoleBinding
	err := reader.Get(ctx, types.NamespacedName{Name: bindingName}, &binding)
	if client.IgnoreNotFound(err) != nil && !apierrors.IsForbidden(err) {
		return types.NamespacedName{}, fmt.Errorf("reading Cilium's ClusterRoleBinding: %w", err)
	}
	for _, subject := range binding.Subjects {
		if subject.Kind == rbacv1.ServiceAccountKind {
			return types.NamespacedName{Namespace: subject.Namespace, Name: Config.Name}, nil
		}
	}
	return Config, nil
}

// CacheOptions restricts a cache to the objects that Settings reads. The RBAC rules allow no wider watch.
func CacheOptions() map[client.Object]cache.ByObject {
	return map[client.Object]cache.ByObject{
		&rbacv1.ClusterRoleBinding{}: {Field: fields.OneTermEqualSelector("metadata.name", bindingName)},
		&corev1.ConfigMap{}:          {Field: fields.OneTermEqualSelector("metadata.name", Config.Name), Transform: trimConfig},
	}
}

// trimConfig keeps only the settings that this package reads, because tenants' ConfigMaps are cached too.
func trimConfig(object any) (any, error) {
	config, ok := object.(*corev1.ConfigMap)
	if !ok {
		return object, nil
	}
	trimmed := &corev1.ConfigMap{
		Namespace: config.Namespace, Name: config.Name, UID: config.UID, ResourceVersion: config.ResourceVersion,
		Data: map[string]string{},
	}
	for _, key := range []string{bpfMasquerade, ipv4Masquerade, noConntrack, legacyRouting, proxyReplacement} {
		if value, set := config.Data[key]; set && len(value) <= maxValueBytes {
			trimmed.Data[key] = value
		}
	}
	return trimmed, nil
}
