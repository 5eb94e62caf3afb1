//go:build rig

package lifecycle

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// syncTime lets new connections reach the standby.
const syncTime = 4 * time.Second

// idleConnection sends nothing during an event.
type idleConnection struct {
	net.Conn

	host, pod string
}

// openIdleConnections opens one from each client to each VIP.
func (s *site) openIdleConnections() []idleConnection {
	clear(s.ended)
	hosts := []string{network.Far}
	for _, m := range s.machines {
		hosts = append(hosts, m.Name, m.client.name)
	}
	var all []idleConnection
	for _, host := range hosts {
		for _, v := range s.services {
			for _, vip := range v.vips {
				conn, pod, err := s.traffic.open(host, vip)
				if err != nil {
					s.t.Errorf("connecting from %s between two events: %v", host, err)
					continue
				}
				all = append(all, idleConnection{conn, host, pod})
			}
		}
	}
	return all
}

// checkIdle uses and closes all connections, and describes those that had to survive and did not.
func (s *site) checkIdle(all []idleConnection) []string {
	problems := make([]string, len(all))
	var wg sync.WaitGroup
	for i, c := range all {
		wg.Go(func() {
			defer func() { _ = c.Close() }()
			_, err := request(c, time.Now().Add(connectTimeout))
			if err != nil && !s.ended[c.host] && !s.ended[c.pod] {
				problems[i] = fmt.Sprintf("an idle connection from %s to %s has ended: %v", c.host, c.pod, err)
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(problems, func(problem string) bool { return problem == "" })
}

// mayEndConnections exempts the idle connections to a Service.
func (s *site) mayEndConnections(v *service) {
	for _, p := range s.podsOf(v) {
		s.ended[p.name] = true
	}
}
