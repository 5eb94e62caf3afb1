package ipvs

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	procConnections = "/proc/thread-self/net/ip_vs_conn"
	// maxSampledConnections bounds the read, whose cost is quadratic in older kernels. The table is
	// in hash order, so its beginning is a fair sample.
	maxSampledConnections = 10000
)

// Handshakes samples the TCP connections of a service whose clients match, by destination. IPVS
// sees only the client's packets, and keeps a connection in SYN_RECV until the client acknowledges the
// server's reply.
func (t *Table) Handshakes(
	ctx context.Context, service netstate.ServiceKey, match func(client netip.Addr) bool,
) (counts map[netip.Addr]telemetry.Handshakes, err error) {
	err = t.ns.Run(ctx, func() error {
		table, err := os.Open(procConnections)
		if err != nil {
			return err
		}
		counts, err = countHandshakes(table, service, match)
		return errors.Join(err, table.Close())
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the IPVS connections: %w", err)
	}
	return counts, nil
}

func countHandshakes(
	table io.Reader, service netstate.ServiceKey, match func(netip.Addr) bool,
) (map[netip.Addr]telemetry.Handshakes, error) {
	// The columns that ip_vs_conn_seq_show prints.
	const protocol, client, clientPort, vip, port, destination, state = 0, 1, 2, 3, 4, 5, 7
	counts, wantPort := map[netip.Addr]telemetry.Handshakes{}, fmt.Sprintf("%04X", service.Port)
	lines := bufio.NewScanner(table)
	for n := 0; n < maxSampledConnections && lines.Scan(); n++ {
		c := strings.Fields(lines.Text())
		// The client port 0 marks a persistence template.
		if len(c) <= state || c[protocol] != service.Protocol.String() || c[port] != wantPort || c[clientPort] == "0000" ||
			parseProcAddr(c[vip]) != service.Key.Addr || !match(parseProcAddr(c[client])) {
			continue
		}
		to := parseProcAddr(c[destination])
		count := counts[to]
		if c[state] == "SYN_RECV" {
			count.HalfOpen++
		} else {
			count.Completed++
		}
		counts[to] = count
	}
	return counts, lines.Err()
}

// parseProcAddr parses a hexadecimal IPv4 or an expanded IPv6 address, or returns the zero Addr.
func parseProcAddr(text string) netip.Addr {
	raw, _ := hex.DecodeString(strings.ReplaceAll(text, ":", ""))
	addr, _ := netip.AddrFromSlice(raw)
	return addr
}
