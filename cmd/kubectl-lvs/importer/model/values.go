package model

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// portNames replaces /etc/services, so that the output does not depend on the workstation.
var portNames = map[string]int32{
	"ftp-data": 20, "ftp": 21, "ssh": 22, "telnet": 23, "smtp": 25, "domain": 53, "tftp": 69, "http": 80, "www": 80, "kerberos": 88,
	"pop3": 110, "nntp": 119, "ntp": 123, "imap": 143, "imap2": 143, "snmp": 161, "ldap": 389, "https": 443, "microsoft-ds": 445,
	"smtps": 465, "submissions": 465, "urd": 465, "syslog": 514, "rtsp": 554, "submission": 587, "ldaps": 636, "domain-s": 853,
	"rsync": 873, "ftps": 990, "imaps": 993, "pop3s": 995, "socks": 1080, "openvpn": 1194, "ms-sql-s": 1433, "radius": 1812,
	"radius-acct": 1813, "mqtt": 1883, "nfs": 2049, "squid": 3128, "mysql": 3306, "ms-wbt-server": 3389, "sip": 5060, "sips": 5061,
	"sip-tls": 5061, "xmpp-client": 5222, "postgres": 5432, "postgresql": 5432, "amqp": 5672, "redis": 6379, "sun-sr-https": 6443,
	"webcache": 8080, "pcsync-https": 8443, "memcache": 11211,
}

// IsScheduler reports whether the API accepts a scheduler.
func IsScheduler(name string) bool {
	return slices.Contains([]string{"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "dh", "mh", "sed", "nq", "fo", "ovf", "twos"}, name)
}

// ParseProtocol accepts TCP, UDP and SCTP in any case.
func ParseProtocol(text string) (v1alpha1.Protocol, bool) {
	p := v1alpha1.Protocol(strings.ToUpper(text))
	return p, p == v1alpha1.ProtocolTCP || p == v1alpha1.ProtocolUDP || p == v1alpha1.ProtocolSCTP
}

var interfaceName = regexp.MustCompile(`^\w[\w.@+-]{0,14}$`)

// IsInterface reports whether the API accepts an interface name.
func IsInterface(name string) bool {
	return interfaceName.MatchString(name) && name != "lo" && name != "dummy-lvs"
}

// Seconds returns a duration of the API.
func Seconds(n int) metav1.Duration { return metav1.Duration{Duration: time.Duration(n) * time.Second} }

// ParseEndpoint parses ADDRESS[:PORT], where the port may be a well-known name.
func ParseEndpoint(text string) (netip.Addr, int32, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), "0"
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return addr, 0, fmt.Errorf("%.60q is not an IP address, and names are not resolved", host)
	}
	if number, known := portNames[port]; known {
		return addr, number, nil
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return addr, 0, fmt.Errorf("%.60q is not a port number", port)
	}
	return addr, int32(number), nil
}

// Addresses lists an inclusive range of at most limit addresses.
func Addresses(text string, limit int) ([]netip.Addr, error) {
	span, err := iprange.Parse(text)
	if err != nil {
		return nil, err
	}
	if size := span.Size(); size < 1 || size > int64(limit) {
		return nil, fmt.Errorf("the range %s must have 1 to %d addresses", text, limit)
	}
	return slices.Collect(span.All()), nil
}

// Marks holds the addresses and ports to which a firewall gives each mark.
type Marks map[uint32]map[netip.Addr][]v1alpha1.Port

var markSyntax = regexp.MustCompile(`^(\w+)=(.+:\d+)(?:-(\d+))?(?:/(\w+))?$`)

// Add parses MARK=ADDRESS:PORT[-PORT][/PROTOCOL].
func (m Marks) Add(text string) error {
	invalid := fmt.Errorf("%q is not MARK=ADDRESS:PORT[-PORT][/PROTOCOL], such as 1=192.0.2.1:5000-5100/udp", text)
	parts := markSyntax.FindStringSubmatch(text)
	if parts == nil {
		return invalid
	}
	mark, markErr := strconv.ParseUint(parts[1], 0, 32)
	addr, first, addrErr := ParseEndpoint(parts[2])
	last, lastErr := strconv.ParseUint(cmp.Or(parts[3], strconv.Itoa(int(first))), 10, 16)
	protocol, known := ParseProtocol(cmp.Or(parts[4], "TCP"))
	if cmp.Or(markErr, addrErr, lastErr) != nil || !known || mark == 0 || first == 0 || int32(last) < first {
		return invalid
	}
	if m[uint32(mark)] == nil {
		m[uint32(mark)] = map[netip.Addr][]v1alpha1.Port{}
	}
	ports, port := m[uint32(mark)], portRange(protocol, first, int32(last))
	if overlaps(ports[addr], port) {
		return fmt.Errorf("%q repeats a port", text)
	}
	ports[addr] = append(ports[addr], port)
	slices.SortFunc(ports[addr], comparePorts)
	return nil
}

func usable(addr netip.Addr) bool {
	return addr.IsGlobalUnicast() && !addr.Is4In6() && addr.Zone() == ""
}
