package handshakes_test

import (
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func newObserver(n *faults.Node) *handshakes.Observer {
	namespace := nft.Namespace{Timeout: time.Minute}
	table := &nftables.Table{Name: "test", Family: nftables.TableFamilyINet}
	owner := nft.NewTable(table)
	owner.Chains = append(owner.Chains, handshakes.Placeholder(table))
	n.Must(namespace.Ensure(owner))
	observer := handshakes.AfterIPVS(namespace, table)
	n.T.Cleanup(observer.Close)
	// The library hides why a chain was not found.
	n.BestEffort = []string{"nft.HasChain"}
	return observer
}

func TestFailedRequests(t *testing.T) {
	for name, scenario := range map[string]faults.Scenario{
		"read servers": func(n *faults.Node) func() error {
			observer := newObserver(n)
			return func() error { _, err := observer.Completed(); return err }
		},
		"read ports": func(n *faults.Node) func() error {
			observer := newObserver(n)
			return func() error { _, err := observer.Ports(); return err }
		},
		"stop": func(n *faults.Node) func() error {
			observer := newObserver(n)
			_, err := observer.Completed()
			n.Must(err)
			return observer.Stop
		},
	} {
		t.Run(name, func(t *testing.T) { faults.Sweep(t, scenario) })
	}
}
