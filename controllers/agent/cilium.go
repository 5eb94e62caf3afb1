package agent

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

const ciliumPollInterval = time.Minute

// ciliumMonitor detects Cilium settings under which the replies of pods bypass conntrack.
type ciliumMonitor struct {
	// problem describes such a setting and its remedy. It is empty if none is known.
	problem  string
	nextPoll time.Time
}

// poll rereads the settings if they are due. An error keeps the previous result, which is initially
// no problem, because most clusters do not run Cilium.
func (m *ciliumMonitor) poll(ctx context.Context, api client.Reader, now time.Time) {
	if now.Before(m.nextPoll) {
		return
	}
	m.nextPoll = now.Add(ciliumPollInterval)
	settings, err := cilium.Settings(ctx, api)
	if err != nil {
		log.FromContext(ctx).Error(err, "Failed to read Cilium's configuration")
		return
	}
	m.problem = cilium.Bypasses(settings)
}
