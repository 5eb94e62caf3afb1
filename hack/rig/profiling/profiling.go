// Package profiling lets tests read the profiles and allocations of a program on the native rig. Package overlay adds it.
package profiling

import (
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"runtime/metrics"
)

// Socket returns the path of a process's socket.
func Socket(pid int) string { return fmt.Sprintf("/run/rig/profiling-%d", pid) }

// Serve answers /debug/pprof/NAME, and /allocated with the bytes that the process has allocated so far.
// Outside the rig it does nothing.
func Serve() {
	listener, err := net.Listen("unix", Socket(os.Getpid()))
	if err != nil {
		return
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/allocated", func(w http.ResponseWriter, _ *http.Request) {
		samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
		metrics.Read(samples)
		fmt.Fprint(w, samples[0].Value.Uint64())
	})
	_ = http.Serve(listener, mux)
}
