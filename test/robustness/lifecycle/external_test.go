//go:build rig

package lifecycle

import (
	"fmt"
	"net"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	// checkPort is separate, so that a server can fail its check and keep answering.
	checkPort = podPort + 1
	// checkTime is the longest time that the health check takes to fail.
	checkTime = 4 * time.Second
	// drainTimeout is the external services' drain.timeout.
	drainTimeout = 6 * time.Second
)

// externalHost is a real server outside the cluster.
type externalHost struct {
	name string
	// addresses has one for each family.
	addresses []string
}

var (
	drHosts  = []externalHost{{network.RS1, []string{rigtest.RS1IP, rigtest.RS1IPv6}}, {network.RS2, []string{rigtest.RS2IP, rigtest.RS2IPv6}}}
	natHosts = []externalHost{{"nat1", []string{"10.70.0.11", "fd00:70::11"}}, {"nat2", []string{"10.70.0.12", "fd00:70::12"}}}
)

// externalService has a VirtualServer for each family, which forwards to two external hosts.
type externalService struct {
	name string
	// number is the last part of its VIPs.
	number     int
	nat        bool
	persistent bool
	// quiesces selects onFailure Quiesce, or with BGP the scheduler mh.
	quiesces bool
}

var externalServices = []externalService{
	{name: "dr", number: 230},
	{name: "nat", number: 231, nat: true},
	{name: "dr-persistent", number: 232, persistent: true},
	{name: "nat-persistent", number: 233, nat: true, persistent: true},
	{name: "dr-quiesce", number: 234, quiesces: true},
}

func (e externalService) hosts() []externalHost {
	if e.nat {
		return natHosts
	}
	return drHosts
}

func (e externalService) objectName(family int) string { return fmt.Sprint(e.name, "-", family) }

// externalVIPs are on no network if the site has BGP, so that only the routes lead to them.
func (l layout) externalVIPs(number int) []string {
	if l.bgp {
		return []string{fmt.Sprint("203.0.113.", number), fmt.Sprint("2001:db8:113::", number)}
	}
	return []string{fmt.Sprint("192.168.11.", number), fmt.Sprint("fd00:11::", number)}
}

func (l layout) usesMaglev(e externalService) bool { return l.bgp && e.quiesces }

func (s *site) externalTargets() (all []target) {
	for _, e := range externalServices {
		all = append(all, targetsAt(e.name, s.externalVIPs(e.number), podPort, e.persistent)...)
	}
	return all
}

// allowExternal prepares a pool for the external services.
func (l layout) allowExternal(spec *v1alpha1.DirectorPoolSpec) {
	rule := v1alpha1.AllowRule{RealServers: []v1alpha1.AddressRange{"0.0.0.0/0", "::/0"}}
	for _, e := range externalServices {
		for _, vip := range l.externalVIPs(e.number) {
			rule.Addresses = append(rule.Addresses, v1alpha1.AddressRange(vip))
		}
	}
	spec.Allow = append(spec.Allow, rule)
	spec.Gateways = []v1alpha1.Gateway{{Address: "10.70.0.1"}, {Address: "fd00:70::1"}}
}

// natRules give the replies of NAT servers the route to the clients that sourceRoutes keeps out of the main table.
func (l layout) natRules(family int) []string {
	rules := []string{"rule add pref 101 iif eth2 table 100"}
	for _, e := range externalServices {
		if e.nat {
			rules = append(rules, "rule add pref 101 from "+l.externalVIPs(e.number)[family]+" table 100")
		}
	}
	return rules
}

// startRouter uses the BGP guide's configuration, with a filter that accepts all VIPs of the site.
func (s *site) startRouter() {
	secret := &corev1.Secret{StringData: map[string]string{"router": "PASSWORD"}}
	secret.Namespace = objects.Namespace
	secret.Name = v1alpha1.BGPSecret
	s.Create(s.t, secret)
	filter := strings.NewReplacer("203.0.113.0/27", "0.0.0.0/0", "2001:db8:113::/120", "::/0")
	rigtest.StartBIRD(s.t, network.Router, filter.Replace(rigtest.GuideExample(s.t, "bird")))
}

