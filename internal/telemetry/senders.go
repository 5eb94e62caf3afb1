package telemetry

import (
	"fmt"
	"net/netip"
	"net/url"
)

// MaxDirectorAddresses limits Senders.Directors, because each address costs an evaluation of the firewall.
const MaxDirectorAddresses = 256

// Senders are the source addresses that a Probe distinguishes. No packet is sent to or from them.
type Senders struct {
	// Client is optional.
	Client netip.Addr
	// Directors are the sources of the pool's probes, which must not count as clients.
	Directors []netip.Addr
}

// Query returns the parameters for ProbePath.
func (s Senders) Query() url.Values {
	query := url.Values{}
	if s.Client.IsValid() {
		query.Set("client", s.Client.String())
	}
	for _, addr := range s.Directors[:min(len(s.Directors), MaxDirectorAddresses)] {
		query.Add("director", addr.String())
	}
	return query
}

// ParseSenders is the inverse of Senders.Query.
func ParseSenders(query url.Values) (s Senders, err error) {
	if err := s.Client.UnmarshalText([]byte(query.Get("client"))); err != nil {
		return s, fmt.Errorf("the parameter client: %w", err)
	}
	if len(query["director"]) > MaxDirectorAddresses {
		return s, fmt.Errorf("the parameter director has more than %d values", MaxDirectorAddresses)
	}
	for _, text := range query["director"] {
		addr, err := netip.ParseAddr(text)
		if err != nil {
			return s, fmt.Errorf("the parameter director: %w", err)
		}
		s.Directors = append(s.Directors, addr)
	}
	return s, nil
}
