//go:build rig

package rig

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// ftpClients have their own addresses on the host far, which end in firstFTPClient and above.
const ftpClients, firstFTPClient = 20, 100

// ftpSite is a VIP in each family with the hosts or pods that run vsftpd for it.
type ftpSite struct {
	method  v1alpha1.ForwardingMethod
	vip     string
	servers []string
}

// A server accepts a data connection only for one of its own control connections, so each download
// shows that both reached the same server.
func TestPassiveFTP(t *testing.T) {
	rigtest.Long(t)
	p := newNATPair(t)
	for i, pods := range [][]string{{"ftp-a", "ftp-b"}, {"ftp-c"}} {
		worker := p.AddNode(t, network.Worker(i+1), nil)
		worker.Agent.Start(t)
		for _, name := range pods {
			worker.AddDualStackPod(t, name, map[string]string{"app": "ftp"})
		}
	}
	var addresses []string
	for _, f := range natFamilies {
		for i := range ftpClients {
			addresses = append(addresses, fmt.Sprintf("address add %s%d dev eth0", f.remote, firstFTPClient+i))
		}
	}
	rigtest.Must(t, network.Batch(t.Context(), "ip", addresses, "-n", network.Far))
	sites := []ftpSite{
		{v1alpha1.ForwardingMethodDR, "200", []string{network.RS1, network.RS2}},
		{v1alpha1.ForwardingMethodNode, "201", []string{"ftp-a", "ftp-b", "ftp-c"}},
		{v1alpha1.ForwardingMethodNAT, "202", []string{back1, back2}},
	}
	for _, site := range sites {
		site.serve(t, p)
	}
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	var open [][]*ftpSession
	for _, site := range sites {
		for _, f := range natFamilies {
			sessions := site.connect(t, f)
			open = append(open, sessions)
			if got := downloadAll(t, sessions); !slices.Equal(got, site.servers) {
				t.Errorf("%s, %s: the clients reached %v, want %v", site.method, f.name, got, site.servers)
			}
		}
	}
	awaitOutput(t, 0, "worker1", "nft list ruleset", "50000-50100", true)

	time.Sleep(syncDelay)
	active, standby := p.roles(t)
	active.PowerOff(t)
	p.AwaitHolder(t, standby)
	t.Run("after a takeover", func(t *testing.T) {
		for _, sessions := range open {
			downloadAll(t, sessions)
		}
	})
	t.Run("ip_vs_ftp is reported", func(t *testing.T) {
		rigtest.Sh(t, "", "modprobe ip_vs_ftp")
		defer rigtest.Sh(t, "", "rmmod ip_vs_ftp")
		ready := p.AwaitCondition(t, "ip-202", v1alpha1.ConditionReady, v1alpha1.ReasonFTPHelperLoaded)
		wantMentions(t, ready, "ip_vs_ftp")
		if ready.Status != metav1.ConditionFalse {
			t.Errorf("Ready is %s, want False", ready.Status)
		}
		p.AwaitReady(t, "ip-200")
	})
	p.AwaitReady(t, "ip-202")
}

func (s ftpSite) serve(t *testing.T, p pool) {
	t.Helper()
	for _, host := range s.servers {
		dir := t.TempDir()
		rigtest.Must(t, os.WriteFile(filepath.Join(dir, "name"), []byte(host), 0o644))
		for i, listen := range []string{
			"listen=YES pasv_address=" + natFamilies[0].lan + s.vip, "listen=NO listen_ipv6=YES",
		} {
			config := filepath.Join(dir, strconv.Itoa(i))
			settings := listen + " anon_root=" + dir + " anonymous_enable=YES no_anon_password=YES ftp_username=nobody" +
				" run_as_launching_user=YES seccomp_sandbox=NO isolate=NO isolate_network=NO pasv_min_port=50000 pasv_max_port=50100 "
			rigtest.Must(t, os.WriteFile(config, []byte(strings.ReplaceAll(settings, " ", "\n")), 0o600))
			rigtest.Must(t, network.Sysctl(host, "net.ipv6.bindv6only=1"))
			rigtest.Start(t, host, rigtest.Debian("vsftpd", config)...)
		}
		awaitOutput(t, 20*time.Second, host, "ss -Hltn sport 21 | wc -l", "2", true)
	}
	p.serveNAT(t, s.vip, func(f natFamily, spec *v1alpha1.VirtualServerSpec) {
		spec.ForwardingMethod, spec.Persistence = s.method, &v1alpha1.Persistence{Scope: v1alpha1.PersistenceScopeVirtualServer}
		spec.Ports = []v1alpha1.Port{{Name: "control", Port: 21}, {Name: "data", Port: 50000, EndPort: 50100}}
		switch s.method {
		case v1alpha1.ForwardingMethodNode:
			spec.RealServers, spec.PodSelector = nil, &metav1.LabelSelector{MatchLabels: map[string]string{"app": "ftp"}}
		case v1alpha1.ForwardingMethodDR:
			spec.RealServers = rigtest.Web("", f.lan+s.vip).Spec.RealServers
			for _, host := range s.servers {
				rigtest.AddVIP(t, host, f.lan+s.vip)
			}
		default:
			spec.RealServers[0].Port, spec.RealServers[1].Port = 0, 0
		}
	})
}

