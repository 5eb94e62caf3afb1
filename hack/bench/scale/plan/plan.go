// Package plan is what the scale benchmark and its runner in the guest agree on: the
// hosts, the table of virtual servers, and what the runner answers.
package plan

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
)

const (
	// Hosts is how many real servers there are in all.
	Hosts = 250
	// Each is how many of them every virtual server has.
	Each = 10
	// Most is the largest number of virtual servers that the addresses are enough for.
	Most = 16000
	// Port is that of all virtual servers.
	Port = 80

	// VIPs is the part of the segment, 10.80.0.0/16, for VIPs.
	VIPs = "10.80.64.0/18"
	// Servers is the part for real servers.
	Servers = "10.80.1.0/24"
)

// The hosts by name. Scratch is a director's host for what is compared with directors.
const (
	Director1 = "director1"
	Director2 = "director2"
	Scratch   = "scratch"
	Farm      = "farm"
	Client    = "client"
	Router    = "router"
)

// Where things are in the guest.
const (
	// Dir has what the machine brings.
	Dir      = "/bench"
	Runner   = Dir + "/runner"
	Director = Dir + "/director"
	// KeepalivedDir has keepalived, and KeepalivedFile the command that starts it, a word
	// a line.
	KeepalivedDir  = Dir + "/keepalived"
	KeepalivedFile = Dir + "/keepalived.command"
	// RunDir has what programs keep while they run, and LogDir what they write.
	RunDir = "/run/bench"
	LogDir = RunDir + "/logs"
	// CPUProfile and HeapProfile are those of a director that was built to make them.
	CPUProfile  = RunDir + "/cpu.pprof"
	HeapProfile = RunDir + "/heap.pprof"
)

// VIP is the address of a virtual server, counted from 0.
func VIP(number int) netip.Addr { return offset("10.80.64.0", number+1) }

// Server is the address of a real server, counted from 0.
func Server(number int) netip.Addr { return offset("10.80.1.0", number%Hosts+1) }

// ServersOf are the real servers of a virtual server. All hosts have equally many.
func ServersOf(number int) []netip.Addr {
	servers := make([]netip.Addr, Each)
	for i := range servers {
		servers[i] = Server(number*Each + i)
	}
	return servers
}

func offset(from string, by int) netip.Addr {
	base := netip.MustParseAddr(from).As4()
	base[2] += byte(by >> 8)
	base[3] += byte(by)
	return netip.AddrFrom4(base)
}

// Machines are the hosts of the benchmark.
func Machines() []hosts.Host {
	farm := hosts.Host{Name: Farm, MAC: "52:54:00:bb:01:00"}
	for i := range Hosts {
		farm.Segment = append(farm.Segment, Server(i).String()+"/16")
	}
	// All VIPs are the real servers' own. They are on no interface, so ARP has no answer
	// for them where arp_ignore is 1.
	farm.Setup = []string{"route add local " + VIPs + " dev lo"}
	return []hosts.Host{
		{Name: Director1, MAC: "52:54:00:bb:00:15", Segment: []string{"10.80.0.21/16"}, Management: "10.244.31.21/24"},
		{Name: Director2, MAC: "52:54:00:bb:00:16", Segment: []string{"10.80.0.22/16"}, Management: "10.244.31.22/24"},
		{Name: Scratch, MAC: "52:54:00:bb:00:17", Segment: []string{"10.80.0.23/16"}},
		farm,
		{Name: Client, MAC: "52:54:00:bb:00:0a", Segment: []string{"10.80.0.10/16"}},
		{Name: Router, MAC: "52:54:00:bb:00:01", Segment: []string{"10.80.0.1/16"}},
	}
}

// Table is what ipvsadm -R reads: the table that directors make for so many virtual
// servers.
func Table(count int) string {
	var b strings.Builder
	for i := range count {
		vip := VIP(i)
		fmt.Fprintf(&b, "-A -t %s:%d -s wrr\n", vip, Port)
		for _, server := range ServersOf(i) {
			fmt.Fprintf(&b, "-a -t %s:%d -r %s:%d -g -w 1\n", vip, Port, server, Port)
		}
	}
	return b.String()
}

// CutOf begins the name of the runner's step that ends a director's host and times the
// takeover. The host's name follows.
const CutOf = "cut-"

// Took is how long something took.
type Took struct {
	Seconds float64 `json:"seconds"`
}

// Name is that of a virtual server's object.
func Name(number int) string { return fmt.Sprintf("vs-%05d", number) }

// Cost is what a director takes that has nothing to do.
type Cost struct {
	// CPUShare is how much of one processor it uses.
	CPUShare          float64 `json:"cpuShare"`
	RequestsPerMinute float64 `json:"requestsPerMinute"`
}

// Memory is what a process has now, and had at most, in MiB.
type Memory struct {
	Resident float64 `json:"resident"`
	Peak     float64 `json:"peak"`
}

// Restart is what a restart of a director did.
type Restart struct {
	// Requests were begun by clients meanwhile, and Failed those without an answer.
	Requests int `json:"requests"`
	Failed   int `json:"failed"`
	// Writes are changes of IPVS entries.
	Writes int `json:"writes"`
	// Errors are reasons of failures.
	Errors []string `json:"errors,omitempty"`
}

// Announced is when the first and the last VIP was announced, counted from the event.
type Announced struct {
	First float64 `json:"first"`
	Last  float64 `json:"last"`
}

// The benchmark of health checks has each host in one virtual server, so that no two checks
// are equal, and asks 5,000 times a minute.
const (
	Checked      = Hosts / Each
	CheckSeconds = 3
)

// Checking is what health checks take in a minute.
type Checking struct {
	// CPUSeconds is the processor time of all processes of the director's host.
	CPUSeconds float64 `json:"cpuSeconds"`
	// Checks are the connections that real servers accepted.
	Checks float64 `json:"checks"`
}
