package ldirectord

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// servicesByPort holds the defaults of the directive "service".
var servicesByPort = map[int32]string{
	21: "ftp", 25: "smtp", 53: "dns", 80: "http", 110: "pop", 119: "nntp", 143: "imap", 389: "ldap", 443: "https", 587: "submission",
	636: "ldaps", 993: "imaps", 995: "pops", 1521: "oracle", 1812: "radius", 3128: "http_proxy", 3306: "mysql", 5060: "sip", 5432: "pgsql",
}

// checks returns the check of a real server, whose line can override request and receive.
func (s *section) checks(at source.Pos, f model.Frontend, request, receive string) []model.Check {
	kind := s.text("checktype", "negotiate")
	if _, err := strconv.Atoi(kind); err == nil {
		s.Warnf(s.find("checktype").pos, "checks do not alternate: every probe negotiates")
		kind = "negotiate"
	}
	interval := model.Seconds(s.number("checkinterval", 10, 31))
	connect := s.number("checktimeout", 0, 31)
	negotiate := s.number("negotiatetimeout", 0, 31)
	c := v1alpha1.HealthCheck{
		Type: v1alpha1.HealthCheckTCP, Port: int32(s.number("checkport", 0, 16)), FailureThreshold: int32(s.number("failurecount", 1, 31)),
		Interval: interval, RetryInterval: interval, Timeout: model.Seconds(cmp.Or(connect, negotiate, 5)),
	}
	if f.Protocol == v1alpha1.ProtocolUDP {
		c.Type = v1alpha1.HealthCheckUDP
		c.UDP = &v1alpha1.UDPCheck{Reply: v1alpha1.UDPReplyOptional, OnUnreachable: v1alpha1.OnUnreachableFail}
	}
	switch kind {
	case "connect":
	case "ping":
		c.Type = v1alpha1.HealthCheckICMP
		c.UDP = nil
		c.FailureThreshold = max(c.FailureThreshold, int32(s.number("checkcount", 1, 31)))
	case "negotiate":
		service := s.text("service", cmp.Or(servicesByPort[f.Port], "none"))
		if service == "none" {
			s.Warnf(s.header.pos, "ldirectord checks nothing here, because it has no service to negotiate; set checktype=connect to import a check")
			return nil
		}
		c.Timeout = model.Seconds(cmp.Or(negotiate, connect, 30))
		s.negotiate(&c, service, request, receive)
	case "on", "off":
		return nil
	default:
		s.Acceptablef(s.find("checktype").pos, "checktype", "checktype %.40q is not imported: %s", kind, model.NoScriptTest)
		return nil
	}
	return []model.Check{{Pos: at, HealthCheck: c}}
}

func (s *section) negotiate(c *v1alpha1.HealthCheck, service, request, receive string) {
	switch service {
	case "http", "https":
		if request == "" {
			request, receive = s.text("request", ""), s.text("receive", "")
		}
		c.Type = v1alpha1.HealthCheckHTTP
		c.UDP = nil
		c.HTTP = &v1alpha1.HTTPCheck{
			Path: "/" + strings.TrimPrefix(request, "/"), Host: s.text("virtualhost", ""),
			Method: v1alpha1.HTTPMethod(s.text("httpmethod", "GET", "GET", "HEAD")),
		}
		if receive != "" {
			c.HTTP.Body = &v1alpha1.HTTPBody{Matches: receive}
		}
		if service == "https" {
			c.TLS = &v1alpha1.TLSCheck{}
		}
		s.Warnf(s.header.pos, "HTTP checks do not follow redirects, unlike those of ldirectord; the request must name the final page")
	case "smtp", "submission":
		c.Type, c.UDP = v1alpha1.HealthCheckSMTP, nil
	case "dns":
		c.Type = v1alpha1.HealthCheckDNS
		c.UDP = nil
		c.DNS = &v1alpha1.DNSCheck{Type: "A", Name: strings.TrimPrefix(cmp.Or(request, s.text("request", "")), "/")}
		if _, err := netip.ParseAddr(c.DNS.Name); err == nil {
			s.Acceptablef(s.header.pos, "reverse-lookup",
				"the reverse lookup is not imported: set dns.type to PTR, and dns.name to the name below .arpa")
			c.DNS = nil
		}
		s.Warnf(s.header.pos, "DNS checks use UDP and accept any NOERROR response, whatever its records")
	default:
		s.Acceptablef(s.header.pos, "service",
			"there is no check for the service %.40q; a %s check replaces it, which tests only the port", service, c.Type)
	}
}
