//go:build rig

package failover

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	equalHeartbeat = 50 * time.Millisecond
	// rest lets all nodes notice one that has returned.
	rest = 3 * time.Second
)

// system is a load balancer on all nodes of a site.
type system struct {
	id, name string
	// heartbeat is the pool's setting.
	heartbeat time.Duration
	// start returns a function that waits until the system is ready for a fault.
	start func(*testing.T, *site) (settle func())
}

// systems begins with the programs of the flag -previous, if it is set.
func systems() []system {
	all := []system{
		{id: "defaults", name: "ours, defaults", start: startOperator},
		{id: "equal", name: "ours, 50 ms", heartbeat: equalHeartbeat, start: startOperator},
		{id: "peer", name: "keepalived with HAProxy, 50 ms", start: startPeer},
	}
	if flag.Lookup("previous").Value.String() == "" {
		return all
	}
	return append([]system{{id: "baseline", name: "baseline, defaults", start: startBaseline}}, all...)
}

func startBaseline(t *testing.T, s *site) (settle func()) {
	for _, node := range s.Directors {
		node.Director.Program, node.Agent.Program = rigtest.Previous(t, "director"), rigtest.Previous(t, "realserver")
	}
	return startOperator(t, s)
}

var positiveWeight = regexp.MustCompile(`-w [1-9]`)

func startOperator(t *testing.T, s *site) (settle func()) {
	s.Create(t, s.vs)
	for _, node := range s.Directors {
		node.DefaultMetrics = true
		node.Director.Start(t)
		node.Agent.Start(t)
	}
	return func() {
		time.Sleep(rest)
		s.AwaitCandidates(t)
		for _, node := range s.Directors {
			node.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
			if node != s.Holder(t, 0) {
				node.AwaitCondition(t, v1alpha1.ConditionEarlyTakeover, v1alpha1.ReasonReady)
			}
			rigtest.Eventually(t, 2*time.Minute, func() error {
				if rules := rigtest.Sh(t, node.Name, "ipvsadm -Sn"); len(positiveWeight.FindAllString(rules, -1)) != nodes {
					return fmt.Errorf("%s does not use all servers:\n%s", node, rules)
				}
				return nil
			})
		}
	}
}

// vrrpConfig gets the highest priorities that backups can have, which give the fastest takeover.
const vrrpConfig = `vrrp_instance bench {
	version 3
	interface eth0
	virtual_router_id 51
	priority %d
	advert_int %g
	virtual_ipaddress {
		%s
	}
}
`

// proxyConfig tries another server after 100 ms without an answer. Its checks have the timing of the chart's for API servers.
const proxyConfig = `global
	maxconn 200
	nbthread 1
listen bench
	bind :%s
	balance roundrobin
	timeout connect 100ms
	timeout client 1h
	timeout server 1h
	retries 3
	option redispatch 1
	default-server check inter 1s fastinter 200ms fall 2 rise 1
`

func startPeer(t *testing.T, s *site) (settle func()) {
	s.port = "8443" // The API servers have port 6443 of the nodes.
	proxy := fmt.Sprintf(proxyConfig, s.port)
	for i, server := range s.servers {
		proxy += fmt.Sprintf("\tserver server%d %s\n", i, server)
	}
	for i, node := range s.Directors {
		write := func(name, content string) string {
			file := filepath.Join(network.StateDir(node.Name), name)
			rigtest.Must(t, os.WriteFile(file, []byte(content), 0o600))
			return file
		}
		vrrp := write("keepalived.conf", fmt.Sprintf(vrrpConfig, 254-i, equalHeartbeat.Seconds(), s.vip()))
		rigtest.Start(t, node.Name, rigtest.Debian("haproxy", "-db", "-f", write("haproxy.cfg", proxy))...)
		rigtest.Start(t, node.Name, rigtest.Debian("keepalived", "-nlGP", "-f", vrrp, "--pid", vrrp+".pid", "--vrrp_pid", vrrp+".vrrp")...)
	}
	return func() { time.Sleep(rest) }
}
