package app

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/webhook"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
)

// usePublicRoots trusts the public CAs where there are no certificate files, as in the image. The package
// x509roots/fallback would do that in an init function, and so also for the agent and the manager.
func usePublicRoots() { x509.SetFallbackRoots(notify.WithPublicRoots(x509.NewCertPool())) }

// notifyingRecorder records events and also posts them to the pool's notification URL.
type notifyingRecorder struct {
	events.EventRecorder

	c *cluster
}

// Eventf implements events.EventRecorder.
func (n notifyingRecorder) Eventf(regarding, related runtime.Object, eventtype, reason, action, note string, args ...any) {
	n.EventRecorder.Eventf(regarding, related, eventtype, reason, action, note, args...)
	if reason == "RoleChanged" {
		return // RoleChanged has already posted it.
	}
	object, err := meta.Accessor(regarding)
	if err != nil {
		return
	}
	kind, err := apiutil.GVKForObject(regarding, n.c.api.Scheme)
	if err != nil {
		return
	}
	var addresses []netip.Addr
	if vs, ok := regarding.(*v1alpha1.VirtualServer); ok {
		for _, key := range plan.Keys(vs) {
			addresses = append(addresses, key.Addr)
		}
	}
	n.c.notifications.Send(notify.Message{
		Time: time.Now(), Pool: n.c.director.PoolName(), Director: n.c.options.node,
		Kind: kind.Kind, Namespace: object.GetNamespace(), Name: object.GetName(),
		Type: eventtype, Reason: reason, Message: fmt.Sprintf(note, args...), Addresses: addresses,
	})
}

// RoleChanged posts a role change, like keepalived's notify_master and notify_backup. It works
// without the API server.
func (c *cluster) RoleChanged(pool string, groups int, t roles.Transition) {
	reason := "Standby"
	if t.Active {
		reason = "Active"
	}
	c.notifications.SendRoleChange(notify.Message{
		Time: t.At, Pool: pool, Director: c.options.node, Kind: "Director", Name: c.options.node,
		Type: "Normal", Reason: reason, Message: fmt.Sprintf("group %d: %s", t.Group, t.Reason),
		ListAddresses: func() []netip.Addr {
			return slices.DeleteFunc(notified{c}.VIPs(), func(vip netip.Addr) bool { return election.GroupOf(vip, groups) != t.Group })
		},
	})
	c.webhook.RoleChanged()
}

// configureNotifications applies a pool's spec.notify, which may be nil.
func (c *cluster) configureNotifications(spec *v1alpha1.Notify) {
	spec = cmp.Or(spec, &v1alpha1.Notify{})
	c.notifications.SetURL(spec.URL)
	c.webhook.Configure(webhook.Options{
		ActiveServers: spec.ActiveServers == v1alpha1.NotifyEnabled,
		StateInterval: spec.StateInterval.Duration,
	})
}

// notified implements webhook.Director.
type notified struct{ *cluster }

func (n notified) PoolName() string { return n.director.PoolName() }

func (n notified) Leads(vip netip.Addr) bool {
	return n.director.Role(n.director.Group(vip)).Leader
}

func (n notified) VIPs() (all []netip.Addr) {
	for _, key := range n.plans.Store.Managed() {
		all = append(all, key.Addr)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all
}

func (n notified) ActiveServers(vip netip.Addr) (all []notify.ActiveServer) {
	key := netstate.Key{Addr: vip}
	desired, _ := n.plans.Plan(key)
	outcome, _ := n.plans.Outcome(key)
	seen := map[types.NamespacedName]bool{}
	for service, owner := range desired.Owners {
		if desired.Policy(service).Floating.Enabled && !seen[owner] {
			seen[owner] = true
			server := desired.ActiveServer(owner, outcome.State, outcome.Decisions)
			all = append(all, notify.ActiveServer{Namespace: owner.Namespace, Name: owner.Name, Address: vip, Server: server})
		}
	}
	return all
}
