package programs

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// Usage is what the running threads of a process have used.
type Usage struct{ CPU time.Duration }

// ProcessUsage reads the scheduler's statistics of a process.
func ProcessUsage(pid int) (total Usage, err error) {
	tasks := fmt.Sprintf("/proc/%d/task", pid)
	threads, err := os.ReadDir(tasks)
	for _, thread := range threads {
		var used time.Duration
		stat, readErr := os.ReadFile(filepath.Join(tasks, thread.Name(), "schedstat"))
		_, scanErr := fmt.Sscan(string(stat), &used)
		total.CPU += used
		err = cmp.Or(err, readErr, scanErr)
	}
	return total, err
}
