// Package balancing applies the settings in a Service's annotation lvs-operator.io/balancing to its VirtualServers.
//
// Start with Tracker.Read. settings.go parses the annotation, and overlay.go merges it into a VirtualServer.
// write.go has the API server validate the result in a dry run, applies the further rules of rules.go, and falls
// back to the last good settings. report.go records those settings and the condition on the Service.
// denied.go has the further rules for deniedSources.
package balancing

import (
	"reflect"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
)

// recheckInterval is how often a problem is evaluated and reported again. kubectl describe shows it only
// as an event, and events expire after an hour.
const recheckInterval = 30 * time.Minute

// Tracker remembers the results of writes, so that an unchanged Service causes no request. The manager's cache
// lacks health checks, so they cannot be compared. After a restart, each VirtualServer is evaluated once.
// A Tracker is not safe for concurrent use, but the Declarations of different Services are independent.
type Tracker struct {
	Client client.Client
	Events events.EventRecorder
	Now    func() time.Time

	services map[types.NamespacedName]*Declaration
}

// Declaration is the balancing that one Service declares.
type Declaration struct {
	tracker *Tracker
	uid     types.UID
	// text is the annotation, or empty if the Service declares nothing. lastGood is its last accepted value.
	text, lastGood string
	facts          Facts
	// results has the last write of each VirtualServer by name, for this text and these facts.
	results map[string]result
	// event identifies the last event, which was recorded at eventTime.
	event     string
	eventTime time.Time
	// records are the writes of the annotation of last good settings.
	records annotation.Writes
}

// result is the outcome of a write to a VirtualServer.
type result struct {
	version serverVersion
	at      time.Time
	// mistake is why the text was refused, or empty. The write then used lastGood.
	mistake, lastGood string
	// ignored is the result of withoutEffect.
	ignored string
	// limitGap is the result of conditions.LimitGap for the Service's own settings.
	limitGap string
}

// serverVersion changes with each edit of a VirtualServer that can affect the declared fields.
type serverVersion struct {
	uid        types.UID
	generation int64
	fields     string
}

func versionOf(vs *v1alpha1.VirtualServer) serverVersion {
	return serverVersion{vs.UID, vs.Generation, vs.Annotations[v1alpha1.AnnotationDeclaredFields]}
}

// IsAnnotation reports whether an annotation of a Service holds settings. Such a value has its own size limit.
func IsAnnotation(name string) bool {
	return name == v1alpha1.AnnotationBalancing || name == v1alpha1.AnnotationLastGoodBalancing
}

// Clip shortens a value that exceeds MaxBytes to the least that still does.
func Clip(text string) string {
	if len(text) <= MaxBytes+1 {
		return text
	}
	return strings.Clone(text[:MaxBytes+1])
}

// Declares reports whether a Service has the annotation.
func Declares(service *corev1.Service) bool {
	return service.Annotations[v1alpha1.AnnotationBalancing] != ""
}

// Read returns the Declaration of a Service that the manager handles. It is valid until the next call for that Service.
func (t *Tracker) Read(service *corev1.Service, facts Facts) *Declaration {
	name := client.ObjectKeyFromObject(service)
	if !Declares(service) {
		t.Forget(name)
		return &Declaration{tracker: t, results: map[string]result{}}
	}
	d := t.services[name]
	if d == nil || d.uid != service.UID {
		d = &Declaration{tracker: t, uid: service.UID}
		if t.services == nil {
			t.services = map[types.NamespacedName]*Declaration{}
		}
		t.services[name] = d
	}
	if text := Clip(service.Annotations[v1alpha1.AnnotationBalancing]); text != d.text || !reflect.DeepEqual(facts, d.facts) {
		d.text = text
		d.facts = facts
		d.results = map[string]result{}
	}
	d.lastGood = Clip(service.Annotations[v1alpha1.AnnotationLastGoodBalancing])
	return d
}

// Forget frees the state of a Service that is deleted or no longer handled.
func (t *Tracker) Forget(name types.NamespacedName) { delete(t.services, name) }

// Outdated reports whether a VirtualServer, which may be from the cache, needs a Write.
func (d *Declaration) Outdated(vs *v1alpha1.VirtualServer) bool {
	if d.text == "" {
		return versionOf(vs).fields != ""
	}
	last, found := d.results[vs.Name]
	if !found || last.version != versionOf(vs) {
		return true
	}
	return last.mistake != "" && (last.lastGood != d.lastGood || d.tracker.Now().Sub(last.at) >= recheckInterval)
}
