package importer_test

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

var update = flag.Bool("update", false, "rewrite testdata/*.golden")

var examples = []string{
	"classic", "features", "misread", "floating", "floating-shared", "ldirectord", "ipvsadm",
	"metallb", "metallb-bgp", "kube-vip", "kube-vip-bgp",
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// example returns the files of a directory of test data, and the names of those that are not included.
func example(name string) (files fstest.MapFS, names []string) {
	files, dir := fstest.MapFS{}, os.DirFS("importertest/testdata/"+name)
	for _, file := range append(must(fs.Glob(dir, "*")), must(fs.Glob(dir, "conf.d/*"))...) {
		if file != "conf.d" {
			files[file] = &fstest.MapFile{Data: must(fs.ReadFile(dir, file))}
		}
		if !strings.HasPrefix(file, "conf.d") {
			names = append(names, file)
		}
	}
	return files, names
}

// describe returns the messages, the IPVS table and the output.
func describe(t *testing.T, result importer.Result) string {
	t.Helper()
	table, err := importertest.Table(result)
	if err != nil {
		t.Error(err)
	}
	return strings.Join(slices.Concat(result.Messages(), table, []string{string(must(result.Output()))}), "\n")
}

func TestExamples(t *testing.T) {
	for _, name := range examples {
		t.Run(name, func(t *testing.T) {
			files, names := example(name)
			for range 2 {
				got, golden := describe(t, must(importer.Import(names, importertest.Options(files)))), "testdata/"+name+".golden"
				if *update {
					must(0, os.WriteFile(golden, []byte(got), 0o644))
				}
				if diff := cmp.Diff(string(must(os.ReadFile(golden))), got); diff != "" {
					t.Errorf("importing %s (-want +got):\n%s", names, diff)
				}
				if strings.Contains(got, "s3cret") {
					t.Error("the output contains a password")
				}
				slices.Reverse(names)
			}
		})
	}
}

// web returns a virtual server whose body starts on line 4.
func web(lines ...string) string {
	return "virtual_server 192.0.2.1 80 {\nprotocol TCP\nlb_kind DR\n" + strings.Join(lines, "\n") + "\n}\n"
}

func server(n int, body string) string {
	return fmt.Sprintf("real_server 192.0.2.%d 80 { %s }", n, body)
}

const addressPool = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: a}\nspec:\n  addresses: [192.0.2.8/30]\n"

func TestDiagnostics(t *testing.T) {
	one := server(5, "")
	for _, tc := range []struct{ input, want string }{
		{web(server(5, "HTTP_GET { url { path /a } }"), server(6, "HTTP_GET { url { path /b } }")), `f:4: error: .*not all have this one.*type: TCP`},
		{web(server(5, "HTTP_GET { url { path /\nregex a } }"), server(6, "HTTP_GET { url { path / } }")), `f:4: error: the expected body.*http:\s+path: /`},
		{importertest.Classic + strings.ReplaceAll(importertest.Classic, "100", "99"), `defined again.*priority: 100.*priority: 99`},
		{web(server(5, "TCP_CHECK { retry 2 }"), server(6, "TCP_CHECK { }")), `f:5: warning: .*timing of f:4.*failureThreshold: 3`},
		{web(server(5, "TCP_CHECK { connect_ip 192.0.2.6 }")), `f:4: error: .*connect_ip`},
		{web(server(5, "TCP_CHECK { connect_timeout 900 }")), `f:4: warning: .*timeout: 5m`},
		{web(server(5, "HTTP_GET { url { path /\nregex (?=a) } }")), `f:4: error: .*RE2`},
		{web(server(5, strings.Repeat("TCP_CHECK { } ", 9))), `f:4: error: .*at most 8`},
		{web(server(5, "weight 70000")), `f:4: error: .*-w 65535`},
		{web(one, server(6, "lvs_method NAT")), `f:5: error: .*must use DR`},
		{web(one, server(6, "inhibit_on_failure")), `f:4: warning: onFailure`},
		{web(one, server(1, "")), `f:5: error: .*director itself`},
		{web(one, "real_server 2001:db8::1 80 { }"), `f:5: error: .*address family`},
		{web(one, "sorry_server 192.0.2.5 80"), `f:5: error: .*also a real server`},
		{web(one, "persistence_granularity 255.0.255.0"), `f:1: error: .*contiguous`},
		{web("lb_kind TUN type gue port 6080", one), `f:4: error: .*IPIP`},
		{web("lb_kind NAT", one), `f:1: warning: no floating address.*clientAddress: Masqueraded`},
		{web(one, `virtualhost "a`), `f:5: error: a quote`},
		{web(one, "virtualhost ${_ENV HOST}"), `f:5: error: a variable`},
		{web("~SEQ(A, 2) ~SEQ(B, 200) real_server 10.0.${A}.$B { }"), `f:4: error: .*at most 256`},
		{"vrrp_instance a {\n@x priority 9\n}\n" + web("@x "+one, "@y "+server(6, "")), `f:4: error: .*differs .* in realServers.*-r 192.0.2.6:80`},
		{"vrrp_instance a { state MASTER }\nvrrp_instance a { }\n" + web(one), `priority: 255.*priority: 100`},
		{"vrrp_instance a { nopreempt }\n" + web(one), `f:2: warning: .*in no virtual_ipaddress.*policy: Never`},
		{"vrrp_instance a { virtual_ipaddress { 192.0.2.9 } }", `f:1: error: .*needs a check.*- 192.0.2.9\n.*# kind: VirtualServer`},
		{"vrrp_script a {\n" + web(one), `f:2: error: .*inside vrrp_script`},
		{"include conf.d/*", `f:1: error: .*matches no file`},
		{"-A -t 192.0.2.2:21\n-a -t 192.0.2.2:21 -r 192.0.2.5", `f:1: error: FTP`},
		{"-A -f 1\n-A -t 192.0.2.1:50001", `f:2: error: .*mark has its port`},
		{"-A -t 192.0.2.1:80\n-D -t 192.0.2.1:80", `f:2: error: .*"-D"`},
		{"virtual=192.0.2.1:80\n\treal=192.0.2.5 gate\n\tchecktype=external\n\tshed=rr", `f:3: error: .*no scripts.*f:4: error: shed`},
		{addressPool + "  future: 1", `f:1: warning: .*assuming.*f:6: error: spec.future`},
		{addressPool + "  serviceAllocation: {namespace: [a]}", `f:6: error: IPAddressPool a is not imported`},
	} {
		if got := describe(t, must(importertest.Import(tc.input))); !regexp.MustCompile("(?s)" + tc.want).MatchString(got) {
			t.Errorf("importing\n%s\nwant %q, got:\n%s", tc.input, tc.want, got)
		}
	}
}

