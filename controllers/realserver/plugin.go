package realserver

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/internal/cilium"
)

// pluginLook is how often the network plugin's settings are read.
const pluginLook = time.Minute

// plugin is what is known of the cluster's network plugin.
type plugin struct {
	// problem is why pods' answers would not pass the node's connection tracking, and what
	// helps; empty if they do, as far as is known.
	problem string
	looked  time.Time
}

// look reads the plugin's settings if that was long ago. What cannot be read is taken for
// right: most clusters have no such plugin.
func (p *plugin) look(ctx context.Context, api client.Reader, now time.Time) {
	if !p.looked.IsZero() && now.Sub(p.looked) < pluginLook {
		return
	}
	p.looked = now
	settings, err := cilium.Settings(ctx, api)
	if err != nil {
		log.FromContext(ctx).Error(err, "Reading how Cilium is set up")
		return
	}
	p.problem = cilium.Bypasses(settings)
}
