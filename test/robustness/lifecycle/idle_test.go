//go:build rig

package lifecycle

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

// idleConnection is one of TestEgress. It sends nothing during an event.
type idleConnection struct {
	net.Conn

	host, pod string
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
		s.mayEnd(p.name)
	}
}
