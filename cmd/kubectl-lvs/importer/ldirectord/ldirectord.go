// Package ldirectord reads ldirectord.cf.
package ldirectord

import (
	"cmp"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

var (
	// serverSyntax matches [FIRST->]ADDRESS[:PORT] [METHOD] [WEIGHT] ["REQUEST", "RECEIVE"] [THRESHOLDS].
	serverSyntax = regexp.MustCompile(`^(?:(\S+)->)?(\S+)(?:\s+(gate|masq|ipip))?(?:\s+(\d{1,9}))?(?:\s+"(.*)"[, ]\s*"(.*)")?((?:\s+[lu]:\d+)*)$`)
	methods      = map[string]v1alpha1.ForwardingMethod{
		"gate": v1alpha1.ForwardingMethodDR, "masq": v1alpha1.ForwardingMethodNAT, "ipip": v1alpha1.ForwardingMethodTUN,
	}
)

// Read parses a file.
func Read(file source.File, report source.Report) (*model.Config, error) {
	config := &model.Config{Pos: source.Pos{File: file.Name, Line: 1}}
	sections, all := parse(file, report)
	for _, s := range sections {
		frontend, err := s.frontend()
		if err != nil {
			report.Errorf(s.header.pos, "the virtual service is not imported: %v", err)
		} else if err := config.Add(s.service(frontend)); err != nil {
			return nil, err
		}
	}
	for _, d := range all {
		if !d.read {
			reportUnread(d, report)
		}
	}
	return config, nil
}

func (s *section) frontend() (f model.Frontend, err error) {
	if mark, err := strconv.ParseUint(s.header.value, 10, 32); err == nil && mark != 0 {
		s.text("protocol", "fwm", "fwm")
		return model.Frontend{Mark: uint32(mark)}, nil
	}
	f.Addr, f.Port, err = model.ParseEndpoint(s.header.value)
	protocol := "tcp"
	if servicesByPort[f.Port] == "dns" {
		protocol = "udp"
	}
	f.Protocol, _ = model.ParseProtocol(s.text("protocol", protocol, "tcp", "udp"))
	return f, err
}

func (s *section) service(f model.Frontend) model.Service {
	service := model.Service{
		Pos: s.header.pos, Frontend: f, Scheduler: s.text("scheduler", "wrr"),
		Flags:       strings.FieldsFunc(s.text("schedflags", ""), func(r rune) bool { return r == ',' }),
		Persistence: s.number("persistent", 0, 31), Netmask: s.text("netmask", ""),
	}
	if s.text("ops", "no", "yes", "no") == "yes" && f.Protocol != v1alpha1.ProtocolTCP {
		s.Acceptablef(s.find("ops").pos, "ops", "ops is not imported: %s", model.NoOnePacket)
	}
	for _, d := range s.servers {
		d.read = true
		if len(service.Servers) > model.MaxServers {
			s.Errorf(d.pos, "real is not imported: a VirtualServer lists at most %d", model.MaxServers)
			continue
		}
		service.Servers = append(service.Servers, s.readServers(d, f, model.MaxServers)...)
	}
	if d := s.find("fallback" + strings.TrimPrefix(s.header.name, "virtual")); d != nil {
		if servers := s.readServers(d, f, 1); len(servers) > 0 {
			service.Sorry = &servers[0]
		}
	}
	return service
}

func (s *section) readServers(d *directive, f model.Frontend, limit int) (servers []model.Server) {
	m := serverSyntax.FindStringSubmatch(d.value)
	if m == nil {
		s.Errorf(d.pos, `%s is not imported: expected ADDRESS[:PORT] gate|masq|ipip [WEIGHT] ["REQUEST", "RECEIVE"]`, d.name)
		return nil
	}
	last, port, err := model.ParseEndpoint(m[2])
	addresses := []netip.Addr{last}
	if err == nil && m[1] != "" {
		addresses, err = model.Addresses(strings.Trim(m[1], "[]")+"-"+last.String(), limit)
	}
	if err != nil {
		s.Errorf(d.pos, "%s is not imported: %v", d.name, err)
		return nil
	}
	if m[7] != "" {
		s.Acceptablef(d.pos, "thresholds", "the thresholds are not imported: %s", model.NoThresholds)
	}
	weight, _ := strconv.Atoi(cmp.Or(m[4], "1"))
	server := model.Server{
		Pos: d.pos, Port: port, Weight: int32(weight), Method: methods[cmp.Or(m[3], "gate")], Checks: s.checks(d.pos, f, m[5], m[6]),
		// The manual says that the default is yes, but the program uses no.
		Quiesce: s.text("quiescent", "no", "yes", "no") == "yes",
	}
	if s.text("checktype", "") == "off" {
		s.Warnf(s.find("checktype").pos, "checktype=off keeps all real servers out of service, so they get weight 0")
		server.Weight = 0
	}
	for _, server.Addr = range addresses {
		servers = append(servers, server)
	}
	return servers
}
