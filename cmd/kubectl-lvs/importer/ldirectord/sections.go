package ldirectord

import (
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// directive is a line of the form NAME=VALUE. Those that stay unread are reported.
type directive struct {
	pos         source.Pos
	name, value string
	read        bool
}

// section is a virtual service, or the global directives.
type section struct {
	source.Report
	header   *directive
	servers  []*directive
	settings map[string]*directive
	// global supplies the defaults of a virtual service.
	global *section
}

// globalNames are the imported directives that ldirectord also accepts outside a virtual service.
var globalNames = strings.Fields("checktimeout negotiatetimeout checkinterval checkcount failurecount fallback fallback6 quiescent")

// parse returns the virtual services and all directives. Indentation decides whether a directive is
// global, unless the service's lines have lost theirs.
func parse(file source.File, report source.Report) (services []*section, all []*directive) {
	global := &section{Report: report, settings: map[string]*directive{}}
	current := global
	headerIndent := 0
	indented := false
	for at, line := range file.Lines() {
		line, _, _ = strings.Cut(source.Plain(line), "#")
		if strings.TrimSpace(line) == "" {
			continue
		}
		d := parseDirective(at, line, report)
		if d.name != "comment" && d.name != "servicename" {
			report.CheckEncoding(at, line)
		}
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		all, indented = append(all, d), indented || indent > headerIndent
		switch {
		case d.name == "virtual" || d.name == "virtual6":
			current = &section{Report: report, header: d, settings: map[string]*directive{}, global: global}
			services = append(services, current)
			headerIndent = indent
			indented = false
			d.read = true
		case d.name == "real" || d.name == "real6":
			current.servers = append(current.servers, d)
		case indented && indent <= headerIndent && slices.Contains(globalNames, d.name):
			global.settings[d.name] = d
		default:
			current.settings[d.name] = d
		}
	}
	return services, all
}

func parseDirective(at source.Pos, line string, report source.Report) *directive {
	name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
	// Only the first word is ever printed, in case the line is a malformed password.
	name, _, _ = strings.Cut(strings.ReplaceAll(name, "\t", " "), " ")
	value, quoted := strings.CutPrefix(strings.TrimSpace(value), `"`)
	if quoted {
		value, quoted = strings.CutSuffix(value, `"`)
		if !quoted {
			report.Errorf(at, `the value does not end with a quote; "#" starts a comment even between quotes`)
		}
	}
	return &directive{pos: at, name: name, value: value}
}

func (s *section) find(name string) *directive {
	d := s.settings[name]
	if d == nil && slices.Contains(globalNames, name) {
		d = s.global.settings[name]
	}
	if d != nil {
		d.read = true
	}
	return d
}

// text returns the value of a directive, which must be one of the choices if there are any.
func (s *section) text(name, fallback string, choices ...string) string {
	d := s.find(name)
	if d == nil {
		return fallback
	}
	if len(choices) == 0 {
		return d.value
	}
	if i := slices.IndexFunc(choices, func(c string) bool { return strings.EqualFold(c, d.value) }); i >= 0 {
		return choices[i]
	}
	s.Errorf(d.pos, "%s must be %s; using %s", name, strings.Join(choices, " or "), fallback)
	return fallback
}

// number returns the value of a directive as a number of at most the given bits.
func (s *section) number(name string, fallback, bits int) int {
	d := s.find(name)
	if d == nil {
		return fallback
	}
	n, err := strconv.ParseUint(d.value, 10, bits)
	if err != nil {
		s.Errorf(d.pos, "%s: %.40q is not a valid number, and is ignored", name, d.value)
		return fallback
	}
	return int(n)
}

func reportUnread(d *directive, report source.Report) {
	severity, reason := source.Note, "it is overridden, or nothing that is imported uses it"
	switch d.name {
	case "callback", "fallbackcommand":
		report.Acceptablef(d.pos, d.name, "%s is not imported: %s", d.name, model.NoScripts)
		return
	case "execute":
		report.Acceptablef(d.pos, d.name, "execute is not imported: name that configuration on the command line too")
		return
	case "real", "real6":
		severity, reason = source.Error, "it belongs to no valid virtual service"
	case "emailalert", "emailalertfrom", "emailalertfreq", "emailalertstatus", "smtp":
		severity, reason = source.Warning, model.NoMail
	case "maintenancedir":
		severity, reason = source.Warning, "use `kubectl lvs drain`"
	case "autoreload", "logfile", "monitorfile", "supervised", "fork", "cleanstop", "readdquiescent", "servicename", "comment":
		reason = "it configures ldirectord's own process and log"
	case "login", "passwd", "database", "secret", "load", "checkcommand", "checktype", "checkport", "service", "request", "receive",
		"httpmethod", "virtualhost", "scheduler", "schedflags", "persistent", "netmask", "protocol", "ops":
	default:
		if !slices.Contains(globalNames, d.name) {
			severity, reason = source.Error, "ldirectord has no such directive"
		}
	}
	report.Addf(d.pos, severity, "%.40s is not imported: %s", d.name, reason)
}
