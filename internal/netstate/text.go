package netstate

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// ErrText means that a state cannot be formatted, or that a text cannot be parsed.
var ErrText = errors.New("invalid state text")

const (
	// continuation starts a line that continues the previous one. Release 0.9.0 rejects unknown tokens,
	// but skips this line as a comment, and so can read the rest after a rollback.
	continuation = "#+"
	perClient    = "per-client"
)

// MarshalText writes one entry per line in canonical order, in a format similar to `ipvsadm -Sn`:
//
//	guard 192.0.2.1
//	guard TCP 192.0.2.1:80
//	guard refuses TCP 192.0.2.1:80 to 10.0.0.0-10.0.0.255
//	guard limits TCP 192.0.2.1:80 to 5000 of TCP 80
//	#+ per-client 20
//	guard proxied TCP 192.0.2.1:8080
//	guard internal TCP 192.0.2.1:80
//	guard masqueraded UDP 192.0.2.1:5000 through 5100
//	address 192.0.2.1 dev dummy-lvs src 10.0.0.2
//	service TCP 192.0.2.1:80 wrr persistence 300 prefix 24
//	destination TCP 192.0.2.1:80 10.0.0.7:80 DR weight 1
//	guard marked TCP 192.0.2.1:443
//	service marked TCP 192.0.2.1:443 wrr
//
// It omits default values, and equal states have equal texts. It returns ErrText for an empty name,
// a name with white space, a missing address, or a persistence that is not in whole seconds.
func (s State) MarshalText() ([]byte, error) {
	var w textWriter
	for _, k := range slices.SortedFunc(maps.Keys(s.Guard), compareGuard) {
		w.guard(k)
	}
	for _, k := range slices.SortedFunc(maps.Keys(s.Addresses), compareAddresses) {
		w.addressEntry(k, s.Addresses[k])
	}
	for _, k := range slices.SortedFunc(maps.Keys(s.Services), compareServices) {
		w.service(k, s.Services[k])
	}
	for _, k := range slices.SortedFunc(maps.Keys(s.Destinations), compareDestinations) {
		w.destination(k, s.Destinations[k])
	}
	return w.text.Bytes(), w.err
}

// textWriter keeps the first error.
type textWriter struct {
	text bytes.Buffer
	err  error
}

func (w *textWriter) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf("%w: "+format, append([]any{ErrText}, args...)...)
	}
}

func (w *textWriter) line(tokens ...string) {
	w.text.WriteString(strings.Join(tokens, " "))
	w.text.WriteByte('\n')
}

func (w *textWriter) token(what, s string) {
	if s == "" || strings.ContainsFunc(s, unicode.IsSpace) {
		w.fail("%s %q is not a single token", what, s)
	}
}

func (w *textWriter) address(a netip.Addr) {
	if !a.IsValid() {
		w.fail("an address is missing")
	}
	w.token("address", a.String())
}

func (w *textWriter) addressEntry(k AddressKey, v Address) {
	w.address(k.Addr)
	w.token("link", k.Link)
	tokens := []string{k.String()}
	if v.Source.IsValid() {
		w.token("source", v.Source.String())
		tokens = append(tokens, "src", v.Source.String())
	}
	w.line(tokens...)
}

func (w *textWriter) service(k ServiceKey, v Service) {
	w.address(k.Key.Addr)
	w.token("scheduler", v.Scheduler)
	tokens := []string{k.String(), v.Scheduler}
	if v.Flags != 0 {
		tokens = append(tokens, "flags", fmt.Sprintf("%#x", uint32(v.Flags)))
	}
	if v.OnePacket {
		tokens = append(tokens, "one-packet")
	}
	if v.Persistence%time.Second != 0 {
		w.fail("persistence %s of %s is not in whole seconds", v.Persistence, k)
	}
	if v.Persistence != 0 {
		tokens = append(tokens, "persistence", strconv.FormatInt(int64(v.Persistence/time.Second), 10))
	}
	if v.PersistencePrefix != defaultPrefix(k) {
		tokens = append(tokens, "prefix", strconv.Itoa(int(v.PersistencePrefix)))
	}
	w.line(tokens...)
}

func defaultPrefix(k ServiceKey) uint8 {
	if k.Key.Addr.Is6() {
		return 128
	}
	return 32
}

func (w *textWriter) destination(k DestinationKey, v Destination) {
	w.address(k.Service.Key.Addr)
	w.address(k.Addr)
	tokens := []string{
		k.String(), strings.ReplaceAll(v.Method.String(), " ", "-"),
		"weight", strconv.FormatUint(uint64(v.Weight), 10),
	}
	if v.LastWeight != 0 {
		tokens = append(tokens, "last", strconv.FormatUint(uint64(v.LastWeight), 10))
	}
	if v.Upper != 0 {
		tokens = append(tokens, "upper", strconv.FormatUint(uint64(v.Upper), 10))
	}
	if v.Lower != 0 {
		tokens = append(tokens, "lower", strconv.FormatUint(uint64(v.Lower), 10))
	}
	w.line(tokens...)
}

func (w *textWriter) guard(k GuardKey) {
	w.address(k.VIP)
	kinds := pick(k.Marked, 1, 0) + pick(k.Refused != "", 1, 0) + pick(k.Limits(), 1, 0)
	for _, flag := range k.flags() {
		kinds += pick(*flag.set, 1, 0)
	}
	if kinds > pick(k.isService(), 1, 0) {
		w.fail("%s combines attributes, or has one but is not a service", k)
	}
	if k.EndPort != 0 && (k.EndPort <= k.Port || !k.isService()) {
		w.fail("%s has an invalid port range", k)
	}
	if k.Refused != "" && !k.refuses() {
		w.fail("%s has an invalid address range, or combines it with another attribute", k)
	}
	w.line(strings.Replace(k.String(), " "+perClient, "\n"+continuation+" "+perClient, 1))
}
