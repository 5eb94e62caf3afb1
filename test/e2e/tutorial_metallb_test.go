//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// bgpVIP is not on the nodes' network, so clients need a route to it.
const bgpVIP = "203.0.113.16"

const exposeHello = "kubectl create deployment hello --image=nginx:stable; kubectl expose deployment hello --type=LoadBalancer --port=80"

// protectSession gives MetalLB's peer the password that the guide uses as a placeholder.
const protectSession = `kubectl -n metallb-system create secret generic router --type=kubernetes.io/basic-auth --from-literal=password=PASSWORD
kubectl -n metallb-system patch bgppeer router --type=merge -p '{"spec":{"passwordSecret":{"name":"router"}}}'`

var (
	importOutput = regexp.MustCompile(`(?m)^(metallb-config\.yaml|VirtualServers):.*\n`)
	nextHop      = regexp.MustCompile(`via (\S+)`)
)

func TestTutorialMetalLB(t *testing.T) {
	s := newTutorialLab(t, 2)
	r := s.newReader(t, "guides/from-metallb.md")
	metallb, err := deploy.NewMetalLB(t.Context(), s.lab, r.dir, os.Stdout)
	noError(t, err)
	noError(t, metallb.Install(t.Context(), "192.168.11.230-192.168.11.249"))
	r.run(t, exposeHello, "")
	r.followUntil(t, "## With BGP")
}

// TestTutorialBGP migrates from MetalLB and returns to it, with a router that requires a password. Only one node becomes
// a director, so the second route returns only if the advertisement was saved before the guide restricted it.
func TestTutorialBGP(t *testing.T) {
	s := newTutorialLab(t, 2)
	r := s.newReader(t, "guides/from-metallb.md")
	r.env = append(r.env, "CLIENT="+cluster.Far)
	r.unread = strings.NewReplacer("192.168.11.230", bgpVIP, "director1 director2", director1).Replace(r.unread)
	r.unread = importOutput.ReplaceAllString(r.unread, "") // The guide shows the warnings for layer 2 mode.
	additions := *r
	additions.skipUntil(t, "## With BGP")

	stop, err := deploy.BIRD{Lab: s.lab, Dir: t.TempDir(), Password: "PASSWORD", Output: os.Stdout}.Start(t.Context())
	noError(t, err)
	defer stop()
	metallb, err := deploy.NewMetalLB(t.Context(), s.lab, r.dir, os.Stdout)
	noError(t, err)
	noError(t, metallb.InstallBGP(t.Context(), bgpVIP+"/28"))
	r.run(t, protectSession, "")
	r.run(t, exposeHello, "")
	s.awaitNextHops(t, "192.168.11.21", "192.168.11.22")

	r.followUntil(t, "Then [convert the configuration]")
	additions.followUntil(t, "## Annotations and classes")
	s.awaitNextHops(t, "192.168.11.21")
	r.followUntil(t, "## Return to MetalLB")
	s.awaitNextHops(t, "192.168.11.21")
	r.followUntil(t, "## With BGP")
	s.awaitNextHops(t, "192.168.11.21", "192.168.11.22")
}

// awaitNextHops waits until the router's route to bgpVIP has exactly these next hops, which must be sorted.
func (s *suite) awaitNextHops(t *testing.T, want ...string) {
	t.Helper()
	await(t, 5*time.Minute, func() string {
		var got []string
		for _, match := range nextHop.FindAllStringSubmatch(s.run(t, cluster.Router, "ip", "route", "show", bgpVIP), -1) {
			got = append(got, match[1])
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Sprintf("the router sends %s to %q, want %q", bgpVIP, got, want)
		}
		return ""
	})
}
