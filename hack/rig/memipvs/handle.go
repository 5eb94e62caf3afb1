package memipvs

import (
	"cmp"
	"net"
	"net/netip"

	libipvs "github.com/moby/ipvs"
)

func addrPort(ip net.IP, port uint16) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(addr.Unmap(), port)
}

func keyOf(s *libipvs.Service) serviceKey {
	if s.FWMark != 0 {
		return serviceKey{Family: s.AddressFamily, Mark: s.FWMark}
	}
	return serviceKey{Family: s.AddressFamily, Protocol: s.Protocol, At: addrPort(s.Address, s.Port)}
}

func changeOf(command uint8, s *libipvs.Service, d *libipvs.Destination) change {
	c := change{Command: command, Service: keyOf(s), Settings: settings{s.SchedName, s.Flags, s.Timeout, s.Netmask}}
	if d != nil {
		c.Destination = destination{addrPort(d.Address, d.Port), d.ConnectionFlags, uint32(d.Weight), d.UpperThreshold, d.LowerThreshold}
	}
	return c
}

func (k serviceKey) with(s settings) *libipvs.Service {
	return &libipvs.Service{
		AddressFamily: k.Family, Protocol: k.Protocol, Address: k.At.Addr().AsSlice(), Port: k.At.Port(), FWMark: k.Mark,
		SchedName: s.Scheduler, Flags: s.Flags, Timeout: s.Timeout, Netmask: s.Netmask,
	}
}

// NewService is that of libipvs.Handle.
func (t *Table) NewService(s *libipvs.Service) error { return t.apply(changeOf(newService, s, nil)) }

// UpdateService is that of libipvs.Handle.
func (t *Table) UpdateService(s *libipvs.Service) error { return t.apply(changeOf(setService, s, nil)) }

// DelService is that of libipvs.Handle.
func (t *Table) DelService(s *libipvs.Service) error { return t.apply(changeOf(delService, s, nil)) }

// NewDestination is that of libipvs.Handle.
func (t *Table) NewDestination(s *libipvs.Service, d *libipvs.Destination) error {
	return t.apply(changeOf(newDest, s, d))
}

// UpdateDestination is that of libipvs.Handle.
func (t *Table) UpdateDestination(s *libipvs.Service, d *libipvs.Destination) error {
	return t.apply(changeOf(setDest, s, d))
}

// DelDestination is that of libipvs.Handle.
func (t *Table) DelDestination(s *libipvs.Service, d *libipvs.Destination) error {
	return t.apply(changeOf(delDest, s, d))
}

// IsServicePresent is that of libipvs.Handle.
func (t *Table) IsServicePresent(s *libipvs.Service) bool {
	_, err := t.get(keyOf(s))
	return err == nil
}

// GetService is that of libipvs.Handle.
func (t *Table) GetService(s *libipvs.Service) (*libipvs.Service, error) {
	found, err := t.get(keyOf(s))
	if err != nil {
		return nil, err
	}
	return keyOf(s).with(found.settings), nil
}

// GetServices is that of libipvs.Handle.
func (t *Table) GetServices() (all []*libipvs.Service, _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, s := range t.services {
		all = append(all, key.with(s.settings))
	}
	return all, nil
}

// GetDestinations is that of libipvs.Handle.
func (t *Table) GetDestinations(s *libipvs.Service) (all []*libipvs.Destination, _ error) {
	found, _ := t.get(keyOf(s)) // The kernel's dump of a missing service is empty.
	for _, d := range found.destinations {
		all = append(all, &libipvs.Destination{
			AddressFamily: s.AddressFamily, Address: d.At.Addr().AsSlice(), Port: d.At.Port(),
			ConnectionFlags: d.Method, Weight: int(d.Weight), UpperThreshold: d.Upper, LowerThreshold: d.Lower,
		})
	}
	return all, nil
}

// GetConfig is that of libipvs.Handle.
func (t *Table) GetConfig() (*libipvs.Config, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return new(t.timeouts), nil
}

// SetConfig is that of libipvs.Handle. Zero leaves a timeout unchanged.
func (t *Table) SetConfig(c *libipvs.Config) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timeouts.TimeoutTCP = cmp.Or(c.TimeoutTCP, t.timeouts.TimeoutTCP)
	t.timeouts.TimeoutTCPFin = cmp.Or(c.TimeoutTCPFin, t.timeouts.TimeoutTCPFin)
	t.timeouts.TimeoutUDP = cmp.Or(c.TimeoutUDP, t.timeouts.TimeoutUDP)
	return nil
}

// Close is that of libipvs.Handle. The table stays.
func (t *Table) Close() {}
