package main

import (
	"fmt"
	"time"

	_ "golang.org/x/crypto/x509roots/fallback" // The image has no certificate files for an https URL.
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
)

// notifyingRecorder records events and also posts them to the pool's notification URL.
type notifyingRecorder struct {
	events.EventRecorder

	c *cluster
}

// Eventf implements events.EventRecorder.
func (n notifyingRecorder) Eventf(regarding, related runtime.Object, eventtype, reason, action, note string, args ...any) {
	n.EventRecorder.Eventf(regarding, related, eventtype, reason, action, note, args...)
	if reason == "RoleChanged" {
		return // notifyRoleChange has already posted it.
	}
	object, err := meta.Accessor(regarding)
	if err != nil {
		return
	}
	kind, err := apiutil.GVKForObject(regarding, n.c.api.Scheme)
	if err != nil {
		return
	}
	n.c.notifications.Send(notify.Message{
		Time: time.Now(), Pool: n.c.director.PoolName(), Director: n.c.options.node,
		Kind: kind.Kind, Namespace: object.GetNamespace(), Name: object.GetName(),
		Type: eventtype, Reason: reason, Message: fmt.Sprintf(note, args...),
	})
}

// notifyRoleChange posts a role change, like keepalived's notify_master and notify_backup. It works
// without the API server.
func (c *cluster) notifyRoleChange(pool string, t roles.Transition) {
	reason := "Standby"
	if t.Active {
		reason = "Active"
	}
	c.notifications.SendRoleChange(notify.Message{
		Time: t.At, Pool: pool, Director: c.options.node, Kind: "Director", Name: c.options.node,
		Type: "Normal", Reason: reason, Message: fmt.Sprintf("group %d: %s", t.Group, t.Reason),
	})
}
