package director

import (
	"bytes"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
)

// passwordsInterval is how often the Secret is read. A watch would need a cache of its own, which
// every director would have to start, with or without BGP.
const passwordsInterval = 10 * time.Second

// BGPPasswords passes the passwords that BGP peers refer to from v1alpha1.BGPSecret to the director.
// If the Secret is deleted or unreadable, the director keeps its passwords.
type BGPPasswords struct {
	// Live reads the Secret, bypassing the cache.
	Reader, Live client.Reader
	Namespace    string
	// Set receives the passwords by their keys.
	Set func(map[string][]byte)
}

// SetupWithManager starts the controller with the manager.
func (p *BGPPasswords) SetupWithManager(mgr manager.Manager) error {
	secret := enqueue[client.Object](types.NamespacedName{Namespace: p.Namespace, Name: v1alpha1.BGPSecret})
	return builder.ControllerManagedBy(mgr).
		Named("bgppasswords").
		Watches(&v1alpha1.DirectorPool{}, secret, builder.WithPredicates(snapshot.SpecChanged())).
		Complete(p)
}

// Reconcile reads the Secret if any peer needs it.
func (p *BGPPasswords) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	var pools v1alpha1.DirectorPoolList
	if err := p.Reader.List(ctx, &pools, client.UnsafeDisableDeepCopy); err != nil {
		return reconcile.Result{}, fmt.Errorf("listing DirectorPools: %w", err)
	}
	passwords := map[string][]byte{}
	for i := range pools.Items {
		if settings := pools.Items[i].Spec.BGP; settings != nil {
			for _, peer := range settings.Peers {
				passwords[peer.PasswordKey] = nil
			}
		}
	}
	delete(passwords, "")
	if len(passwords) == 0 {
		return reconcile.Result{}, nil
	}
	var secret corev1.Secret
	if err := p.Live.Get(ctx, request.NamespacedName, &secret); err != nil {
		// Returning the error would delay the next attempt by up to 16 minutes.
		log.FromContext(ctx).Error(err, "Failed to read the BGP passwords")
		return reconcile.Result{RequeueAfter: passwordsInterval}, nil
	}
	for key := range passwords {
		// Editors and echo add these.
		passwords[key] = bytes.TrimRight(bytes.TrimPrefix(secret.Data[key], []byte("\ufeff")), "\r\n")
	}
	p.Set(passwords)
	return reconcile.Result{RequeueAfter: passwordsInterval}, nil
}
