package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
)

func printPeers(out io.Writer, directors []overview.Director) {
	rows := [][]string{{"DIRECTOR", "BGP PEER", "ADDRESS", "STATE", "BFD", "ROUTES", "LAST ERROR"}}
	for _, d := range directors {
		for _, peer := range d.BGPPeers {
			rows = append(rows, []string{
				d.Name, peer.Name, orDash(peer.Address), peer.State, orDash(peer.BFD), fmt.Sprint(peer.Routes), peer.LastError,
			})
		}
	}
	if len(rows) > 1 {
		fmt.Fprintln(out)
		printTable(out, rows)
	}
}

func printRanges(out io.Writer, ranges []overview.Range) {
	rows := [][]string{{"POOL", "RANGE", "ANNOUNCE", "PEERS", "COMMUNITIES", "PREFERENCE", "AGGREGATE", "WITHDRAW"}}
	for _, r := range ranges {
		route := []string{"-", "-", "-", "-", "-"}
		if r.Announce != v1alpha1.AnnounceL2 {
			route = []string{
				listCell(r.Peers, "(all)"), listCell(r.Communities, "-"), fmt.Sprint(r.LocalPreference),
				aggregateCell(r.Aggregate), string(r.Withdraw),
			}
		}
		rows = append(rows, append([]string{r.Pool, listCell(r.Addresses, "(default)"), string(r.Announce)}, route...))
	}
	if len(rows) > 1 {
		fmt.Fprintln(out)
		printTable(out, rows)
	}
}

func aggregateCell(a *v1alpha1.BGPAggregate) string {
	if a == nil {
		return "-"
	}
	var words []string
	if a.IPv4PrefixLength > 0 {
		words = append(words, fmt.Sprintf("IPv4/%d", a.IPv4PrefixLength))
	}
	if a.IPv6PrefixLength > 0 {
		words = append(words, fmt.Sprintf("IPv6/%d", a.IPv6PrefixLength))
	}
	if len(a.Peers) > 0 {
		words = append(words, "to", strings.Join(a.Peers, ","))
	}
	return strings.Join(words, " ")
}

func listCell[T ~string](items []T, ifEmpty string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = string(item)
	}
	return cmp.Or(strings.Join(texts, ","), ifEmpty)
}
