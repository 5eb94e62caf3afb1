package plan

import (
	"fmt"
	"strings"
)

// HTTPCase is a kind of HTTP traffic. Each request has RequestBytes.
type HTTPCase struct {
	ReplyKB   int
	KeepAlive bool
}

// RequestBytes is the size of a request with cookies.
const RequestBytes = 800

// HTTPCases returns the cases in the order of the table.
func HTTPCases() []HTTPCase {
	return []HTTPCase{{1, true}, {30, true}, {1, false}, {30, false}}
}

// String returns the heading of a column.
func (c HTTPCase) String() string {
	size := fmt.Sprint(c.ReplyKB, " KB")
	if c.KeepAlive {
		return size + ", keep-alive"
	}
	return size + ", new connection"
}

// HTTPPaths returns the names of the paths that get HTTP traffic by default.
func HTTPPaths() []string {
	return strings.Fields(`ipvs dr dr-cache keepalived haproxy cluster-dr cluster-dr-cache cluster-keepalived
		node-standby node-standby-cache node node-cache proxy node-local node-local-cache proxy-local`)
}

// HTTPSample has the instructions per request.
type HTTPSample struct {
	Path string
	Case HTTPCase
	// Announcer is for Path.Via, without nginx. All is for all hosts except the client and the switch.
	Announcer, All int64
}
