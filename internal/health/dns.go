package health

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// recordTypes are those that can be asked for (IANA, DNS parameters).
var recordTypes = map[v1alpha1.DNSType]dnsmessage.Type{
	"A": dnsmessage.TypeA, "AAAA": dnsmessage.TypeAAAA, "CNAME": dnsmessage.TypeCNAME, "DNSKEY": 48, "MX": dnsmessage.TypeMX,
	"NS": dnsmessage.TypeNS, "PTR": dnsmessage.TypePTR, "RRSIG": 46, "SOA": dnsmessage.TypeSOA, "SRV": dnsmessage.TypeSRV,
	"TXT": dnsmessage.TypeTXT,
}

// readDNS reads a question to a name server.
func readDNS(check *v1alpha1.HealthCheck) (try, error) {
	asked := check.DNS
	if asked == nil {
		asked = &v1alpha1.DNSCheck{}
	}
	name, err := dnsmessage.NewName(strings.TrimSuffix(asked.Name, ".") + ".")
	if err != nil {
		return nil, fmt.Errorf("dns.name: %w", err)
	}
	kind, known := recordTypes[cmp.Or(asked.Type, "SOA")]
	if !known {
		return nil, fmt.Errorf("dns.type %q is unknown", asked.Type)
	}
	question := dnsmessage.Question{Name: name, Type: kind, Class: dnsmessage.ClassINET}
	if _, err := packed(question, 0); err != nil {
		return nil, fmt.Errorf("dns.name %q: %w", asked.Name, err)
	}
	return plain(func(ctx context.Context, server netip.AddrPort) error {
		id := uint16(rand.Uint32()) //nolint:gosec // It tells answers apart.
		query, err := packed(question, id)
		if err != nil {
			return err
		}
		return exchange(ctx, server, query, func(answer []byte) (bool, error) {
			var parser dnsmessage.Parser
			header, err := parser.Start(answer)
			switch {
			case err != nil || header.ID != id || !header.Response:
				return false, nil // It is not the answer to this question.
			case header.RCode != dnsmessage.RCodeSuccess:
				return true, failed("it answered " + rcode(header.RCode) + ", expected NOERROR")
			default:
				return true, nil
			}
		})
	}), nil
}

func packed(question dnsmessage.Question, id uint16) ([]byte, error) {
	message := dnsmessage.Message{Header: dnsmessage.Header{ID: id, RecursionDesired: true}, Questions: []dnsmessage.Question{question}}
	return message.Pack()
}

// rcode returns a response code as dig prints it.
func rcode(code dnsmessage.RCode) string {
	names := map[dnsmessage.RCode]string{
		dnsmessage.RCodeFormatError: "FORMERR", dnsmessage.RCodeServerFailure: "SERVFAIL", dnsmessage.RCodeNameError: "NXDOMAIN",
		dnsmessage.RCodeNotImplemented: "NOTIMP", dnsmessage.RCodeRefused: "REFUSED",
	}
	return cmp.Or(names[code], fmt.Sprintf("code %d", code))
}
