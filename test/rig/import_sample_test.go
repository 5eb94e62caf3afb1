//go:build rig

package rig

import (
	"crypto/md5"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// The sample's VIPs are in no VRRP instance, so the router sends them to one of its floating addresses.
const (
	sampleFloating = "192.168.200.16"
	sampleGateway  = "192.168.201.1"
	samplePage     = "sample page\n"
)

var sampleVIPs = []string{"10.10.10.2", "10.10.10.3", "192.168.200.100"}

// TestImportDebianSample runs the NAT sample of Debian's keepalived package through a power cut,
// with keepalived and then with directors.
func TestImportDebianSample(t *testing.T) {
	rigtest.Long(t)
	text, err := os.ReadFile(rigtest.KeepalivedSample)
	rigtest.Must(t, err)
	sample := regexp.MustCompile(`digest \w+`).ReplaceAllString(string(text), fmt.Sprintf("digest %x", md5.Sum([]byte(samplePage))))
	configs := masterAndBackup(strings.Replace(sample, sampleFloating, sampleFloating+"\n"+sampleGateway+"/24 dev eth2", 1))

	var keepalived, directors time.Duration
	t.Run("keepalived", func(t *testing.T) {
		rigtest.New(t)
		broken := addSampleServers(t)
		for i, config := range configs {
			startSampleKeepalived(t, sampleDirector(i+1), config)
		}
		keepalived, _ = cutSamplePower(t, broken, func() { rigtest.Must(t, network.PowerOff(t.Context(), network.Director1)) })
	})
	t.Run("directors", func(t *testing.T) {
		r := rigtest.New(t)
		broken := addSampleServers(t)
		// The sample checks one URL on only one of two servers.
		applyImport(t, r, configs, 1, "not all have this one", "VirtualServers: 3, errors: 4,")
		master := addRankedDirector(t, r, sampleDirector(1), "100")
		r.AwaitHolder(t, master)
		addRankedDirector(t, r, sampleDirector(2), "99")
		r.AwaitCandidates(t)
		var lost []error
		directors, lost = cutSamplePower(t, broken, func() { master.PowerOff(t) })
		rigtest.Must(t, errors.Join(lost...))
	})
	if keepalived > 0 && directors > keepalived {
		t.Errorf("the outage took %s, but only %s with keepalived", directors, keepalived)
	}
}

func sampleDirector(n int) network.Host {
	host := network.Director(n)
	host.Addresses = append(host.Addresses, fmt.Sprintf("192.168.200.2%d/24", n))
	host.Back = []string{fmt.Sprintf("192.168.201.2%d/24", n)}
	return host
}

// startSampleKeepalived also does what keepalived leaves to the administrator.
func startSampleKeepalived(t *testing.T, host network.Host, config string) {
	host.Sysctls = []string{"net.ipv4.ip_forward=1", "net.ipv4.conf.all.send_redirects=0", "net.ipv4.conf.eth0.send_redirects=0"}
	rigtest.Must(t, network.Add(t.Context(), host))
	rigtest.Sh(t, host.Name, "modprobe ip_vs")
	for _, vip := range sampleVIPs {
		rigtest.AddVIP(t, host.Name, vip)
	}
	runKeepalived(t, host.Name, writeKeepalivedConf(t, config))
	awaitOutput(t, time.Minute, network.Director1, "ip address", sampleFloating, true)
}

// addSampleServers starts the real servers. While broken is set, 192.168.200.5 sends another page.
func addSampleServers(t *testing.T) (broken *atomic.Bool) {
	broken = &atomic.Bool{}
	rigtest.Must(t, network.Add(t.Context(), network.Host{
		Name: "http", MAC: "52:54:00:11:02:01", Setup: []string{"route add default via " + sampleFloating},
		Addresses: []string{"192.168.200.2/24", "192.168.200.3/24", "192.168.200.4/24", "192.168.200.5/24"},
	}, network.Host{
		Name: "https", MAC: "52:54:00:11:02:02", Back: []string{"192.168.201.100/24"},
		Setup: []string{"link set eth0 down", "route add default via " + sampleGateway},
	}))
	rigtest.Sh(t, network.Router, "ip address add 192.168.200.1/24 dev eth0")
	for _, vip := range sampleVIPs {
		rigtest.Sh(t, network.Router, "ip route add "+vip+" via "+sampleFloating)
	}
	pages := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/client" || broken.Load() && strings.HasPrefix(r.Host, "192.168.200.5") {
			fmt.Fprintln(w, r.RemoteAddr)
		}
		fmt.Fprint(w, samplePage)
	})
	listen := func(host, port string) *httptest.Server {
		listener, err := network.Listen(t.Context(), host, port)
		rigtest.Must(t, err)
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: pages}}
		t.Cleanup(server.Close)
		return server
	}
	listen("http", ":1358").Start()
	listen("https", ":443").StartTLS()
	return broken
}

// cutSamplePower tests the sample's services and digests, and returns the effect of a power cut.
func cutSamplePower(t *testing.T, broken *atomic.Bool, powerOff func()) (outage time.Duration, lost []error) {
	awaitServices := func() {
		for _, url := range []string{"http://10.10.10.2:1358", "http://10.10.10.3:1358", "https://192.168.200.100"} {
			awaitOutput(t, 20*time.Second, network.Far, "curl -ksS -m 5 "+url+"/client || true", "192.168.12.10:", true)
		}
	}
	awaitServices()
	options := load.Options{Address: "10.10.10.2:1358", Rate: 20, Dial: network.Dial(network.Far)}
	held, err := load.Hold(t.Context(), options, 10)
	rigtest.Must(t, err)
	defer func() { _ = held.Close() }()

	awaitOutput(t, 0, network.Director1, "ipvsadm -Sn", "192.168.200.5:", true)
	broken.Store(true)
	awaitOutput(t, time.Minute, network.Director1, "ipvsadm -Sn", "192.168.200.5:", false)
	rigtest.Must(t, errors.Join(held.Probe(rigtest.SlowResponse)...))

	stop := rigtest.Traffic(t, network.Far, options)
	time.Sleep(syncDelay)
	powerOff()
	time.Sleep(5 * time.Second) // curl would compete with the takeover for the guest's CPUs.
	awaitServices()
	outage, lost = stop().Outage, held.Probe(5*time.Second)
	t.Logf("%d of 10 open connections were lost", len(lost))
	awaitOutput(t, 0, network.Director2, "ipvsadm -Sn | grep -c ^-a", "4\n", true)
	return outage, lost
}
