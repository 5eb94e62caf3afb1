// Command lvs-operator is the only program in the image. It runs director, realserver or manager,
// according to the name of the link through which it was started. The three share most of their
// libraries, which the image and a node's memory therefore hold only once.
//
// The init functions of all three run under every name. A package must therefore not register
// metrics or change other global state before its command starts.
package main

import (
	"fmt"
	"os"
	"path/filepath"

	director "github.com/lvs-operator/lvs-operator/cmd/director/app"
	manager "github.com/lvs-operator/lvs-operator/cmd/manager/app"
	realserver "github.com/lvs-operator/lvs-operator/cmd/realserver/app"
)

func main() {
	switch name := filepath.Base(os.Args[0]); name {
	case "director":
		director.Main()
	case "realserver":
		realserver.Main()
	case "manager":
		// The manager runs no health checks, so it needs none of the leniency of godebug.go. The last
		// value of a setting wins, so the user's GODEBUG still applies.
		_ = os.Setenv("GODEBUG", "x509negativeserial=0,"+os.Getenv("GODEBUG")) // The name is valid.
		manager.Main()
	default:
		fmt.Fprintf(os.Stderr, "%s: start this program through a link named director, realserver or manager\n", name)
		os.Exit(2)
	}
}
