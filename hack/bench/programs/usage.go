package programs

import (
	"fmt"
	"os"
	"time"
)

// Usage is what a thread or a process has used since it started.
type Usage struct {
	CPU time.Duration
	// Switches counts how often the scheduler has switched to it.
	Switches int64
}

// ThreadUsage reads the usage of the thread with this directory in /proc.
func ThreadUsage(dir string) (used Usage, err error) {
	stat, err := os.ReadFile(dir + "/schedstat")
	if err != nil {
		return used, err
	}
	var waited int64
	_, err = fmt.Sscan(string(stat), &used.CPU, &waited, &used.Switches)
	return used, err
}