// connect logs all clients in.
func (s ftpSite) connect(t *testing.T, f natFamily) (sessions []*ftpSession) {
	t.Helper()
	for i := range ftpClients {
		session := &ftpSession{client: net.ParseIP(f.remote + strconv.Itoa(firstFTPClient+i)), vip: f.lan + s.vip}
		conn, err := session.dial("21")
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
			session.conn, session.text = conn, textproto.NewConn(conn)
			_, _, err = session.text.ReadResponse(220)
		}
		if err == nil {
			_, err = session.command("USER anonymous", 230)
		}
		if err != nil {
			t.Errorf("%s cannot log in at %s: %v", session.client, session.vip, err)
			break
		}
		sessions = append(sessions, session)
	}
	return sessions
}

// downloadAll returns the distinct servers of the sessions. It reverses their order, or round
// robin might repeat its choices without any persistence.
func downloadAll(t *testing.T, sessions []*ftpSession) (servers []string) {
	t.Helper()
	for _, session := range slices.Backward(sessions) {
		name, err := session.download()
		if err != nil {
			t.Errorf("%s cannot download from %s: %v", session.client, session.vip, err)
			break
		}
		servers = append(servers, name)
	}
	slices.Sort(servers)
	return slices.Compact(servers)
}

// ftpSession is a control connection.
type ftpSession struct {
	client net.IP
	vip    string
	conn   net.Conn
	text   *textproto.Conn
}

func (s *ftpSession) dial(port string) (conn net.Conn, err error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: s.client}, Timeout: maxOutage, KeepAlive: -1}
	err = network.Do(network.Far, func() error {
		if conn, err = dialer.Dial("tcp", net.JoinHostPort(s.vip, port)); err != nil {
			return err
		}
		return conn.SetDeadline(time.Now().Add(maxOutage))
	})
	return conn, err
}

func (s *ftpSession) command(line string, wantCode int) (reply string, err error) {
	if err = errors.Join(s.conn.SetDeadline(time.Now().Add(maxOutage)), s.text.PrintfLine("%s", line)); err == nil {
		_, reply, err = s.text.ReadResponse(wantCode)
	}
	return reply, err
}

// passivePort requests a data port. With IPv4, the reply must name the VIP.
func (s *ftpSession) passivePort() (port int, err error) {
	high := 0
	command, format, fields := "EPSV", "|||%d|)", []any{&port}
	if s.client.To4() != nil {
		command, format, fields = "PASV", strings.ReplaceAll(s.vip, ".", ",")+",%d,%d)", []any{&high, &port}
	}
	reply, err := s.command(command, 22)
	if err == nil {
		_, err = fmt.Sscanf(reply[strings.Index(reply, "(")+1:], format, fields...)
	}
	if err != nil {
		return 0, fmt.Errorf("%s returned %q: %w", command, reply, err)
	}
	return high<<8 + port, nil
}

// download returns the file that holds the server's name.
func (s *ftpSession) download() (string, error) {
	port, err := s.passivePort()
	if err != nil {
		return "", err
	}
	data, err := s.dial(strconv.Itoa(port))
	if err != nil {
		return "", err
	}
	if _, err := s.command("RETR name", 150); err != nil {
		return "", errors.Join(err, data.Close())
	}
	name, err := io.ReadAll(data)
	if err = errors.Join(err, data.Close()); err == nil {
		_, _, err = s.text.ReadResponse(226)
	}
	return string(name), err
}
