//go:build rig

package rig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// The client's first ports without and with the cache. Both ranges are below the ephemeral ports.
const controlPorts, cachedPorts = 2000, 16000

// endings are the ways in which a connection ends. The last three bits of the client's port select one.
var endings = [8]string{"vanishes", "idles", "client resets", "server resets", "closes", "closes", "closes", "server closes"}

const dropResetsOfVanished = `nft 'table inet vanished { chain out { type filter hook output priority 0;
	tcp dport 7000 tcp sport & 7 == 0 tcp flags & rst == rst drop; }; }'`

func setTCPOption(t *testing.T, conn net.Conn, option int) {
	t.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	rigtest.Must(t, err)
	rigtest.Must(t, raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, 1) }))
	rigtest.Must(t, err)
}

// end closes both sockets. With TCP_REPAIR, that sends no packet.
func (s stream) end(t *testing.T, ending string) {
	t.Helper()
	first, second := s.client, s.server
	if strings.HasPrefix(ending, "server") {
		first, second = second, first
	}
	switch {
	case strings.HasSuffix(ending, "resets"):
		rigtest.Must(t, first.(*net.TCPConn).SetLinger(0))
	case !strings.HasSuffix(ending, "closes"):
		setTCPOption(t, first, unix.TCP_QUICKACK)
		setTCPOption(t, first, unix.TCP_REPAIR)
		rigtest.Must(t, first.Close())
		if ending == "vanishes" {
			_, err := second.Write([]byte{0})
			rigtest.Must(t, err)
		}
		setTCPOption(t, second, unix.TCP_REPAIR)
		rigtest.Must(t, second.Close())
		return
	}
	rigtest.Must(t, first.Close())
	if _, err := second.Read([]byte{0}); os.IsTimeout(err) {
		t.Fatalf("%s: the other end of %s noticed nothing", ending, s.client.RemoteAddr())
	}
	rigtest.Must(t, second.Close())
}

// request opens a connection from a port of the calling thread's host, and exchanges messages of 800 bytes.
func (p cachedPath) request(t *testing.T, port int) stream {
	t.Helper()
	dialer := net.Dialer{KeepAlive: -1, LocalAddr: &net.TCPAddr{Port: port}, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) })
	}}
	client, err := dialer.DialContext(context.Background(), "tcp", p.vip.String())
	deadline := time.Now().Add(rigtest.SlowResponse)
	rigtest.Must(t, errors.Join(err, p.listener.SetDeadline(deadline)))
	server, err := p.listener.Accept()
	rigtest.Must(t, err)
	err = errors.Join(client.SetDeadline(deadline), server.SetDeadline(deadline))
	message := make([]byte, 800)
	for _, ends := range slices.Repeat([][2]net.Conn{{client, server}, {server, client}}, 2) {
		_, writeErr := ends[0].Write(message)
		_, readErr := io.ReadFull(ends[1], message)
		err = errors.Join(err, writeErr, readErr)
	}
	rigtest.Must(t, err)
	return stream{client, server}
}

// endConnections opens and ends count connections on each path, and returns their entries.
func (s *cacheSite) endConnections(t *testing.T, firstPort, count int) map[string]int {
	t.Helper()
	rigtest.Sh(t, network.Client, dropResetsOfVanished)
	rigtest.Must(t, network.Do(network.Client, func() error {
		for port := firstPort; port < firstPort+count; port++ {
			for _, p := range s.paths {
				p.request(t, port).end(t, endings[port%len(endings)])
			}
		}
		return nil
	}))
	if count > len(endings) {
		time.Sleep(135 * time.Second) // Some closed connections have expired, so all must.
	}
	return s.entries(t, firstPort, count)
}

// entries counts the TCP entries of some client ports in conntrack and IPVS, by ending and state. It omits the
// directors' probes: the addresses of the client end in 10.
func (s *cacheSite) entries(t *testing.T, firstPort, count int) map[string]int {
	t.Helper()
	found := map[string]int{}
	add := func(port int, description ...any) {
		if port >= firstPort && port < firstPort+count {
			found[fmt.Sprint(endings[port%len(endings)], description)]++
		}
	}
	for _, node := range []*rigtest.Node{s.active, s.worker} {
		rigtest.Must(t, network.Do(node.Name, func() error {
			flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, nl.FAMILY_ALL)
			for _, flow := range flows {
				if tcp, ok := flow.ProtoInfo.(*netlink.ProtoInfoTCP); ok && strings.HasSuffix(flow.Forward.SrcIP.String(), "10") {
					add(int(flow.Forward.SrcPort), "conntrack", flow.Forward.DstIP, "state", tcp.State, "for hours:", flow.TimeOut > 3600)
				}
			}
			return err
		}))
	}
	// A read skips and repeats entries while others change, so this merges two.
	const list = `cat /proc/net/ip_vs_conn /proc/net/ip_vs_conn | awk '/^TCP [^ ]*(0B0A|:0010) / && !seen[$2 $3 $4]++'`
	for line := range strings.Lines(rigtest.Sh(t, s.active.Name, list)) {
		fields := strings.Fields(line)
		port, _ := strconv.ParseUint(fields[2], 16, 16)
		add(int(port), "IPVS", fields[3], fields[7])
	}
	if len(found) < len(s.paths) {
		t.Fatalf("too few entries: %v", found)
	}
	return found
}

