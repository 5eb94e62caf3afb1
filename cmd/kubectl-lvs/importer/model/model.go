// Package model describes a load balancer independently of its file format, and converts the
// description to API objects. Parsers fill in a Config as their program would read the file; Build
// reports what the API cannot express.
package model

import (
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// Ranges and groups multiply their input, so its size does not bound these numbers.
const (
	// MaxServices limits the services of a Config.
	MaxServices = 10_000
	// MaxServers limits the real servers of a service.
	MaxServers      = 256
	maxEntries      = 200_000
	maxTotalEntries = 4 * maxEntries
)

// Config is the configuration of one director.
type Config struct {
	Pos      source.Pos
	Services []Service
	// Floating are the addresses that VRRP moves.
	Floating []Floating
	// Priority is the VRRP priority, or 0 without VRRP.
	Priority    int32
	PriorityPos source.Pos
	// Pool holds the settings that translate directly.
	Pool  v1alpha1.DirectorPoolSpec
	Chart Chart

	entries int
}

// Add adds a service. It fails if the configuration becomes too large.
func (c *Config) Add(s Service) error {
	for _, server := range s.Servers {
		c.entries += 1 + len(server.Checks)
	}
	if len(c.Services) == MaxServices || c.entries > maxEntries {
		return fmt.Errorf("%s: the input exceeds the limit of %d virtual servers, or %d real servers and checks", s.Pos, MaxServices, maxEntries)
	}
	c.Services = append(c.Services, s)
	return nil
}

// AddFloating adds a VRRP address. It fails if the configuration becomes too large.
func (c *Config) AddFloating(f Floating) error {
	c.entries += len(f.Instance.Peers) + len(f.Instance.Trackers)
	if len(c.Floating) == MaxServices || len(f.Instance.Peers) > MaxServers || c.entries > maxEntries {
		return fmt.Errorf("%s: the input exceeds the limit of %d addresses, %d peers, or %d real servers and checks",
			f.Pos, MaxServices, MaxServers, maxEntries)
	}
	c.Floating = append(c.Floating, f)
	return nil
}

// Floating is an address that moves between directors.
type Floating struct {
	Pos      source.Pos
	Prefix   netip.Prefix
	Instance *Instance
}

// Instance is one host's definition of a VRRP instance.
type Instance struct {
	Pos  source.Pos
	Name string
	// Interface is the one on which the host announces the addresses.
	Interface string
	// Master means "state MASTER", which decides between equal priorities.
	Master bool
	// File is the host's main file, which may include that of Pos.
	File       string
	Priority   int32
	Preemption v1alpha1.Preemption
	// Source and Peers are the unicast addresses of this host and of the others, if the file has them.
	Source   netip.Addr
	Peers    []netip.Addr
	Trackers []Tracker
	// HasGlobalAddress means that not all its addresses are link-local.
	HasGlobalAddress bool
	// NoAccept means that the host drops connections to the instance's addresses.
	NoAccept bool
}

// Tracker is a script, process, file or BFD session on which an Instance depends.
type Tracker struct {
	Pos  source.Pos
	Name string
	// Command is a script's command line. It may contain passwords.
	Command string
	// Timing holds a script's interval, timeout and thresholds.
	Timing *v1alpha1.HealthCheck
	// Check is nil unless the tracker is a script that only tests a URL or port of the address Target.
	Check  *v1alpha1.HealthCheck
	Target netip.Addr
	// Weighted means that a failure changes the priority instead of releasing the addresses.
	Weighted bool
}

// Frontend identifies an IPVS service, either by Mark or by the other fields.
type Frontend struct {
	Mark uint32
	Addr netip.Addr
	// Port is 0 for all ports that no other service uses.
	Port     int32
	Protocol v1alpha1.Protocol
}

// Service is an IPVS service with its health checks.
type Service struct {
	Pos source.Pos
	Frontend
	Scheduler string
	// Flags are scheduler flags as ipvsadm names them.
	Flags []string
	// Persistence is in seconds. Netmask is its granularity, as a mask or a prefix length.
	Persistence        int
	Netmask            string
	Quorum, Hysteresis int32
	Servers            []Server
	Sorry              *Server
}

// Server is a real server or a sorry server.
type Server struct {
	Pos  source.Pos
	Addr netip.Addr
	// Port is 0 for the service's port.
	Port    int32
	Weight  int32
	Method  v1alpha1.ForwardingMethod
	Quiesce bool
	Checks  []Check
}

// Check is a health check that has no name yet, and whose values may exceed the API's limits.
// Port 0 stands for the server's port.
type Check struct {
	Pos source.Pos
	v1alpha1.HealthCheck
}

// Explanations that apply to several formats.
const (
	NoScripts    = "directors run no scripts; use the webhook in the DirectorPool's `notify.url`"
	NoScriptTest = "directors run no scripts; use another check type, or run the script behind `healthChecks[].http.endpoint`"
	NoMail       = "directors send no mail; alert on their metrics, or use the DirectorPool's `notify.url`"
	NoThresholds = "there are no connection limits; set them on the real server"
	NoOnePacket  = "UDP is scheduled per flow; shorten the DirectorPool's `ipvs.udpTimeout`"
	NoEngine     = "persistence uses the client's address, not the SIP Call-ID"
	OneDirector  = "one director announces all VIPs; to spread them, set pool.election.groups before you install"
	OnlyIPIP     = "the only tunnel type is IPIP, which the real server must accept instead"
)
