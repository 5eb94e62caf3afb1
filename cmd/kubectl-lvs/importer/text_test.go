package importer_test

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

func replace(pattern, with string) func(string) string {
	return func(text string) string { return regexp.MustCompile(pattern).ReplaceAllString(text, with) }
}

func asUTF16(order binary.ByteOrder) func(string) string {
	return func(text string) string {
		text = "\ufeff" + strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\n", "\r\n")
		return string(must(binary.Append(nil, order, utf16.Encode([]rune(text)))))
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	for variant, change := range map[string]func(string) string{
		"CRLF":                         replace("\n", "\r\n"),
		"CRLF without the final LF":    replace(`(?m)$`, "\r"),
		"BOM":                          replace("^\ufeff?", "\ufeff"),
		"UTF-16LE":                     asUTF16(binary.LittleEndian),
		"UTF-16BE":                     asUTF16(binary.BigEndian),
		"no final newline":             strings.TrimSpace,
		"UTF-8 comments":               replace(`(?m)(\w)$`, "$1 # 权重 “{"),
		"GBK comments":                 replace(`(?m)(\w)$`, "$1 # \xc8\xa8\xd6\xd8\xc2\x80\xc2\x85\x81{\x81\\"),
		"Latin-1 comments":             replace(`(?m)(\w)$`, "$1 # f\xfcr \x93B\xfcro\x94 caf\xe9"),
		"Shift-JIS comments":           replace(`(?m)(\w)$`, "$1 # \x82\xd0\x82\xc6\x82\xc2\x82\xcc"),
		"BOM and a Latin-1 comment":    func(text string) string { return replace("^\ufeff?", "\ufeff")(text) + "\n# f\xfcr\n" },
		"concatenated files with BOMs": replace("(?m)^---\n", "---\n\ufeff"),
		"layout: typographic quotes":   replace(`(?m)^([^"\n]*)"([^"\n]*)"$`, "$1“$2”"),
		"layout: no-break spaces":      replace("  ", "\u00a0\u00a0"),
		"layout: no indentation":       replace(`(?m)^[ \t]+`, ""),
		"layout: braces after values":  replace(`(\w)\s+([{}]\n)`, "$1$2"),
	} {
		for _, name := range examples {
			if (strings.HasPrefix(name, "metallb") || strings.HasPrefix(name, "kube-vip")) && strings.HasPrefix(variant, "layout") {
				continue // Layout is part of YAML's syntax.
			}
			t.Run(variant+"/"+name, func(t *testing.T) {
				files, names := example(name)
				want := must(importer.Import(names, importertest.Options(files)))
				for _, file := range files {
					file.Data = []byte(change(string(file.Data)))
				}
				got := must(importer.Import(names, importertest.Options(files)))
				diff := cmp.Diff(want.Objects, got.Objects, cmpopts.EquateComparable(netip.Addr{}))
				if diff != "" || got.Report.Count(source.Error) != want.Report.Count(source.Error) {
					t.Errorf("(-want +got):\n%s\n%s", diff, strings.Join(got.Messages(), "\n"))
				}
			})
		}
	}
}

// The manifests are written by the library with which kubectl get writes them.
func TestTypographyInAValidManifest(t *testing.T) {
	for _, note := range []string{"Owner: Bob’s team", "Bob’s team", "“edge” addresses", "“edge”", "– edge", "Racks:\n\u00a0\u00a0a\n```\n"} {
		t.Run(note, func(t *testing.T) {
			pool := must(yaml.Marshal(map[string]any{
				"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
				"metadata": map[string]any{"name": "a", "annotations": map[string]string{"description": note}},
				"spec":     map[string]any{"addresses": []string{"192.0.2.8/30"}},
			}))
			result, err := importertest.Import(string(pool) + object("L2Advertisement", ""))
			if err != nil {
				t.Fatal(err)
			}
			expect(t, result, 0, `- 192.0.2.8/30`)
		})
	}
}

func TestTypographyInAnUnrelatedObject(t *testing.T) {
	const configMap = "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: site}\ndata:\n  title: «Bonjour»\n"
	if _, err := importertest.Import(addressPool + object("L2Advertisement", "") + configMap); err != nil {
		t.Error(err)
	}
}

func TestLegacyTextInACommentOfLdirectord(t *testing.T) {
	result, err := importertest.Import("virtual=192.0.2.1:80\n\treal=192.0.2.5 gate\n\tcomment=B\xfcro\n\tservicename=B\xfcro\n")
	if err != nil || result.Report.Count(source.Error) > 0 {
		t.Errorf("Import() = %v, %v, want no error", result, err)
	}
}

func TestUnreadableTextNamesItsCauseAndLine(t *testing.T) {
	for _, tc := range []struct{ name, input, want string }{
		{"only CR", strings.ReplaceAll("# web\n"+web(server(5, "")), "\n", "\r"), `f:1: .*carriage return`},
		{"one CR", web("# first\r" + server(5, "")), `f:4: .*carriage return`},
		{"Windows-1252 quotes", web(server(5, "HTTP_GET { url { path /\nregex \x93up\x94 } }")), `f:5: error: .*not UTF-8`},
		{"Latin-1 in ldirectord", "virtual=192.0.2.1:80\n\treal=192.0.2.5 gate\n\treceive=\"l\xe4uft\"", `f:3: error: .*not UTF-8`},
		{"Latin-1 in ipvsadm", "-A -t 192.0.2.1:80 -s\xa0rr", `f:1: error: .*not UTF-8`},
		{"fence", "```yaml\n" + addressPool + "```\n", `f: line 1: .*Markdown fence`},
		{"Ctrl-Z", addressPool + "\x1a", `f: line 6: .*control characters`},
		{"no-break indentation", addressPool + "\u00a0\u00a0autoAssign: false", `f: line 6: .*typographic`},
		{"Latin-1 indentation", addressPool + "\xa0\xa0autoAssign: false", `f: line 6: .*typographic`},
		{"no-break space after a key", addressPool + "  autoAssign:\u00a0false\n", `f: line 6: .*typographic`},
		{"typographic quotes", strings.Replace(addressPool, "IPAddressPool", "“IPAddressPool”", 1), `f: line 2: .*typographic`},
		{"typographic quotes in a list", addressPool + "  serviceAllocation:\n    namespaces:\n    - “web”\n", `f: line 8: .*typographic`},
		{"typographic key in a ConfigMap", kubeVIP("svc_enable=true") + namedConfigMap("kubevip", globalRange+", “range-shop”: 10.0.1.1-10.0.1.5"), `typographic`},
		{"typographic key of an annotation", addressPool + loadBalancer("“metallb.io/address-pool”: a", ""), `f: line 9: .*typographic`},
		{"typographic JSON", `{“apiVersion”: “metallb.io/v1beta1”, “kind”: “IPAddressPool”}`, `f: line 1: .*typographic`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			result, err := importertest.Import(tc.input)
			got := fmt.Sprint(err)
			if err == nil {
				got = strings.Join(result.Messages(), "\n")
			}
			if !regexp.MustCompile(tc.want).MatchString(got) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
