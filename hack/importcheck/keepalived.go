package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// script runs keepalived and prints the IPVS table, "==" and the log. The checker process dumps
// its configuration after it has programmed IPVS. It does not start without virtual servers. IPVS
// refuses real servers until the namespace has an address.
const script = `set -e
cd "$(mktemp -d)"
modprobe ip_vs
ip netns add k$$
ip -n k$$ link add eth0 up type dummy
ip -n k$$ address add 198.18.0.1/24 dev eth0
ip netns exec k$$ "$@" --dont-fork --dont-respawn --no-syslog --log-console --dump-conf \
	--pid $PWD/1 --vrrp_pid $PWD/2 --checkers_pid $PWD/3 >log 2>&1 &
for i in $(seq 50); do grep -q 'LVS Topology' log && break; sleep 0.1; done
sleep 0.5
ip netns exec k$$ ipvsadm -S -n
kill $! && wait
ip netns delete k$$
echo ==; cat log`

type checker struct {
	rig        *rig.Rig
	keepalived []string
	// stripped is the directory that the guest has under the same name.
	stripped string
}

func (c checker) runKeepalived(ctx context.Context, file string, flags ...string) (table []string, log string, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := c.rig.Output(ctx, slices.Concat(
		[]string{"sh", "-c", script, "sh"}, c.keepalived, flags, []string{"--use-file", path.Join(network.BinDir, file)})...)
	rules, log, _ := strings.Cut(out, "==\n")
	for rule := range strings.Lines(strings.ReplaceAll(rules, "--tun-type ipip", "")) {
		table = append(table, strings.Join(strings.Fields(rule), " "))
	}
	slices.Sort(table)
	return table, log, err
}

var expectation = regexp.MustCompile(`# expect: (.+)`)

// checkClaims runs keepalived on the project's own files, with their checks.
func (c checker) checkClaims(ctx context.Context, dir string) error {
	names, errs := fs.Glob(os.DirFS(dir), "*.conf")
	for _, name := range names {
		text, readErr := os.ReadFile(filepath.Join(dir, name))
		_, log, err := c.runKeepalived(ctx, "misread/"+name)
		for _, m := range expectation.FindAllStringSubmatch(string(text), -1) {
			if regexp.MustCompile(m[1]).MatchString(log) {
				fmt.Printf("confirmed: %s\n", m[1])
			} else {
				err = errors.Join(err, fmt.Errorf("%s: keepalived's log lacks %q", name, m[1]))
			}
		}
		errs = errors.Join(errs, readErr, err)
		if err != nil {
			fmt.Println(log)
		}
	}
	return errs
}
