package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// node is a keyword with its arguments and block. Its accessors record what the import has read,
// so that reportUnread can name everything else.
type node struct {
	pos     source.Pos
	name    string
	args    []string
	raw     string
	keyword *keyword
	// children are the keywords of a block, and entries the lines of a list.
	children, entries []*node
	report            source.Report

	read     bool
	argsRead int
}

// all returns the children that have one of the names.
func (n *node) all(names ...string) (found []*node) {
	for _, child := range n.children {
		if slices.Contains(names, child.name) {
			child.read, found = true, append(found, child)
		}
	}
	return found
}

// settings is all for a keyword that takes one value. Callers let the last valid one win.
func (n *node) settings(names ...string) []*node {
	found := n.all(names...)
	for i := 1; i < len(found); i++ {
		if !slices.Equal(found[i].args, found[i-1].args) {
			found[i].warnf("%s is also set at %s", found[i].name, found[i-1].pos)
		}
	}
	return found
}

// arg returns an argument, or "" if there are fewer.
func (n *node) arg(i int) string {
	if i >= len(n.args) {
		return ""
	}
	n.argsRead = max(n.argsRead, i+1)
	return n.args[i]
}

func (n *node) allArgs() []string {
	n.argsRead = len(n.args)
	return n.args
}

func (n *node) warnf(format string, args ...any)  { n.report.Warnf(n.pos, format, args...) }
func (n *node) errorf(format string, args ...any) { n.report.Errorf(n.pos, format, args...) }

func (n *node) acceptablef(name, format string, args ...any) {
	n.report.Acceptablef(n.pos, name, format, args...)
}

// skipf reports that a whole block is left out.
func (n *node) skipf(format string, args ...any) {
	n.errorf("%s is not imported: %s", n.name, fmt.Sprintf(format, args...))
	n.skip()
}

// skip prevents further reports about the contents of a block.
func (n *node) skip() {
	n.children = nil
	n.args = nil
}

// ignore reports a block that has no effect in keepalived either.
func (n *node) ignore(reason string) {
	n.warnf("%s is not imported: %s, so keepalived ignores it too", n.name, reason)
	n.children, n.args = nil, nil
}

// inert reports whether a keyword of parent is empty, or set so that it changes nothing.
func (n *node) inert(parent *node) bool {
	switch n.name {
	case "uthreshold", "lthreshold", "fwmark", "regex_min_offset":
		return n.arg(0) == "0"
	case "ops":
		return strings.EqualFold(parent.text("protocol", ""), "TCP") && parent.arg(0) != "fwmark"
	}
	return n.keyword.opens == list && len(n.entries)+len(n.args) == 0
}

// text returns the argument of a child, or value if there is none.
func (n *node) text(name, value string) string {
	for _, child := range n.settings(name) {
		if child.arg(0) == "" {
			child.errorf("%s needs a value", name)
		}
		value = cmp.Or(child.arg(0), value)
	}
	return value
}

// has reports whether there is a child that takes no argument.
func (n *node) has(name string) bool { return len(n.all(name)) > 0 }

// boolean returns the value of a child whose argument is optional, or value if there is none.
func (n *node) boolean(name string, value bool) bool {
	for _, child := range n.settings(name) {
		switch child.arg(0) {
		case "", "true", "on", "yes":
			value = true
		case "false", "off", "no":
			value = false
		default:
			child.warnf("%s is ignored: its value must be on or off", name)
		}
	}
	return value
}

// integer returns the argument of a child, or value if there is no valid one.
func (n *node) integer(name string, value, low, high int32) int32 {
	for _, child := range n.settings(name) {
		if number, ok := child.number(0, leadingInteger, float64(low), float64(high)); ok {
			value = int32(number)
		}
	}
	return value
}

// duration is integer for seconds with a fraction.
func (n *node) duration(name string, value, low time.Duration) time.Duration {
	for _, child := range n.settings(name) {
		if seconds, ok := child.number(0, leadingDecimal, low.Seconds(), math.MaxInt32); ok {
			value = time.Duration(math.Round(seconds*1000)) * time.Millisecond
		}
	}
	return value
}

// For most keywords, keepalived ignores what follows the digits.
var (
	leadingInteger = regexp.MustCompile(`^\+?\d+`)
	leadingDecimal = regexp.MustCompile(`^\d*\.?\d+`)
	wholeInteger   = regexp.MustCompile(`^\+?\d+$`)
)

func (n *node) number(i int, syntax *regexp.Regexp, low, high float64) (float64, bool) {
	text := n.arg(i)
	digits := syntax.FindString(text)
	value, err := strconv.ParseFloat(digits, 64)
	switch {
	case err != nil:
		n.errorf("%s: %.40q is not a valid number, and is ignored", n.name, text)
		return 0, false
	case value < low || value > high:
		n.warnf("%s: %.40s is outside the range from %g to %.0f, and is ignored", n.name, text, low, high)
		return 0, false
	case strings.TrimSuffix(text, ".") != digits && syntax == leadingDecimal:
		n.acceptablef("units",
			"%s takes seconds without a unit: keepalived reads %.40q as microseconds, and the output uses %s s", n.name, text, digits)
	case digits != text:
		n.warnf("%s: %.40q is read as %s", n.name, text, digits)
	}
	return value, true
}

// port returns an optional argument as a port.
func (n *node) port(i int) (int32, bool) {
	if n.arg(i) == "" {
		return 0, true
	}
	port, ok := n.number(i, leadingInteger, 0, math.MaxUint16)
	return int32(port), ok
}

// endpoint parses the arguments ADDRESS [PORT], and skips the node if they are invalid.
func (n *node) endpoint() (netip.Addr, int32, bool) {
	text := n.arg(0)
	if i := strings.IndexAny(text, "/-"); i >= 0 {
		text = text[:i]
	}
	addr, err := netip.ParseAddr(text)
	port, ok := n.port(1)
	if err != nil || !ok {
		n.skipf("%.80q is not an IP address and a port, separated by a space", strings.Join(n.args, " "))
		return addr, 0, false
	}
	if text != n.arg(0) {
		n.warnf("keepalived reads %.60q as the single address %s", n.arg(0), addr)
	}
	return addr, port, true
}

// reportUnread reports every keyword and argument below n that the import has not used. It omits
// the arguments of such keywords, which can be passwords.
func (n *node) reportUnread() {
	for _, child := range n.children {
		switch k := child.keyword; {
		case child.read:
			if child.argsRead < len(child.args) {
				child.warnf("keepalived ignores the rest of the line after %s, starting at %.40q", child.name, child.args[child.argsRead])
			}
			child.reportUnread()
		case k.severity == source.Error && child.inert(n):
			n.report.Notef(child.pos, "%s is not imported: as written, it has no effect", child.name)
		case k.severity == imported:
			child.warnf("%s has no effect here", child.name)
		case k.notifies():
			child.acceptablef("notify", "%s is not imported: %s", k.subject(child.name), k.text)
		default:
			n.report.Omitf(child.pos, k.severity, child.name, "%s is not imported: %s", child.name, k.text)
		}
	}
}
