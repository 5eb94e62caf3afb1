//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// installRealServer does what the package does. It also adds an application for each VIP, which binds it and is not
// restarted. The argument is their [Unit] section.
const installRealServer = `ln -s ` + network.BinDir + `/realserver /usr/bin
cd /etc/systemd/system
cp ` + rigtest.RealServerUnit + ` .
application='%s
[Service]
ExecStart=` + network.BinDir + `/responder --udp :0 --tcp'
echo "$application ` + webVIP + `:80" >ipv4.service
echo "$application [` + webVIP6 + `]:80" >ipv6.service
systemctl daemon-reload`

// unitHost is a real server with the packaged unit.
type unitHost struct{ *rigtest.Systemd }

func TestRealServerUnderSystemd(t *testing.T) {
	rigtest.Long(t)
	rigtest.NewEmpty(t)
	h := unitHost{rigtest.BootSystemd(t, network.RS1)}
	h.Sh(t, fmt.Sprintf(installRealServer, rigtest.CodeBlock(t, rigtest.ExternalHostsGuide, "ini")))
	const vips = webVIP + "," + webVIP6

	for name, options := range map[string]string{
		"applications bind the VIPs": "",
		"with all options":           "--tunnel --tunnel-from 192.168.11.0/24,fd00:11::/64 --forward-local-clients",
	} {
		t.Run(name, func(t *testing.T) {
			h.configure(t, vips, options)
			h.Sh(t, "systemctl start ipv4 ipv6")
			awaitOutput(t, 10*time.Second, network.RS1, "ss -Hltn", webVIP+":80", true)
			awaitOutput(t, 10*time.Second, network.RS1, "ss -Hltn", "["+webVIP6+"]:80", true)
			h.Sh(t, "realserver status")
		})
	}
	t.Run("a crash", func(t *testing.T) {
		h.configure(t, vips, "")
		h.Sh(t, "systemctl start realserver")
		h.awaitConfigured(t)
		h.Sh(t, "systemctl kill --kill-whom main --signal KILL realserver")
		h.awaitProperty(t, "NRestarts", "1")
		h.awaitConfigured(t)
	})
	t.Run("a failed start", func(t *testing.T) {
		h.configure(t, vips, "")
		h.Sh(t, "ip address add "+webVIP+"/32 dev eth0")
		if _, err := h.Run(t.Context(), "systemctl start realserver"); err == nil {
			t.Error("the unit has started although eth0 has its VIP")
		}
		h.awaitProperty(t, "ExecMainStatus", "1")
		wantNoVIPsOnLoopback(t)
		h.Sh(t, "ip address delete "+webVIP+"/32 dev eth0")
		h.awaitConfigured(t)
	})
	t.Run("a usage error", func(t *testing.T) {
		h.configure(t, "", "")
		if _, err := h.Run(t.Context(), "systemctl start realserver"); err == nil {
			t.Error("the unit has started without VIPs")
		}
		time.Sleep(3 * time.Second) // Longer than RestartSec.
		h.awaitProperty(t, "ActiveState", "failed")
		h.awaitProperty(t, "NRestarts", "0")
	})
}

// configure writes the unit's settings. When the test ends, it stops the units and checks that the VIPs are gone.
func (h unitHost) configure(t *testing.T, vips, options string) {
	t.Helper()
	h.Sh(t, fmt.Sprintf(`printf 'VIPS=%s\nOPTIONS="%s"\n' >/etc/default/realserver`, vips, options))
	t.Cleanup(func() {
		h.Sh(t, "systemctl stop ipv4 ipv6 realserver; systemctl reset-failed")
		wantNoVIPsOnLoopback(t)
	})
}

func (h unitHost) awaitConfigured(t *testing.T) {
	t.Helper()
	rigtest.Eventually(t, 30*time.Second, func() error {
		_, err := h.Run(t.Context(), "systemctl is-active realserver; realserver status")
		return err
	})
}

func (h unitHost) awaitProperty(t *testing.T, name, want string) {
	t.Helper()
	rigtest.Eventually(t, 30*time.Second, func() error {
		if got := strings.TrimSpace(h.Sh(t, "systemctl show realserver --value --property "+name)); got != want {
			return fmt.Errorf("%s of realserver.service is %q, want %q", name, got, want)
		}
		return nil
	})
}

func wantNoVIPsOnLoopback(t *testing.T) {
	t.Helper()
	for _, vip := range []string{webVIP, webVIP6} {
		awaitOutput(t, 0, network.RS1, "ip address show dev lo", vip, false)
	}
}
