package firewall

import (
	"sync"

	"github.com/google/nftables"
)

// kernelRules implements ruleset. It reads each object from the kernel only once.
type kernelRules struct {
	conn   *nftables.Conn
	chains func() ([]*nftables.Chain, error)
	rules  map[objectName][]*nftables.Rule
	sets   map[objectName][]nftables.SetElement
}

// objectName identifies a chain or a set.
type objectName struct {
	family      nftables.TableFamily
	table, name string
}

func newKernelRules(conn *nftables.Conn) kernelRules {
	return kernelRules{conn, sync.OnceValues(conn.ListChains), map[objectName][]*nftables.Rule{}, map[objectName][]nftables.SetElement{}}
}

// ListChains implements ruleset.
func (k kernelRules) ListChains() ([]*nftables.Chain, error) { return k.chains() }

// GetRules implements ruleset.
func (k kernelRules) GetRules(table *nftables.Table, chain *nftables.Chain) ([]*nftables.Rule, error) {
	return cached(k.rules, objectName{table.Family, table.Name, chain.Name}, func() ([]*nftables.Rule, error) { return k.conn.GetRules(table, chain) })
}

func (k kernelRules) elements(table *nftables.Table, set string) ([]nftables.SetElement, error) {
	return cached(k.sets, objectName{table.Family, table.Name, set}, func() ([]nftables.SetElement, error) {
		return k.conn.GetSetElements(&nftables.Set{Table: table, Name: set})
	})
}

// cached returns the value of a key, and calls read if the cache lacks it.
func cached[K comparable, V any](cache map[K]V, key K, read func() (V, error)) (V, error) {
	if value, found := cache[key]; found {
		return value, nil
	}
	value, err := read()
	if err == nil {
		cache[key] = value
	}
	return value, err
}
