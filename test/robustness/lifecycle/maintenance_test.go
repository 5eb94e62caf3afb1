//go:build rig

package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// minReadyTime is the minReadySeconds of the chart's DaemonSet of directors.
const minReadyTime = 10 * time.Second

// updateOperator replaces all pods of the operator, as an upgrade does. No connection may end.
func (s *site) updateOperator() {
	s.manager().Replace(s.t)
	for _, m := range s.machines {
		daemons := []*rigtest.Daemon{m.Agent}
		if m.isDirector() {
			daemons = append(daemons, m.Director)
		}
		s.logf("%s gets new pods", m)
		endAfter := s.traffic.allow("", "udp")
		for _, daemon := range daemons {
			daemon.Replace(s.t)
		}
		endAfter(editBound)
		for _, daemon := range daemons {
			daemon.AwaitReady(s.t)
		}
		if m.isDirector() {
			s.wait(minReadyTime)
		}
	}
	s.manager().AwaitReady(s.t)
}

// rebootDirectors reboots one director after the other, by the maintenance guide. Only their own connections may end.
func (s *site) rebootDirectors() {
	if s.oneNode {
		s.rebootNode()
		return
	}
	// The drains would evict these pods. Their successors get connections that last through all reboots.
	workers := slices.DeleteFunc(slices.Clone(s.machines), (*machine).isDirector)
	for i, p := range s.podsWhere(func(p *pod) bool { return p.machine.isDirector() }) {
		s.moveTo(p, workers[i%len(workers)])
	}
	s.awaitBounds()
	s.openConnectionsTo(s.podTargets())
	s.wait(syncTime)
	s.giveDaemonSet()
	for _, m := range s.machines {
		if m.isDirector() {
			s.rebootByGuide(m)
		}
	}
}

// giveDaemonSet makes a DaemonSet the controller of the operator's pods, which kubectl drain would otherwise refuse.
func (s *site) giveDaemonSet() {
	ctx, labels := s.t.Context(), map[string]string{"app.kubernetes.io/name": "lvs-operator"}
	owner := &appsv1.DaemonSet{Namespace: objects.Namespace, Name: fmt.Sprint("operator-", s.next())}
	owner.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	owner.Spec.Template.Labels = labels
	owner.Spec.Template.Spec.Containers = []corev1.Container{{Name: "main", Image: "none"}}
	s.Create(s.t, owner)
	var pods corev1.PodList
	s.must(s.API.List(ctx, &pods, client.InNamespace(objects.Namespace)))
	const patch = `{"metadata":{"ownerReferences":[{"apiVersion":"apps/v1","kind":"DaemonSet","name":%q,"uid":%q,"controller":true}]}}`
	for _, p := range pods.Items {
		s.Patch(s.t, &p, fmt.Sprintf(patch, owner.Name, owner.UID))
	}
}

// rebootByGuide returns as soon as the guide lets the administrator continue.
func (s *site) rebootByGuide(m *machine) {
	s.logf("%s is drained", m)
	endAfter := s.traffic.allow("", "udp")
	// The stand-in for ssh prints the variable that the administrator's shell would keep for the next block.
	output := s.startGuide(maintenanceGuide, "reboot", "NODE="+m.Name+`; ssh() { echo "BOOT_ID=$BOOT_ID"; }`)()
	endAfter(editBound)
	_, bootID, _ := strings.Cut(strings.TrimSpace(output), "BOOT_ID=")

	// The wait begins while the Director still has its status from before the reboot.
	rejoin := s.startGuide(maintenanceGuide, "rejoin", "NODE="+m.Name+" BOOT_ID="+bootID)
	started := s.cutPower(m)
	s.powerOn(m)
	started()
	rejoin()

	synced := meta.FindStatusCondition(m.DirectorStatus(s.t).Conditions, v1alpha1.ConditionConnectionsSynced)
	s.logf("%s has rejoined", m)
	if synced == nil || synced.Reason != v1alpha1.ReasonSynced {
		s.t.Errorf("after the guide's wait, %s has the condition %+v", m, synced)
	}
}
