package director

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
)

const (
	// KeysSecret is the Secret in the operator's namespace with the gossip keys of all pools. There
	// is only one, so that RBAC can limit directors to it by name.
	KeysSecret = "lvs-gossip"
	// KeysEntry is the Secret's data key. See keylist.Parse for the format.
	KeysEntry = "keys"
	// reasonKeysInvalid means that the gossip keys cannot be parsed, so directors keep their current ones.
	//   - Event (Secret)
	reasonKeysInvalid = "GossipKeysInvalid"
)

// KeyReceiver is the local director.
type KeyReceiver interface {
	// SetGossipKeys sets all keys, newest first.
	SetGossipKeys(keys [][]byte)
}

// GossipKeys passes the keys in the Secret to the director, and ignores invalid contents. The first
// director creates the Secret. After that the administrator owns it, and edits it to rotate keys.
type GossipKeys struct {
	Client    client.Client
	Namespace string
	Director  KeyReceiver
	Events    events.EventRecorder
}

// KeysCache restricts a cache of Secrets to KeysSecret.
func KeysCache(namespace string) cache.ByObject {
	return cache.ByObject{
		Namespaces: map[string]cache.Config{
			namespace: {FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, KeysSecret)},
		},
		Transform: cache.TransformStripManagedFields(),
	}
}

// SetupWithManager starts the controller with the manager.
func (k *GossipKeys) SetupWithManager(mgr manager.Manager) error {
	secret := enqueue[client.Object](types.NamespacedName{Namespace: k.Namespace, Name: KeysSecret})
	// A missing Secret causes no event, so pools trigger its creation.
	return builder.ControllerManagedBy(mgr).
		Named("gossipkeys").
		Watches(&corev1.Secret{}, secret, builder.WithPredicates(named(KeysSecret))).
		Watches(&v1alpha1.DirectorPool{}, secret, builder.WithPredicates(snapshot.SpecChanged())).
		Complete(k)
}

// Reconcile passes the keys to the director, or creates the Secret.
func (k *GossipKeys) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	var secret corev1.Secret
	err := k.Client.Get(ctx, types.NamespacedName{Namespace: k.Namespace, Name: KeysSecret}, &secret)
	if apierrors.IsNotFound(err) {
		return reconcile.Result{}, k.create(ctx)
	}
	if err != nil {
		return reconcile.Result{}, fmt.Errorf("reading Secret %s: %w", KeysSecret, err)
	}
	keys, err := keylist.Parse(secret.Data[KeysEntry])
	if err != nil {
		k.Events.Eventf(&secret, nil, corev1.EventTypeWarning, reasonKeysInvalid, "Read",
			"%s: %v; directors keep using their current keys until you correct this Secret, or delete it to get a new key", KeysEntry, err)
		// Only an edit can fix this, and that causes an event.
		return reconcile.Result{}, reconcile.TerminalError(fmt.Errorf("reading %s of Secret %s: %w", KeysEntry, KeysSecret, err))
	}
	k.Director.SetGossipKeys(keys)
	return reconcile.Result{}, nil
}

// create creates the Secret. If another director wins the race, its Secret causes an event.
func (k *GossipKeys) create(ctx context.Context) error {
	secret := &corev1.Secret{
		Namespace: k.Namespace, Name: KeysSecret,
		Labels: map[string]string{"app.kubernetes.io/name": "lvs-operator", ComponentLabel: ComponentDirector},
		Data:   map[string][]byte{KeysEntry: keylist.Format([][]byte{keylist.NewKey()})},
	}
	if err := k.Client.Create(ctx, secret); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("creating Secret %s: %w", KeysSecret, err)
	}
	return nil
}
