package balancing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// deniedIn returns the distinct valid entries of deniedSources in canonical form, and the first mistake among the others.
func deniedIn(all ...settings) (denied []any, mistake error) {
	denied = []any{}
	for _, s := range all {
		entries, isList := s[fieldDeniedSources].([]any)
		if !isList && s.has(fieldDeniedSources) {
			mistake = cmp.Or(mistake, errors.New("deniedSources must be a list"))
		}
		for i, entry := range entries {
			if text, err := canonical(entry); err != nil {
				mistake = cmp.Or(mistake, fmt.Errorf("deniedSources[%d]: %w", i, err))
			} else if !slices.Contains(denied, any(text)) {
				denied = append(denied, text)
			}
		}
	}
	return denied, mistake
}

// canonical rewrites an entry, which users often copy from a log, in the only spelling that the API server accepts.
// Host bits are a mistake, because /3 in place of /32 would deny an eighth of all addresses.
func canonical(entry any) (string, error) {
	text, isText := entry.(string)
	if !isText {
		return "", errors.New("it must be an address, a range or a network; quote an IPv6 address")
	}
	parts := strings.Split(text, "-")
	for i, part := range parts {
		parts[i] = strings.TrimSpace(part)
		if addr, err := netip.ParseAddr(parts[i]); err == nil {
			parts[i] = addr.Unmap().String()
		} else if network, err := netip.ParsePrefix(parts[i]); err == nil {
			parts[i] = network.String()
		}
	}
	text = strings.Join(parts, "-")
	_, err := iprange.Parse(text)
	return text, err
}

// deniedFor returns the entries of a VirtualServer's address family. The other address of a dual-stack Service then
// stays unchanged, and so do the connections of its internal clients.
func deniedFor(vs *v1alpha1.VirtualServer, s settings) (denied []v1alpha1.AddressRange) {
	isIPv6 := slices.ContainsFunc(vs.Spec.Addresses, func(addr v1alpha1.IPAddress) bool { return strings.Contains(string(addr), ":") })
	entries, _ := s[fieldDeniedSources].([]any)
	for _, entry := range entries {
		if text, _ := entry.(string); strings.Contains(text, ":") == isIPv6 {
			denied = append(denied, v1alpha1.AddressRange(text))
		}
	}
	return denied
}

// withDenials adds denied sources to the settings that replace a refused text, and returns a note for the message.
// A mistake must not admit a denied client, nor delay a denial during a flood. So the current entries stay, and
// the valid ones in text are added if they fit.
func (w writer) withDenials(ctx context.Context, kept settings, text string) (s settings, note string, err error) {
	current, err := settingsIn(w.vs)
	if err != nil {
		return nil, "", err
	}
	requested, _ := decode(text) // The caller reports the mistake.
	good, _ := deniedIn(kept)
	for _, sources := range [][]settings{{kept, requested, current}, {kept, current}} {
		denied, _ := deniedIn(sources...)
		if len(denied) == len(good) {
			break
		}
		trial := settings{}
		maps.Copy(trial, kept) // A text with only comments gives a nil map.
		trial[fieldDeniedSources] = denied
		if mistake, err := w.validate(ctx, trial); err != nil || mistake == "" {
			return trial, fmt.Sprintf("; despite the mistake, deniedSources is in effect with %d valid entries", len(denied)), err
		}
	}
	return kept, "", nil
}
