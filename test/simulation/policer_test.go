package simulation

import (
	"sync"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/simulation"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// The announcements of a takeover exhaust the router's limit for ARP, so it misses some probes.
func TestRouterThatLimitsARP(t *testing.T) {
	const vips, framesPerSecond, maxFramesPerVIP = 100, 15, 60
	run(t, "a power cut", simulation.Options{Directors: 2, VIPs: vips}, func(t *testing.T, p *pool, active, _ *node) {
		time.Sleep(45 * time.Second)
		var mu sync.Mutex
		tokens, last, frames := float64(framesPerSecond), time.Now(), 0
		p.Router.SetIngress(func(ethernet.ARP) (*ethernet.ARP, bool) {
			mu.Lock()
			defer mu.Unlock()
			frames++
			tokens, last = min(framesPerSecond, tokens+framesPerSecond*time.Since(last).Seconds()), time.Now()
			if tokens < 1 {
				return nil, false
			}
			tokens--
			return nil, true
		})
		boot := active.PowerOff()
		time.Sleep(45 * time.Second)
		p.Router.SetIngress(nil)
		mu.Lock()
		if frames > vips*maxFramesPerVIP {
			t.Errorf("the router has received %d frames for %d VIPs, so the announcements keep restarting", frames, vips)
		}
		mu.Unlock()
		boot()
		active.Start()
		time.Sleep(5 * time.Second)
	})
}
