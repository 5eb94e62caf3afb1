package firewall

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// fakeRuleset implements ruleset for one table.
type fakeRuleset struct {
	table  *nftables.Table
	base   []*nftables.Chain
	chains map[string][][]expr.Any
	sets   map[string][]nftables.SetElement
}

func (w fakeRuleset) ListChains() ([]*nftables.Chain, error) {
	chains := w.base
	for name := range w.chains {
		chains = append(chains, &nftables.Chain{Table: w.table, Name: name})
	}
	return chains, nil
}

func (w fakeRuleset) GetRules(_ *nftables.Table, chain *nftables.Chain) ([]*nftables.Rule, error) {
	var rules []*nftables.Rule
	for _, exprs := range w.chains[chain.Name] {
		rules = append(rules, &nftables.Rule{Exprs: exprs})
	}
	return rules, nil
}

func (w fakeRuleset) elements(_ *nftables.Table, set string) ([]nftables.SetElement, error) {
	return w.sets[set], nil
}

// input returns a table with one base chain on the input hook.
func input(family nftables.TableFamily, table, chain string, policy nftables.ChainPolicy) fakeRuleset {
	w := fakeRuleset{table: &nftables.Table{Name: table, Family: family}, chains: map[string][][]expr.Any{}}
	w.base = []*nftables.Chain{{
		Table: w.table, Name: chain, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput,
		Priority: nftables.ChainPriorityFilter, Policy: &policy,
	}}
	return w
}

func (w fakeRuleset) with(chain string, rules ...[]expr.Any) fakeRuleset {
	w.chains[chain] = rules
	return w
}

// rule joins expressions. The helpers below encode them as the nft command does.
func rule(parts ...[]expr.Any) []expr.Any {
	var all []expr.Any
	for _, p := range parts {
		all = append(all, p...)
	}
	return all
}

func to(kind expr.VerdictKind, chain string) []expr.Any {
	return []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: kind, Chain: chain}}
}

func accept() []expr.Any { return to(expr.VerdictAccept, "") }

func from(name string) []expr.Any {
	return []expr.Any{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1}, &expr.Cmp{Register: 1, Data: []byte(name + "\x00")}}
}

func port(number uint16) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, &expr.Cmp{Register: 1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: 1},
		&expr.Cmp{Register: 1, Data: binaryutil.BigEndian.PutUint16(number)},
	}
}

func portIn(set string) []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: 1},
		&expr.Lookup{SourceRegister: 1, SetName: set},
	}
}

func states(bits uint32) []expr.Any {
	return []expr.Any{
		&expr.Ct{Key: expr.CtKeySTATE, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: binaryutil.NativeEndian.PutUint32(bits), Xor: make([]byte, 4)},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: make([]byte, 4)},
	}
}

// network compares the first three bytes of the destination address.
func network(addr string) []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 16, Len: 3, DestRegister: 1},
		&expr.Cmp{Register: 1, Data: netip.MustParseAddr(addr).AsSlice()[:3]},
	}
}

func iptables(name string, info xt.InfoAny) []expr.Any {
	return []expr.Any{&expr.Match{Name: name, Info: info}}
}

var web = Packet{
	Interface: "eth0", Source: netip.MustParseAddr("192.0.2.10"), VIP: netip.MustParseAddr("192.0.2.100"), Protocol: netstate.TCP, Port: 80,
}

const established = expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED

// ufw returns the rules of `ufw default deny` with iptables-nft.
func ufw(user ...[]expr.Any) fakeRuleset {
	local := &xt.AddrTypeV1{Dest: 1 << unix.RTN_LOCAL}
	known := &xt.ConntrackMtinfo3{ConntrackMtinfo2: xt.ConntrackMtinfo2{StateMask: 6}}
	return input(nftables.TableFamilyIPv4, "filter", "INPUT", nftables.ChainPolicyDrop).
		with("INPUT", to(expr.VerdictJump, "ufw-before-input"), to(expr.VerdictJump, "ufw-user-input")).
		with("ufw-before-input",
			rule(from("lo"), accept()),
			rule(iptables("conntrack", known), accept()),
			to(expr.VerdictJump, "ufw-not-local")).
		with("ufw-not-local",
			rule(iptables("addrtype", local), to(expr.VerdictReturn, "")),
			to(expr.VerdictDrop, "")).
		with("ufw-user-input", append([][]expr.Any{rule(port(22), accept())}, user...)...)
}

// firewalld returns the rules of firewalld's public zone.
func firewalld(allowed ...[]expr.Any) fakeRuleset {
	prohibited := []expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}}
	return input(nftables.TableFamilyINet, "firewalld", "filter_INPUT", nftables.ChainPolicyAccept).
		with("filter_INPUT",
			rule(states(established), accept()),
			rule([]expr.Any{&expr.Ct{Key: expr.CtKeySTATUS, Register: 1}}, accept()), // ct status dnat
			rule(from("lo"), accept()),
			rule(states(expr.CtStateBitINVALID), to(expr.VerdictDrop, "")),
			to(expr.VerdictJump, "filter_INPUT_ZONES"),
			prohibited).
		with("filter_INPUT_ZONES", rule(from("eth0"), to(expr.VerdictGoto, "filter_IN_public"))).
		with("filter_IN_public", append(allowed, prohibited)...)
}

