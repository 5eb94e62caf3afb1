package importer_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

const portTest = "nc -z localhost 80"

// vrrpHost returns a file with the script s and the instance i.
func vrrpHost(priority int, command string, lines ...string) string {
	return fmt.Sprintf("vrrp_script s { script \"%s\" }\nvrrp_instance i {\npriority %d\nvirtual_ipaddress { 10.0.0.9 }\n%s\n}\n",
		command, priority, strings.Join(lines, "\n"))
}

func TestFloating(t *testing.T) {
	const (
		track  = "track_script { s }"
		both   = "10.0.0.1=90 10.0.0.2=80"
		ranked = `\n  - address: 10.0.0.1\s+port: 0\s+weight: 90\s+- address: 10.0.0.2\s+port: 0\s+weight: 80\n$`
		group  = "vrrp_instance j { track_script { s } }\nvrrp_sync_group g { group { i\nj } }"
	)
	high, low := vrrpHost(90, portTest, track), vrrpHost(80, portTest, track)
	for _, tc := range []struct {
		name, a, b, hosts string
		errors            int
		want              string
	}{
		{"priorities by flag", high, "", both, 0, `router or as a source.*failback: Enabled.*` + ranked},
		{"files by flag", low, high, "10.0.0.1=b 10.0.0.2=./a", 0, ranked},
		{"only peers", vrrpHost(90, portTest, track, "unicast_peer { 10.0.0.2 }"), vrrpHost(80, portTest, track, "unicast_peer { 10.0.0.1 }"), "", 0, ranked},
		{"no hosts", high, low, "", 1, `--vrrp-host.*#   - address: ADDRESS`},
		{"one host", high, "", "10.0.0.1=90", 1, `#   - address: ADDRESS`},
		{"own address", vrrpHost(90, "curl 10.0.0.1", track) + vrrpHost(80, "curl 10.0.0.2", track), "", both, 0, ranked},
		{"other address", vrrpHost(90, "curl 10.0.0.7", track), "", both, 1, `its own host.*port: PORT`},
		{"other script", vrrpHost(90, "pgrep nginx", track), "", both, 1, `a:5: error: track_script "s".*--vrrp-check PORT.*port: PORT`},
		{"reversed", vrrpHost(90, portTest, "track_script { s weight 0 reverse }"), "", both, 1, `port: PORT`},
		{"process too", vrrpHost(90, portTest, track, "track_process { p }"), "", both, 1, `error: track_process.*` + ranked},
		{"undefined script", vrrpHost(90, portTest, track, "track_script { x }"), "", both, 0, `no vrrp_script "x"`},
		{"sync group", vrrpHost(90, portTest) + group, "", both, 0, ranked},
		{"no_accept", vrrpHost(90, portTest, track, "no_accept"), "", both, 0, `must stay closed`},
		{"unknown mark", high, "-A -f 7", both, 1, `# kind: VirtualServer`},
		{"virtual server", high, "-A -t 10.0.0.9:80\n-a -t 10.0.0.9:80 -r 10.0.0.5", "", 1, `do not affect the election`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			names := []string{"a"}
			if tc.b != "" {
				names = append(names, "b")
			}
			options := importer.Options{FS: fstest.MapFS{"a": {Data: []byte(tc.a)}, "b": {Data: []byte(tc.b)}}}
			for host := range strings.FieldsSeq(tc.hosts) {
				options.Hosts = append(options.Hosts, must(model.ParseHost(host, names)))
			}
			expect(t, must(importer.Import(names, options)), tc.errors, tc.want)
		})
	}
}

// importWithFlags imports the file a. Each flag is a host, or a check after "check:".
func importWithFlags(text, flags string) importer.Result {
	options := importer.Options{FS: fstest.MapFS{"a": {Data: []byte(text)}}}
	for flag := range strings.FieldsSeq(flags) {
		if check, found := strings.CutPrefix(flag, "check:"); found {
			options.Checks = append(options.Checks, must(model.ParseCheck(check)))
		} else {
			options.Hosts = append(options.Hosts, must(model.ParseHost(flag, []string{"a"})))
		}
	}
	return must(importer.Import([]string{"a"}, options))
}

