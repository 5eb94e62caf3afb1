//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// keepalivedPair has the master first.
type keepalivedPair struct {
	vip          string
	hosts, files []string
	processes    []*network.Process
}

func newKeepalivedPair(t *testing.T, vip, config string, hosts ...string) *keepalivedPair {
	pair := &keepalivedPair{vip: vip, hosts: hosts}
	for _, text := range masterAndBackup(config) {
		pair.files = append(pair.files, writeKeepalivedConf(t, text))
	}
	pair.start(t)
	return pair
}

func runKeepalived(t *testing.T, host, file string) *network.Process {
	return rigtest.Start(t, host, rigtest.Debian("keepalived", "--dont-fork", "--no-syslog", "--log-console", "--use-file", file,
		"--pid", file+".1", "--vrrp_pid", file+".2", "--checkers_pid", file+".3")...)
}

func (k *keepalivedPair) start(t *testing.T) {
	k.processes = nil
	for i, host := range k.hosts {
		k.processes = append(k.processes, runKeepalived(t, host, k.files[i]))
	}
	awaitOutput(t, time.Minute, k.hosts[0], "ip address show eth0", k.vip, true)
	awaitReplier(t, k.vip, network.RS1)
}

func (k *keepalivedPair) convert(t *testing.T, flags string) *v1alpha1.VirtualServer {
	result := lvs(t, fmt.Sprintf("import %s %s -o virtualservers %s", k.files[0], k.files[1], flags))
	rigtest.Must(t, result.match(0))
	vs := &v1alpha1.VirtualServer{}
	rigtest.Must(t, yaml.UnmarshalStrict([]byte(result.stdout), vs))
	return vs
}

func (k *keepalivedPair) stop(t *testing.T) {
	for _, process := range slices.Backward(k.processes) {
		rigtest.Terminate(t, process, syscall.SIGTERM)
	}
}

// release deletes a VirtualServer, and waits as the tutorials do until each director counts only one other VIP.
// Directors keep a withdrawn VIP in the kernel for a minute.
func release(t *testing.T, r *rigtest.Rig, vs *v1alpha1.VirtualServer) {
	rigtest.Must(t, r.API.Delete(t.Context(), vs))
	for _, node := range r.Directors {
		rigtest.Eventually(t, 90*time.Second, func() error {
			if counts := node.DirectorStatus(t).Counts; counts == nil || counts.VirtualIPs != 1 {
				return fmt.Errorf("%s counts %+v", node, counts)
			}
			return nil
		})
	}
}

func awaitReplier(t *testing.T, vip, want string) {
	t.Helper()
	rigtest.Eventually(t, 30*time.Second, func() error {
		if got := replier(t, network.Dial(network.Client), "tcp", rigtest.HTTP(vip)); got != want {
			return fmt.Errorf("%s reaches %q, want %s", vip, got, want)
		}
		return nil
	})
}

// TestWayBackToKeepalived moves one address from keepalived and back, while another VIP keeps working.
func TestWayBackToKeepalived(t *testing.T) {
	rigtest.Long(t)
	const otherVIP = "192.168.11.201"
	r := rigtest.New(t)
	r.AddDirector(t)
	r.AddDirector(t)
	r.Serve(t, rigtest.Web("other", otherVIP))
	r.AwaitCandidates(t)
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(otherVIP), Rate: 2})

	t.Run("only VRRP", func(t *testing.T) {
		pair := newKeepalivedPair(t, floatingVIP, rigtest.CodeBlock(t, rigtest.FloatingGuide, "keepalived"), network.RS1, network.RS2)
		realserver := func(args string) {
			for _, host := range pair.hosts {
				rigtest.Sh(t, host, network.BinDir+"/realserver --state-dir="+network.StateDir(host)+" "+args)
			}
		}
		hosts := fmt.Sprintf("%s=%s,%s=%s", rigtest.RS1IP, pair.files[0], rigtest.RS2IP, pair.files[1])
		vs := pair.convert(t, "--vrrp-check vip:80 --vrrp-host "+hosts)
		pair.stop(t)
		realserver("run --once --forward-local-clients --vip " + floatingVIP)
		rigtest.Must(t, r.API.Create(t.Context(), vs))
		r.AwaitCondition(t, vs.Name, v1alpha1.ConditionReady, v1alpha1.ReasonReady)
		awaitReplier(t, floatingVIP, network.RS1)
		release(t, r, vs)
		realserver("stop")
		pair.start(t)
	})
	t.Run("a virtual server on the directors' nodes", func(t *testing.T) {
		const vip = "192.168.11.200"
		config := strings.ReplaceAll(importertest.Classic, "eno1", "eth0")
		rigtest.AddVIP(t, network.RS1, vip)
		rigtest.AddVIP(t, network.RS2, vip)
		pair := newKeepalivedPair(t, vip, config, network.Director1, network.Director2)
		vs := pair.convert(t, "")
		rigtest.Must(t, r.API.Create(t.Context(), vs))
		r.AwaitCondition(t, vs.Name, v1alpha1.ConditionAccepted, v1alpha1.ReasonAddressClaimed, v1alpha1.ReasonAddressReserved)
		pair.stop(t)
		r.AwaitReady(t, vs.Name)
		awaitReplier(t, vip, network.RS1)
		release(t, r, vs)
		pair.start(t)
		time.Sleep(10 * time.Second) // A director would have undone keepalived's changes by now.
		wantAnswers(t, rigtest.HTTP(vip), map[string]int{network.RS1: 2, network.RS2: 4})
	})
	wantNoFailures(t, stop())
}