func TestIncludesOfCopiedDirectory(t *testing.T) {
	result := must(importer.Import([]string{"lb1/main"}, importer.Options{FS: fstest.MapFS{
		"lb1/main":        {Data: []byte("include /etc/keepalived/d/*.conf")},
		"lb1/d/web.conf":  {Data: []byte(web("include servers"))},
		"lb1/d/.old.conf": {Data: []byte(web(server(6, "")))},
		"lb1/d/servers":   {Data: []byte("\n" + server(5, "uthreshold 9"))},
	}}))
	if got := result.Messages(); result.Report.Count(source.Error) != 1 || !strings.HasPrefix(got[len(got)-1], "lb1/d/servers:2: error: uthreshold") {
		t.Errorf("got %q, want one error about the innermost file", got)
	}
}

func TestRefusals(t *testing.T) {
	for _, tc := range []struct{ input, want string }{
		{"", "not a keepalived.conf"},
		{"\x7fELF\x00", "not a text file"},
		{"IP Virtual Server version 1.2.1", "ipvsadm -S -n"},
		{"virtual_server {{ vip }} 80 {", "f:1: \"{{\" belongs to a template"},
		{strings.Repeat("#", 17<<20), "16 MiB"},
		{strings.Repeat("\n", 2<<20), "1000000 lines"},
		{web(strings.Repeat("x", 5000)), "f:4: the line exceeds"},
		{web(strings.Repeat("{ ", 100)), "f:4: blocks exceed"},
		{"include f", "f:1: f includes itself"},
		{"include /*/*/*/*", "wildcards"},
		{"include " + strings.Repeat("{a,b}", 20), "20000 patterns"},
		{"$A=$A\n$A", "f:2: variables, loops or includes"},
		{"~SEQ(A, 2000000000) x", "iterations"},
		{"~SEQ(A, 9999) ~SEQ(B, 9999)", "8 MiB"},
		{"virtual_server_group g {\n~SEQ(P, 99) 10.0.0.0/20 $P\n}\nvirtual_server group g { " + server(5, ""), "10000 virtual servers"},
		{"kind: List\nitems: &a [{kind: List, items: *a}]", "5000 objects"},
		{"kind: List\n" + strings.Repeat("#", 8<<20), "manifest exceeds the limit of 8 MiB"},
		{"kind: [", "line "},
		{"kind: Pod\n{% if bgp %}\nspec: {}", "line 2: it contains a variable"},
	} {
		if _, err := importertest.Import(tc.input); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("importing %.60q: got the error %v, want %q", tc.input, err, tc.want)
		}
	}
}

func FuzzKeepalived(f *testing.F) {
	fuzz(f, "classic", "features", "misread", "floating", "floating-shared")
}
func FuzzLdirectord(f *testing.F)     { fuzz(f, "ldirectord") }
func FuzzIPVSAdm(f *testing.F)        { fuzz(f, "ipvsadm") }
func FuzzMetalLBWithBGP(f *testing.F) { fuzz(f, "metallb-bgp") }
func FuzzMetalLB(f *testing.F)        { fuzz(f, "metallb") }

// fuzz checks that directors accept any output, that it is stable, and that diagnostics have positions.
func fuzz(f *testing.F, seeds ...string) {
	for _, name := range seeds {
		files, _ := example(name)
		for _, file := range files {
			f.Add(string(file.Data))
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		result, err := importertest.Import(text)
		if err != nil {
			return
		}
		if diff := cmp.Diff(describe(t, result), describe(t, must(importertest.Import(text)))); diff != "" {
			t.Errorf("a second import differs:\n%s", diff)
		}
		for d := range result.Report {
			if d.Pos.File != "f" || d.Pos.Line < 1 {
				t.Errorf("no position: %s", d)
			}
		}
	})
}
