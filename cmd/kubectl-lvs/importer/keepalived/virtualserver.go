package keepalived

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

// In seconds.
const (
	defaultPersistence = 360
	maxTimeout         = 31 * 24 * 60 * 60
)

func readVirtualServers(root *node, config *model.Config) error {
	groups := map[string]*node{}
	for _, n := range root.children {
		if n.name == "virtual_server_group" && groups[n.arg(0)] == nil {
			groups[n.arg(0)] = n
		}
	}
	for _, n := range root.all("virtual_server") {
		for _, service := range readVirtualServer(n, groups) {
			if err := config.Add(service); err != nil {
				return err
			}
		}
	}
	return nil
}

func readVirtualServer(n *node, groups map[string]*node) (services []model.Service) {
	s := model.Service{Pos: n.pos}
	readServers(n, &s)
	if len(s.Servers) == 0 {
		n.ignore("it has no valid real_server")
		return nil
	}
	targets := frontends(n, groups)
	if len(targets) == 0 {
		return nil
	}
	readScheduler(n, &s)
	readPersistence(n, &s)
	readQuorum(n, &s)
	var protocol v1alpha1.Protocol
	if slices.ContainsFunc(targets, func(f model.Frontend) bool { return f.Mark == 0 }) {
		protocol = readProtocol(n)
	}
	if s.Persistence == 0 && slices.ContainsFunc(targets, func(f model.Frontend) bool { return f.Mark == 0 && f.Port == 0 }) {
		n.warnf("keepalived makes a virtual server without a port persistent for %d s; spec.persistence is optional here", defaultPersistence)
		s.Persistence = defaultPersistence
	}
	for _, s.Frontend = range targets {
		s.Protocol = protocol
		services = append(services, s)
	}
	return services
}

func readProtocol(n *node) v1alpha1.Protocol {
	if protocol, ok := model.ParseProtocol(n.text("protocol", "")); ok {
		return protocol
	}
	n.acceptablef("default-protocol",
		`without a valid protocol, keepalived uses UDP, and so does the output; add "protocol TCP" or "protocol UDP"`)
	return v1alpha1.ProtocolUDP
}

func readScheduler(n *node, s *model.Service) {
	s.Scheduler = "wlc"
	n.settings("lb_algo", "lvs_sched")
	for _, child := range n.all("lb_algo", "lvs_sched", "sh-port", "sh-fallback", "mh-port", "mh-fallback", "flag-1", "flag-2") {
		switch prefix, _, isFlag := strings.Cut(child.name, "-"); {
		case prefix == "flag" || prefix == s.Scheduler:
			s.Flags = append(s.Flags, child.name)
		case isFlag:
			child.warnf(`keepalived ignores %s unless it follows "lb_algo %s"`, child.name, prefix)
		case model.IsScheduler(child.arg(0)):
			s.Scheduler = child.arg(0)
		default:
			child.warnf("keepalived does not know the scheduler %.40q, and uses %s", child.arg(0), s.Scheduler)
		}
	}
}

func readPersistence(n *node, s *model.Service) {
	for _, child := range n.settings("persistence_timeout") {
		switch child.arg(0) {
		case "":
			s.Persistence = defaultPersistence
		case "0":
			n.report.Notef(child.pos, "keepalived ignores persistence_timeout 0; persistence is off by default")
		default:
			if seconds, ok := child.number(0, wholeInteger, 1, maxTimeout); ok {
				s.Persistence = int(seconds)
			}
		}
	}
	s.Netmask = n.text("persistence_granularity", "")
	if s.Netmask != "" && s.Persistence == 0 {
		n.warnf("persistence_granularity makes keepalived enable persistence for %d s", defaultPersistence)
		s.Persistence = defaultPersistence
	}
}

func readQuorum(n *node, s *model.Service) {
	s.Quorum = n.integer("quorum", 1, 1, math.MaxInt32)
	s.Hysteresis = n.integer("hysteresis", 0, 0, math.MaxInt32)
	var total int64
	for _, server := range s.Servers {
		total += int64(server.Weight)
	}
	total = max(total, 1)
	if int64(s.Quorum) > total {
		n.warnf("keepalived lowers quorum %d to the total weight, %d", s.Quorum, total)
		s.Quorum = int32(total)
	}
	if s.Hysteresis >= s.Quorum {
		n.warnf("keepalived lowers hysteresis %d to %d, below the quorum", s.Hysteresis, s.Quorum-1)
		s.Hysteresis = s.Quorum - 1
	}
}

// readServers gives each server the forwarding method that precedes it, or else the last one.
func readServers(n *node, s *model.Service) {
	weight, quiesce := n.integer("weight", 1, 1, math.MaxInt32), n.has("inhibit_on_failure")
	options := defaultCheckOptions.with(n)
	options.alpha = n.has("alpha")
	var method v1alpha1.ForwardingMethod
	n.settings("sorry_server")
	for _, child := range n.all("lb_kind", "lvs_method", "real_server", "sorry_server", "sorry_server_lvs_method") {
		switch child.name {
		case "real_server":
			if server := readServer(child, method); server != nil {
				server.Weight = child.integer("weight", weight, 0, math.MaxInt32)
				server.Quiesce = child.boolean("inhibit_on_failure", quiesce)
				server.Checks = readChecks(child, server.Addr, options)
				s.Servers = append(s.Servers, *server)
			}
		case "sorry_server":
			s.Sorry = readServer(child, method)
		case "sorry_server_lvs_method":
			child.read = s.Sorry != nil
			if child.read {
				s.Sorry.Method = readMethod(child, s.Sorry.Method)
			}
		default:
			method = readMethod(child, method)
		}
	}
	inherit := func(server *model.Server) {
		server.Method = cmp.Or(server.Method, method)
		if server.Method == "" {
			n.acceptablef("default-lb_kind",
				`without a valid lb_kind, keepalived uses NAT, and so does the output; add "lb_kind NAT", or "lb_kind DR" if the real servers have the VIP`)
			server.Method = v1alpha1.ForwardingMethodNAT
		}
	}
	for i := range s.Servers {
		inherit(&s.Servers[i])
	}
	if s.Sorry != nil {
		inherit(s.Sorry)
	}
}

func readServer(n *node, method v1alpha1.ForwardingMethod) *model.Server {
	addr, port, ok := n.endpoint()
	if !ok {
		return nil
	}
	for _, child := range n.settings("lvs_method") {
		method = readMethod(child, method)
	}
	return &model.Server{Pos: n.pos, Addr: addr, Port: port, Method: method}
}

func readMethod(n *node, previous v1alpha1.ForwardingMethod) v1alpha1.ForwardingMethod {
	switch method := v1alpha1.ForwardingMethod(n.arg(0)); method {
	case v1alpha1.ForwardingMethodTUN:
		if slices.ContainsFunc(n.allArgs()[1:], func(word string) bool { return word != "type" && word != "ipip" && word != "nocsum" }) {
			n.acceptablef("tunnel-options", "the tunnel options are not imported: %s", model.OnlyIPIP)
		}
		return method
	case v1alpha1.ForwardingMethodDR, v1alpha1.ForwardingMethodNAT:
		return method
	default:
		n.warnf("keepalived ignores %s %.40q: it knows only NAT, DR and TUN, in capitals", n.name, method)
		return previous
	}
}
