// Package trackscript recognizes the commands of keepalived's vrrp_script that only test a URL or a
// TCP port. It runs nothing and opens no file. Any unknown word could change the exit status, so it
// makes Parse refuse the command.
package trackscript

import (
	"cmp"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Probe is the test that a command makes. Check has a timeout only if the command sets one.
type Probe struct {
	Target netip.Addr
	Check  v1alpha1.HealthCheck
}

var (
	timeoutPrefix = regexp.MustCompile(`^(?:[\w/]*/)?timeout +([\d.]+)s? +(.*)$`)
	shellWrapper  = regexp.MustCompile(`^(?:[\w/]*/)?(?:ba)?sh +-c +'([^']*)'$`)
	// neutralSuffix discards output, or passes a failure on.
	neutralSuffix = regexp.MustCompile(`(( +[12&]| *)> */dev/null| +2>&1)*( *\|\| *exit 1)?$`)
	bashSocket    = regexp.MustCompile(`^(?:echo|:|true)? *[<>] */dev/tcp/([\w.:]+)/(\d+)$`)
	// plainWord has no operators, variables or URL credentials.
	plainWord = regexp.MustCompile(`^([-\w./:=?%,+\[\]]+|'[-\w./:=?%,+\[\]&]+')$`)
)

// Parse returns the test of a command, or false if the command may do anything else.
func Parse(command string) (Probe, bool) {
	var p Probe
	command = neutralSuffix.ReplaceAllString(strings.TrimSpace(command), "")
	if m := timeoutPrefix.FindStringSubmatch(command); m != nil && p.limit(m[1]) {
		command = m[2]
	}
	if m := shellWrapper.FindStringSubmatch(command); m != nil {
		command = neutralSuffix.ReplaceAllString(strings.TrimSpace(m[1]), "")
	}
	ok := p.parse(command)
	return p, ok
}

func (p *Probe) parse(command string) bool {
	if m := bashSocket.FindStringSubmatch(command); m != nil {
		return p.connect(m[1], m[2])
	}
	words := strings.Fields(command)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			return false
		}
		words[i] = strings.Trim(word, "'")
	}
	if len(words) == 0 {
		return false
	}
	program := path.Base(words[0])
	options, operands, ok := parseOptions(programs[program], words[1:])
	if !ok || options.has(timeout) && !p.limit(options[timeout]) {
		return false
	}
	switch program {
	case "nc", "ncat", "netcat":
		return options.has(scan) && len(operands) == 2 && p.connect(operands[0], operands[1])
	case "curl", "wget":
		return len(operands) == 1 && p.request(operands[0], options.has(head), options.has(fail) || program == "wget")
	}
	return false
}

// limit lowers the timeout. All programs read 0 as no limit.
func (p *Probe) limit(seconds string) bool {
	limit, err := time.ParseDuration(seconds + "s")
	if limit > 0 {
		p.Check.Timeout.Duration = min(limit, cmp.Or(p.Check.Timeout.Duration, limit))
	}
	return err == nil
}

func (p *Probe) connect(host, port string) bool {
	if host == "localhost" || host == "0.0.0.0" {
		host = "127.0.0.1"
	}
	p.Target, _ = netip.ParseAddr(host)
	number, err := strconv.ParseUint(port, 10, 16)
	p.Check.Type = v1alpha1.HealthCheckTCP
	p.Check.Port = int32(number)
	return p.Target.IsValid() && err == nil && number > 0
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

func (p *Probe) request(address string, headOnly, failsOnStatus bool) bool {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || defaultPorts[u.Scheme] == "" || !p.connect(u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme])) {
		return false
	}
	statuses := "200-599"
	if failsOnStatus {
		statuses = "200-399"
	}
	p.Check.Type = v1alpha1.HealthCheckHTTP
	p.Check.HTTP = &v1alpha1.HTTPCheck{Path: u.RequestURI(), Statuses: []intstr.IntOrString{intstr.FromString(statuses)}}
	if p.Target.IsLoopback() {
		p.Check.HTTP.Host = u.Host // The server may select its virtual host by this name.
	}
	if headOnly {
		p.Check.HTTP.Method = v1alpha1.HTTPMethodHead
	}
	if u.Scheme == "https" {
		p.Check.TLS = &v1alpha1.TLSCheck{}
	}
	return true
}
