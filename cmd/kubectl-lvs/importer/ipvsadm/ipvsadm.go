// Package ipvsadm reads the rules that ipvsadm -S prints.
package ipvsadm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// option describes an option of ipvsadm. name is the short form, if there is one.
type option struct {
	name, long string
	hasValue   bool
	// unsupported explains why the option has no equivalent.
	unsupported string
}

var options = []option{
	{"-A", "--add-service", false, ""},
	{"-a", "--add-server", false, ""},
	{"-t", "--tcp-service", true, ""},
	{"-u", "--udp-service", true, ""},
	{"--sctp-service", "", true, ""},
	{"-f", "--fwmark-service", true, ""},
	{"-6", "--ipv6", false, ""},
	{"-s", "--scheduler", true, ""},
	{"-b", "--sched-flags", true, ""},
	{"-p", "--persistent", true, ""},
	{"-M", "--netmask", true, ""},
	{"-r", "--real-server", true, ""},
	{"-g", "--gatewaying", false, ""},
	{"-i", "--ipip", false, ""},
	{"-m", "--masquerading", false, ""},
	{"-w", "--weight", true, ""},
	{"-o", "--ops", false, model.NoOnePacket},
	{"--pe", "", true, model.NoEngine},
	{"-x", "--u-threshold", true, model.NoThresholds},
	{"-y", "--l-threshold", true, model.NoThresholds},
	{"--tun-type", "", true, model.OnlyIPIP},
	{"--tun-port", "", true, model.OnlyIPIP},
	{"--tun-nocsum", "", false, model.OnlyIPIP},
	{"--tun-csum", "", false, model.OnlyIPIP},
	{"--tun-remcsum", "", false, model.OnlyIPIP},
}

// rule holds the options of a line that have not been used yet.
type rule map[string]string

func (r rule) take(name string) (value string, found bool) {
	value, found = r[name]
	delete(r, name)
	return value, found
}

// key identifies a service. Each address family has its own marks.
type key struct {
	model.Frontend
	ipv6 bool
}

type reader struct {
	source.Report
	services []*model.Service
	byKey    map[key]*model.Service
}

// Read parses a file. Its lines may start with the name of the program.
func Read(file source.File, report source.Report) (*model.Config, error) {
	r := reader{Report: report, byKey: map[key]*model.Service{}}
	for at, line := range file.Lines() {
		line, _, _ = strings.Cut(source.Plain(line), "#")
		words := strings.Fields(line)
		if len(words) > 0 && path.Base(words[0]) == "ipvsadm" {
			words = words[1:]
		}
		if len(words) == 0 || len(r.services) == 0 && slices.Equal(words, []string{"-C"}) {
			continue
		}
		report.CheckEncoding(at, line)
		if err := r.line(at, words); err != nil {
			report.Errorf(at, "the line is not imported: %v; use the output of ipvsadm -S -n", err)
		}
	}
	config := &model.Config{Pos: source.Pos{File: file.Name, Line: 1}}
	for _, s := range r.services {
		report.Warnf(s.Pos, "the IPVS table has no health checks, and may lack servers that were down; add healthChecks")
		if err := config.Add(*s); err != nil {
			return nil, err
		}
	}
	return config, nil
}

func (r *reader) line(at source.Pos, words []string) error {
	rule, err := r.parse(at, words)
	if err != nil {
		return err
	}
	k, err := rule.key()
	if err != nil {
		return err
	}
	if _, isService := rule.take("-A"); isService {
		err = r.addService(at, k, rule)
	} else {
		err = r.addServer(at, k, rule)
	}
	if err == nil && len(rule) > 0 {
		r.Errorf(at, "these options do not belong in this rule, and are ignored: %s", strings.Join(slices.Sorted(maps.Keys(rule)), " "))
	}
	return err
}