func TestFloatingWithFlags(t *testing.T) {
	const (
		track = "track_script { s }"
		both  = "10.0.0.1=90 10.0.0.2=80 "
		// second prefers the other host.
		second = "vrrp_instance j {\npriority 80\nvirtual_ipaddress { 10.0.0.8 }\n}\n"
		api    = `warning: [^\n]*controlPlane.address=10.0.0.9[^\n]*control-plane.md`
	)
	plain, tested := vrrpHost(90, ""), vrrpHost(90, portTest, track)
	process := strings.Replace(vrrpHost(90, "pidof haproxy", track), `" }`, "\"\ninterval 5\nfall 4 }", 1)
	at := func(host int, lines ...string) string {
		return vrrpHost(90, portTest, append(lines, track, fmt.Sprint("unicast_src_ip 10.0.0.", host))...)
	}
	for name, tc := range map[string]struct {
		input, flags string
		errors       int
		want         string
	}{
		"process":           {process, both + "check:443", 0, `replaces track_script.*\n  - failureThreshold: 4\s+interval: 5s.*port: 443`},
		"no script":         {plain, both + "check:80 check:443", 0, `\n    port: 80\n.*\n    port: 443\n`},
		"only the host":     {plain, both + "check:icmp", 0, `\n    type: ICMP`},
		"script stays":      {tested, both + "check:443", 0, `443 has no effect.*\n    port: 80\n`},
		"script replaced":   {tested, both + "check:10.0.0.9=443", 0, `healthChecks:\n  - [^-]*port: 443[^-]*ports:`},
		"same as a script":  {vrrpHost(90, portTest, track, "track_process { p }"), both + "check:80", 0, `healthChecks:\n  - [^-]*ports:`},
		"unknown address":   {tested, both + "check:10.0.0.7=443", 1, `10.0.0.7 is not a floating address`},
		"unknown instance":  {tested, both + "10.0.0.2=70@x", 1, `no vrrp_instance "x"`},
		"unused host":       {tested, both + "2001:db8::1=70", 0, `2001:db8::1 has no effect`},
		"other priority":    {at(1), "10.0.0.1=70 10.0.0.2=80", 0, `keeps the priority 90`},
		"nopreempt":         {vrrpHost(90, portTest, track, "nopreempt"), both, 0, `10.0.0.1 has the highest weight and is active first`},
		"prefix lengths":    {vrrpHost(90, portTest, track, "unicast_src_ip 10.0.0.1/24"), "10.0.0.2=80", 0, `\n  - address: 10.0.0.1`},
		"only the backup":   {vrrpHost(80, portTest, track), both, 0, `nopreempt on 10.0.0.1 decides`},
		"ambiguous host":    {plain + second, both + "check:80", 2, `PRIORITY@INSTANCE`},
		"one peer priority": {plain + second, "10.0.0.1=a 10.0.0.2=85 check:80", 0, `PRIORITY@INSTANCE`},
		"opposite instances": {
			plain + second, "10.0.0.2=95@j 10.0.0.1=a 10.0.0.2=80 check:80", 0,
			`on 10.0.0.1, 10.0.0.2, and run .realserver run --vip 10.0.0.8 --vip 10.0.0.9 --forward-local-clients.*` +
				`0.2\s+port: 0\s+weight: 95.*0.2\s+port: 0\s+weight: 80`,
		},
		"equal, with MASTER": {at(1, "state MASTER") + at(2), "", 0, `failback: Disabled.*10.0.0.1\s+port: 0\s+weight: 91.*weight: 90`},
		"equal, all BACKUP":  {at(1) + at(2), "", 0, `failback: Disabled.*10.0.0.2\s+port: 0\s+weight: 91.*weight: 90`},
		"API server's port":  {vrrpHost(90, "curl -k https://localhost:6443/readyz", track), both, 0, api},
		"API server script":  {vrrpHost(90, "/etc/keepalived/check_apiserver.sh", track), both, 1, api},
		"API server by flag": {plain, both + "check:6443", 0, api},
		"API server by IPVS": {"-A -t 10.0.0.9:8443\n-a -t 10.0.0.9:8443 -r 10.0.0.5:6443 -m", "", 0, api},
		"link-local IPv6":    {tested + "vrrp_instance j { virtual_ipaddress { fe80::1/64 } }", both, 1, `error: fe80::1`},
		"beside a global":    {vrrpHost(90, portTest, track, "virtual_ipaddress { fe80::1/64 }"), both, 0, `note: fe80::1`},
		"link-local IPv4":    {vrrpHost(90, portTest, track, "virtual_ipaddress { 169.254.0.1 }"), both, 0, `warning: 169.254.0.1`},
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, importWithFlags(tc.input, tc.flags), tc.errors, tc.want)
		})
	}
}

func TestNoAdviceToStopKeepalivedBesideDraft(t *testing.T) {
	result := importWithFlags(vrrpHost(90, portTest, "track_script { s }")+
		"vrrp_instance j {\npriority 90\nvirtual_ipaddress { 10.0.0.8 }\n}\n", "10.0.0.1=90 10.0.0.2=80")
	if got := describe(t, result); len(result.VirtualServers) != 1 || len(result.Drafts) != 1 || strings.Contains(got, "stop keepalived") {
		t.Errorf("want one VirtualServer, one draft and no advice, got:\n%s", got)
	}
}

func FuzzParseCheck(f *testing.F) {
	f.Add("80")
	f.Add("10.0.0.9=vip:80")
	f.Add("2001:db8::1=icmp")
	f.Fuzz(func(t *testing.T, text string) {
		if check, err := model.ParseCheck(text); err == nil && must(model.ParseCheck(check.String())) != check {
			t.Errorf("%+v does not survive printing", check)
		}
	})
}

func TestCompletedDraft(t *testing.T) {
	result := must(importertest.Import(vrrpHost(90, portTest, "unicast_src_ip 10.0.0.1", "unicast_peer { 10.0.0.2 }")))
	edit := strings.NewReplacer("\n# ", "\n", "PORT", "80", "PRIORITY", "70")
	_, document, _ := strings.Cut(edit.Replace(string(must(result.YAML()))), "\n---\n")
	var vs v1alpha1.VirtualServer
	must(0, yaml.UnmarshalStrict([]byte(document), &vs))
	result.VirtualServers = append(result.VirtualServers, vs)
	want := []string{"-A -t 10.0.0.9:0 -s wlc", "-a -t 10.0.0.9:0 -r 10.0.0.1:0 -g -w 90", "-a -t 10.0.0.9:0 -r 10.0.0.2:0 -g -w 70"}
	if diff := cmp.Diff(want, must(importertest.Table(result))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func FuzzParseHost(f *testing.F) {
	f.Add("10.0.0.1=90")
	f.Add("2001:db8::1=a")
	f.Fuzz(func(t *testing.T, text string) {
		host, err := model.ParseHost(text, []string{"a"})
		if err == nil && (!host.Addr.IsValid() || (host.Priority == 0) == (host.File == "")) {
			t.Errorf("got %+v", host)
		}
	})
}
