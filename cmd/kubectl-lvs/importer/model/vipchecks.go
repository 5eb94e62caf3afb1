package model

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// vipCheck converts a script that tests the floating address, which may be the only one that its program binds.
func (b *floatingBuilder) vipCheck(t Tracker) Check {
	if t.Check.HTTP != nil {
		b.Warnf(t.Pos, "a check of the VIP tests only that port %d accepts connections, not the response; "+
			"add an HTTP check if the page also answers on the host's own address", t.Check.Port)
	}
	check := Check{Pos: t.Pos, HealthCheck: schedule(*t.Check)}
	check.Type = v1alpha1.HealthCheckVIP
	check.Port = t.Check.Port
	b.reportCheckedAddress(check)
	return check
}

// reportCheckedAddress says where a program must listen to pass a check, which the files do not reveal.
func (b *floatingBuilder) reportCheckedAddress(check Check) {
	if check.Type == v1alpha1.HealthCheckVIP {
		b.Warnf(check.Pos, "on a host that is a director, port %d must also answer on the host's own address", check.Port)
	}
	if check.Type == v1alpha1.HealthCheckTCP {
		b.Warnf(check.Pos, "directors check port %d on each host's own address, which fails if the program binds only the VIP; "+
			"in that case, use --vrrp-check vip:%[1]d", check.Port)
	}
}

var (
	// Colons end an IPv4 address and a URL's scheme, but are part of an IPv6 address.
	commandWord = regexp.MustCompile(`[\w.]+`)
	ipv6Word    = regexp.MustCompile(`[[:xdigit:]:]+`)
	// impliedBy holds the scheme of the URLs that can omit a port.
	impliedBy = map[int32]string{80: "http", 443: "https"}
)

// testsFloatingPort reports whether the command of a script names both a floating address and a port.
func (b *floatingBuilder) testsFloatingPort(trackers []Tracker, port int32) bool {
	isFloating := func(word string) bool {
		addr, _ := netip.ParseAddr(word)
		return len(b.taken[addr]) > 0 && b.floats(addr)
	}
	isPort := func(word string) bool { return word == strconv.Itoa(int(port)) || word == impliedBy[port] }
	return port != 0 && slices.ContainsFunc(trackers, func(t Tracker) bool {
		if t.Check != nil {
			return t.Check.Port == port && isFloating(t.Target.String())
		}
		words := slices.Concat(commandWord.FindAllString(t.Command, -1), ipv6Word.FindAllString(t.Command, -1))
		return slices.ContainsFunc(words, isFloating) && slices.ContainsFunc(words, isPort)
	})
}