func (s *cacheSite) conntrackSettings(t *testing.T) (settings []string) {
	for _, node := range s.nodes {
		settings = append(settings, rigtest.Sh(t, node.Name, "grep . /proc/sys/net/netfilter/nf_conntrack_tcp_*"))
	}
	return settings
}

// wantTCPHits expects hits for each port on the director, and none on the last hop.
func (s *cacheSite) wantTCPHits(t *testing.T) {
	t.Helper()
	for daemon, want := range map[*rigtest.Daemon]int{s.active.Director: len(s.paths) + 4, s.active.Agent: 0, s.worker.Agent: 0} {
		cached := daemon.Metrics(t)
		maps.DeleteFunc(cached, func(series string, value float64) bool {
			return value == 0 || !strings.Contains(series, "_cached_") || !strings.Contains(series, `"TCP"`)
		})
		if len(cached) != want {
			t.Errorf("want %d series with TCP hits, got %v", want, cached)
		}
	}
}

// kernelMiB returns the memory that the guest's kernel cannot reclaim.
func kernelMiB(t *testing.T) int {
	t.Helper()
	used, err := strconv.Atoi(strings.TrimSpace(rigtest.Sh(t, "",
		`awk '/^(SUnreclaim|Percpu|VmallocUsed)/ {n += $2} END {print n}' /proc/meminfo`)))
	rigtest.Must(t, err)
	return used >> 10
}

const slabGrowth = `awk 'NR == FNR {used[$1] = $2; all[$1] = $3; next}
	{print int(($2 - used[$1]) * $4 / 1024), int(($3 - all[$1]) * $4 / 1024), $1}' /tmp/slabinfo /proc/slabinfo | sort -rn | head -8`

func TestFlowCacheSoak(t *testing.T) {
	rigtest.Long(t)
	const connections = 100_000
	s := newCacheSite(t, "")
	rigtest.Must(t, network.Sysctl("", "net.netfilter.nf_conntrack_max=262144"))
	// Entries of the first half must not expire during the second, or they would hide its growth.
	s.PatchPool(t, `{"spec":{"ipvs":{"tcpTimeout":"2h"}}}`)
	for _, node := range s.nodes {
		const prefix = "net.netfilter.nf_conntrack_tcp_timeout_"
		rigtest.Must(t, network.Sysctl(node.Name, prefix+"unacknowledged=3500", prefix+"max_retrans=3500"))
	}
	soak := func(firstPort int) (entries map[string]int, grownMiB int) {
		before, began := kernelMiB(t), time.Now()
		rigtest.Sh(t, "", "cp /proc/slabinfo /tmp/slabinfo")
		entries = s.endConnections(t, firstPort, connections/len(s.paths))
		grownMiB = kernelMiB(t) - before
		t.Logf("%s later, the kernel's memory has grown by %d MiB; entries: %v", time.Since(began), grownMiB, entries)
		t.Log("the slabs that have grown most, with their used and allocated KiB:\n" + rigtest.Sh(t, "", slabGrowth))
		return entries, grownMiB
	}
	// Memory that the kernel frees soon after the setup would hide the growth of the first half.
	const warmUpPorts = 80
	atStart := kernelMiB(t)
	s.endConnections(t, controlPorts-warmUpPorts, warmUpPorts)
	t.Logf("the warm-up has changed the kernel's memory by %d MiB", kernelMiB(t)-atStart)
	want, without := soak(controlPorts)
	s.restartAgents(t, true)
	got, with := soak(cachedPorts)
	if diff := cmp.Diff(want, got); diff != "" || with > without+without/10 {
		t.Errorf("%d MiB instead of %d, and entries (-without +with the cache):\n%s", with, without, diff)
	}
	s.wantTCPHits(t)
}