func (r *reader) parse(at source.Pos, words []string) (rule, error) {
	parsed := rule{}
	for len(words) > 0 {
		i := slices.IndexFunc(options, func(o option) bool { return words[0] == o.name || words[0] == o.long })
		if i < 0 {
			return nil, fmt.Errorf("%.40q is not an option of a saved rule", words[0])
		}
		o, value := options[i], ""
		words = words[1:]
		if o.hasValue && len(words) > 0 && words[0][0] != '-' {
			value, words = words[0], words[1:]
		}
		switch _, repeated := parsed[o.name]; {
		case repeated || o.hasValue && value == "" && o.name != "-p":
			return nil, fmt.Errorf("%s is repeated or lacks its value", o.name)
		case o.unsupported == "":
			parsed[o.name] = value
		case value != "0" && value != "ipip": // These are the defaults.
			r.Acceptablef(at, strings.TrimLeft(cmp.Or(o.long, o.name), "-"), "%s is not imported: %s", o.name, o.unsupported)
		}
	}
	return parsed, nil
}

func (r rule) key() (k key, err error) {
	if text, found := r.take("-f"); found {
		mark, err := strconv.ParseUint(text, 10, 32)
		if err != nil || mark == 0 {
			return k, fmt.Errorf("%.40q is not a firewall mark", text)
		}
		_, ipv6 := r.take("-6")
		return key{model.Frontend{Mark: uint32(mark)}, ipv6}, nil
	}
	protocols := []v1alpha1.Protocol{v1alpha1.ProtocolTCP, v1alpha1.ProtocolUDP, v1alpha1.ProtocolSCTP}
	for i, name := range []string{"-t", "-u", "--sctp-service"} {
		if text, found := r.take(name); found {
			k.Protocol = protocols[i]
			k.Addr, k.Port, err = model.ParseEndpoint(text)
			return k, err
		}
	}
	return k, errors.New("it names no service")
}

func (r *reader) addService(at source.Pos, k key, rule rule) error {
	if earlier := r.byKey[k]; earlier != nil {
		return fmt.Errorf("%s already adds the service", earlier.Pos)
	}
	scheduler, _ := rule.take("-s")
	s := &model.Service{Pos: at, Frontend: k.Frontend, Scheduler: cmp.Or(scheduler, "wlc")}
	s.Netmask, _ = rule.take("-M")
	if flags, found := rule.take("-b"); found {
		s.Flags = strings.Split(flags, ",")
	}
	if text, found := rule.take("-p"); found {
		// The manual gives 300 s as the default, but ipvsadm uses IPVS_SVC_PERSISTENT_TIMEOUT.
		seconds, err := strconv.ParseUint(cmp.Or(text, "360"), 10, 31)
		if err != nil {
			return fmt.Errorf("%.40q is not a timeout", text)
		}
		s.Persistence = int(seconds)
	}
	r.byKey[k], r.services = s, append(r.services, s)
	return nil
}

func (r *reader) addServer(at source.Pos, k key, rule rule) (err error) {
	s := r.byKey[k]
	if _, found := rule.take("-a"); !found || s == nil {
		return errors.New("it adds neither a service nor a server of an earlier service")
	}
	server := model.Server{Pos: at, Method: v1alpha1.ForwardingMethodDR}
	text, _ := rule.take("-r")
	if server.Addr, server.Port, err = model.ParseEndpoint(text); err != nil {
		return err
	}
	text, _ = rule.take("-w")
	weight, err := strconv.ParseUint(cmp.Or(text, "1"), 10, 31)
	if err != nil {
		return fmt.Errorf("%.40q is not a weight", text)
	}
	server.Weight = int32(weight)
	if _, found := rule.take("-m"); found {
		server.Method = v1alpha1.ForwardingMethodNAT
	} else if _, found := rule.take("-i"); found {
		server.Method = v1alpha1.ForwardingMethodTUN
	} else {
		rule.take("-g")
	}
	s.Servers = append(s.Servers, server)
	return nil
}