func TestFindDroppingChain(t *testing.T) {
	for name, c := range map[string]struct {
		rules fakeRuleset
		want  []Chain
	}{
		"an accepting host":        {rules: input(nftables.TableFamilyINet, "filter", "input", nftables.ChainPolicyAccept)},
		"ufw":                      {ufw(), []Chain{{Family: "ip", Table: "filter", Name: "INPUT", Manager: "ufw"}}},
		"ufw that allows the port": {rules: ufw(rule(iptables("tcp", &xt.Tcp{SrcPorts: [2]uint16{0, 0xffff}, DstPorts: [2]uint16{80, 80}}), accept()))},
		"ufw that allows another port": {
			ufw(rule(iptables("tcp", &xt.Tcp{SrcPorts: [2]uint16{0, 0xffff}, DstPorts: [2]uint16{443, 443}}), accept())),
			[]Chain{{Family: "ip", Table: "filter", Name: "INPUT", Manager: "ufw"}},
		},
		"firewalld":                         {firewalld(), []Chain{{Family: "inet", Table: "firewalld", Name: "filter_IN_public", Manager: "firewalld"}}},
		"firewalld that allows the network": {rules: firewalld(rule(network("192.0.2.0"), states(expr.CtStateBitNEW|expr.CtStateBitUNTRACKED), accept()))},
		"unsupported match": {
			input(nftables.TableFamilyINet, "filter", "input", nftables.ChainPolicyDrop).
				with("input", rule([]expr.Any{&expr.Limit{}}, accept()), rule([]expr.Any{&expr.Limit{}}, to(expr.VerdictDrop, ""))),
			[]Chain{{Family: "inet", Table: "filter", Name: "input"}},
		},
		"the guard":        {rules: input(nftables.TableFamilyINet, ownTable, "input", nftables.ChainPolicyDrop)},
		"the other family": {rules: input(nftables.TableFamilyIPv6, "filter", "INPUT", nftables.ChainPolicyDrop)},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := find(t.Context(), c.rules, web)
			if diff := cmp.Diff(c.want, got); err != nil || diff != "" {
				t.Errorf("error %v (-want +got):\n%s", err, diff)
			}
		})
	}
}

func TestFindLooksUpPortSets(t *testing.T) {
	key := binaryutil.BigEndian.PutUint16
	intervals := []nftables.SetElement{{Key: key(0), IntervalEnd: true}, {Key: key(443), IntervalEnd: true}, {Key: key(80)}, {Key: key(8000)}}
	for name, c := range map[string]struct {
		elements []nftables.SetElement
		ports    map[uint16]bool
	}{
		"single ports": {[]nftables.SetElement{{Key: key(22)}, {Key: key(80)}}, map[uint16]bool{22: true, 80: true, 79: false, 81: false}},
		"intervals":    {intervals, map[uint16]bool{79: false, 80: true, 442: true, 443: false, 7999: false, 8000: true, 65535: true}},
		"an empty set": {nil, map[uint16]bool{80: false}},
	} {
		t.Run(name, func(t *testing.T) {
			rules := input(nftables.TableFamilyINet, "filter", "input", nftables.ChainPolicyDrop).with("input", rule(portIn("ports"), accept()))
			rules.sets = map[string][]nftables.SetElement{"ports": c.elements}
			for number, allowed := range c.ports {
				packet := web
				packet.Port = number
				if got, err := find(t.Context(), rules, packet); err != nil || (len(got) == 0) != allowed {
					t.Errorf("port %d: %v, %v; want allowed %t", number, got, err, allowed)
				}
			}
		})
	}
}

func TestAdviceUsesFirewallTool(t *testing.T) {
	six := web
	six.VIP = netip.MustParseAddr("2001:db8::100")
	for want, c := range map[string]struct {
		chain  Chain
		packet Packet
	}{
		"ufw allow to 192.0.2.100": {Chain{Family: "ip", Table: "filter", Name: "INPUT", Manager: "ufw"}, web},
		"--zone=public --add-rich-rule='rule family=ipv4 destination address=192.0.2.100 accept'": {Chain{Family: "inet", Table: "firewalld", Name: "filter_IN_public", Manager: "firewalld"}, web},
		"--zone=$(firewall-cmd --get-zone-of-interface=eth0 ":                                     {Chain{Family: "inet", Table: "firewalld", Name: "filter_INPUT_POLICIES", Manager: "firewalld"}, web},
		"ip6tables -I INPUT -d 2001:db8::100 -j ACCEPT":                                           {Chain{Family: "ip6", Table: "filter", Name: "INPUT"}, six},
		"iptables-legacy -I INPUT -d 192.0.2.100 -j ACCEPT":                                       {Chain{Family: "ip", Table: "filter", Name: "INPUT", Legacy: true}, web},
		"insert rule inet my in ip daddr 192.0.2.100 acc":                                         {Chain{Family: "inet", Table: "my", Name: "in"}, web},
	} {
		if got := c.chain.Advice(c.packet); !strings.Contains(got, want) {
			t.Errorf("Advice() = %q, want it to contain %q", got, want)
		}
	}
}
