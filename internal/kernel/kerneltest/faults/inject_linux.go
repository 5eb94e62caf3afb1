package faults

import (
	"errors"
	"regexp"
	"runtime"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The netlink libraries have no common seam, so a seccomp filter passes the system calls of the operation's
// thread to a goroutine, which lets them continue or fail. See seccomp_unotify(2).

// requests are the system calls that can fail: opening a netfilter socket, sending a message, and access to
// sysctls, state files and eBPF objects. Go calls socket(2) without releasing the processor, so
// suspending that call could deadlock with the garbage collector.
var requests = []uint32{unix.SYS_BIND, unix.SYS_SENDTO, unix.SYS_SENDMSG, unix.SYS_OPENAT, unix.SYS_RENAMEAT, unix.SYS_BPF}

// notification is struct seccomp_notif.
type notification struct {
	id        uint64
	_         [2]uint32
	call      uint32
	_         [12]byte
	arguments [6]uint64
}

// mayFail excludes the bind calls of vishvananda/netlink, which closes its descriptor twice if one fails.
// Package conntrack opens a netfilter socket with that library too, which only the stack shows.
func (n notification) mayFail(stack func() string) bool {
	if n.call != unix.SYS_BIND {
		return true
	}
	protocol, _ := unix.GetsockoptInt(int(n.arguments[0]), unix.SOL_SOCKET, unix.SO_PROTOCOL)
	return protocol == unix.NETLINK_NETFILTER && !strings.Contains(stack(), "vishvananda/netlink")
}

// response is struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     int64
	errno int32
	flags uint32
}

// intercept calls operation on a new thread in the node's namespace. For each of its requests, another
// goroutine calls fails with a function that returns the operation's stack trace.
func (n *Node) intercept(operation func() error, fails func(trace func() string) bool) error {
	var setupErr error
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		defer close(result)
		if setupErr = unix.Setns(n.FD, unix.CLONE_NEWNET); setupErr != nil {
			return
		}
		var listener int
		if listener, setupErr = installFilter(); setupErr != nil {
			return
		}
		header := goroutineHeader()
		stack := func() string { return stackOf(header) }
		go supervise(listener, func(request notification) bool {
			return request.mayFail(stack) && fails(func() string { return traceOf(stack()) })
		})
		result <- operation()
	}()
	err := <-result
	n.Must(setupErr)
	return err
}

// goroutineHeader returns the start of the calling goroutine's stack trace, such as "goroutine 7 ".
func goroutineHeader() string {
	trace := make([]byte, 64)
	header, _, _ := strings.Cut(string(trace[:runtime.Stack(trace, false)]), "[")
	return header
}

// ownFrame matches a function of this module in a stack trace, and its line.
var ownFrame = regexp.MustCompile(`(?m)^github.com/lvs-operator/\S*/(\S+)\(.*\n.*(:\d+)`)

// stackOf returns the stack trace of an operation's goroutine.
func stackOf(header string) string {
	traces := make([]byte, 1<<17)
	_, trace, _ := strings.Cut(string(traces[:runtime.Stack(traces, true)]), "\n"+header)
	trace, _, _ = strings.Cut(trace, "/faults.(*Node).intercept")
	return trace
}

// traceOf lists the functions of this module in a stack trace, innermost first.
func traceOf(stack string) string {
	var frames []string
	for _, match := range ownFrame.FindAllStringSubmatch(stack, -1) {
		frames = append(frames, match[1]+match[2])
	}
	return strings.Join(frames, " from ")
}

// installFilter affects only the calling thread.
func installFilter() (listener int, _ error) {
	program := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // The number of the call.
	for _, call := range requests {
		program = append(program,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	program = append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	// A signal of the Go runtime would restart a suspended call, which would then count twice.
	var signals unix.Sigset_t
	signals.Val[0] = 1 << (unix.SIGURG - 1)
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &signals, nil); err != nil {
		return 0, err
	}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&filter)))
	if errno != 0 {
		return 0, errno
	}
	return int(fd), nil
}

// supervise answers the filter's notifications until its thread has ended.
func supervise(listener int, fails func(notification) bool) {
	defer unix.Close(listener) //nolint:errcheck // nothing is buffered
	for {
		events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(events, -1); errors.Is(err, unix.EINTR) {
			continue
		}
		if events[0].Revents&unix.POLLIN == 0 {
			return
		}
		var request notification
		if !ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&request)) {
			continue
		}
		reply := response{id: request.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		if fails(request) {
			reply = response{id: request.id, errno: -int32(unix.ENOMEM)}
		}
		ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply))
	}
}

// ioctl reports whether the call succeeded. It fails if a signal has made the thread withdraw its request.
func ioctl(fd int, command uintptr, argument unsafe.Pointer) bool {
	for {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), command, uintptr(argument)); errno != unix.EINTR {
			return errno == 0
		}
	}
}
