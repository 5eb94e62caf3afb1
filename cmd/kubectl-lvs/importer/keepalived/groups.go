package keepalived

import (
	"cmp"
	"errors"
	"math"
	"net/netip"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

// frontends returns the services that a virtual_server stands for, without their protocol.
func frontends(n *node, groups map[string]*node) (found []model.Frontend) {
	switch n.arg(0) {
	case "fwmark":
		found = mark(n, 1)
	case "group":
		group := groups[n.arg(1)]
		if group == nil {
			n.skipf("there is no virtual_server_group %.40q", n.arg(1))
			return nil
		}
		group.read = true
		for _, entry := range group.entries {
			found = append(found, groupEntry(entry)...)
			if len(found) > model.MaxServices {
				break // Config.Add refuses this many.
			}
		}
	default:
		if addr, port, ok := n.endpoint(); ok {
			return []model.Frontend{{Addr: addr, Port: port}}
		}
		return nil
	}
	if len(found) == 0 {
		n.skipf("it has no valid address or mark")
	}
	return found
}

func mark(n *node, i int) []model.Frontend {
	if value, ok := n.number(i, leadingInteger, 1, math.MaxUint32); ok {
		return []model.Frontend{{Mark: uint32(value)}}
	}
	return nil
}

func groupEntry(n *node) (found []model.Frontend) {
	if n.name == "fwmark" {
		return mark(n, 0)
	}
	text := n.name
	// In 192.0.2.1-9, the end replaces the last part of the address.
	if first, last, isRange := strings.Cut(text, "-"); isRange && !strings.ContainsAny(last, ".:") {
		text = first + "-" + first[:strings.LastIndexAny(first, ".:")+1] + last
	}
	addresses, err := model.Addresses(text, model.MaxServices)
	if prefix, _ := netip.ParsePrefix(text); prefix != prefix.Masked() {
		err = errors.New("the network has host bits")
	}
	port, ok := n.port(0)
	if err != nil || !ok {
		n.skipf("%v", cmp.Or(err, errors.New("the port is invalid")))
		return nil
	}
	if len(n.args) > 1 {
		n.warnf("keepalived reads one address and port per line, and ignores the rest")
	}
	for _, addr := range addresses {
		found = append(found, model.Frontend{Addr: addr, Port: port})
	}
	return found
}