// awaitRoutes waits until the router spreads the VIPs with mh over all directors.
func (s *site) awaitRoutes() {
	for _, e := range externalServices {
		if !s.usesMaglev(e) {
			continue
		}
		vips := s.externalVIPs(e.number)
		rigtest.Eventually(s.t, time.Minute, func() error {
			routes := rigtest.Sh(s.t, network.Router, "ip -4 route show "+vips[0]+"; ip -6 route show "+vips[1])
			if strings.Count(routes, "via ") != len(vips)*len(s.Directors) {
				return fmt.Errorf("the router does not use all directors: %s", routes)
			}
			return nil
		})
	}
}

func (s *site) addExternalServices() {
	ctx := s.t.Context()
	for i, host := range natHosts {
		s.must(network.Add(ctx, network.BackServer(host.name, 11+i, 1)))
	}
	for _, hosts := range [][]externalHost{drHosts, natHosts} {
		for _, host := range hosts {
			s.must(s.serveAndCapture(ctx, host.name, ""))
			s.passCheck(host.name)
		}
	}
	for _, e := range externalServices {
		for family, vip := range s.externalVIPs(e.number) {
			for _, host := range e.hosts() {
				if !e.nat {
					rigtest.AddVIP(s.t, host.name, vip)
				}
			}
			s.must(s.API.Create(ctx, s.externalObject(e, family)))
		}
	}
}

func (l layout) externalObject(e externalService, family int) *v1alpha1.VirtualServer {
	vs := rigtest.Web(e.objectName(family), l.externalVIPs(e.number)[family])
	spec := &vs.Spec
	spec.Ports[0].Port = podPort
	spec.RealServers = nil
	for _, host := range e.hosts() {
		spec.RealServers = append(spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(host.addresses[family]), Weight: new(int32(1))})
	}
	spec.Drain = &v1alpha1.Drain{Timeout: &metav1.Duration{Duration: drainTimeout}}
	check := &spec.HealthChecks[0]
	check.Port = checkPort
	check.Interval.Duration = 2 * time.Second
	check.Timeout.Duration = time.Second
	check.FailureThreshold = 2
	if e.nat {
		spec.ForwardingMethod = v1alpha1.ForwardingMethodNAT
	}
	if e.persistent {
		spec.Persistence = &v1alpha1.Persistence{Timeout: metav1.Duration{Duration: time.Hour}}
	}
	switch {
	case l.usesMaglev(e):
		spec.Scheduler = v1alpha1.SchedulerMaglevHashing
		spec.SchedulerFlags = []v1alpha1.SchedulerFlag{v1alpha1.SchedulerFlagPort}
	case e.quiesces:
		spec.OnFailure = v1alpha1.OnFailureQuiesce
	}
	return vs
}

// passCheck lets a host pass its health checks, until failCheck is called.
func (s *site) passCheck(host string) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	for _, family := range []string{"tcp4", "tcp6"} {
		s.must(network.Do(host, func() error {
			listener, err := config.Listen(s.t.Context(), family, fmt.Sprint(":", checkPort))
			if err == nil {
				s.checked[host] = append(s.checked[host], listener)
				go accept(s.t.Context(), listener, host)
			}
			return err
		}))
	}
}

func (s *site) failCheck(host string) {
	for _, listener := range s.checked[host] {
		s.must(listener.Close())
	}
	delete(s.checked, host)
}

// externalReady returns an error unless each external service is Ready with both its hosts.
func (s *site) externalReady() error {
	for _, e := range externalServices {
		for _, family := range dualStack {
			status := s.VirtualServer(s.t, e.objectName(family)).Status
			if !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) || int(status.RealServerCounts.Ready) != len(e.hosts()) {
				return fmt.Errorf("%s is not Ready with all hosts: %v %+v", e.objectName(family), status.Conditions, status.RealServers)
			}
		}
	}
	return nil
}
