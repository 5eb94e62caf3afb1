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
		ranked = `\n  - address: 10.0.0.1\s+weight: 90\s+- address: 10.0.0.2\s+weight: 80\n$`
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
		{"other address", vrrpHost(90, "curl 10.0.0.9", track), "", both, 1, `its own host.*port: PORT`},
		{"other script", vrrpHost(90, "pgrep nginx", track), "", both, 1, `a:5: error: track_script "s".*healthChecks.*port: PORT`},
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
