package kernel

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// modulesDir has a folder for each module that is loaded. It is the same in every
// container.
const modulesDir = "/sys/module"

// modules remembers what the kernel said of its modules: asking for one that it lacks
// makes it run modprobe and write a line to its log, each time.
type modules struct {
	dir string

	mu         sync.Mutex
	schedulers map[string]bool
	tableSize  int
	// nftables are the missing modules of nftables, if probed is set.
	nftables nft.Modules
	probed   bool
	// absent are the other modules that were found missing when they were needed.
	absent map[ModuleMissing]bool
}

// scheduler says whether there is a scheduler, by what ask found. A missing one is asked
// for again once its module is loaded.
func (m *modules) scheduler(name string, ask func() (bool, error)) (bool, error) {
	if m.lacks(name) {
		return false, nil
	}
	m.mu.Lock()
	there := m.schedulers[name]
	m.mu.Unlock()
	if there {
		return true, nil
	}
	there, err := ask()
	if err == nil {
		m.learn(name, there)
	}
	return there, err
}

// learn takes note of whether there is a scheduler.
func (m *modules) learn(name string, there bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.schedulers == nil {
		m.schedulers = map[string]bool{}
	}
	m.schedulers[name] = there
}

// lacks says whether the kernel is known to have no scheduler of a name.
func (m *modules) lacks(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if there, asked := m.schedulers[name]; !asked || there {
		return false
	}
	_, err := os.Stat(filepath.Join(m.dir, "ip_vs_"+name))
	return err != nil
}

// connectionTableSize is the number of buckets that IPVS's connection table has, or may
// have: from Linux 7.2 on the table grows with the load up to that number, and only the
// module's parameter stays.
func (c *Client) connectionTableSize(ctx context.Context) (int, error) {
	m := &c.modules
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tableSize > 0 {
		return m.tableSize, nil
	}
	text, err := os.ReadFile(filepath.Join(m.dir, "ip_vs/parameters/conn_tab_bits"))
	bits, notNumber := strconv.Atoi(strings.TrimSpace(string(text)))
	if errors.Join(err, notNumber) == nil && bits > 0 && bits < 32 {
		m.tableSize = 1 << bits
		return m.tableSize, nil
	}
	size, err := c.askConnectionTableSize(ctx)
	if err == nil {
		m.tableSize = size
	}
	return size, err
}
