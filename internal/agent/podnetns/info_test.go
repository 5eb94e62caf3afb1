package podnetns

import (
	"path"
	"strings"
	"testing"
)

func TestParsePathAcceptsOnlyNamespaceDirectories(t *testing.T) {
	tests := map[string]string{
		"/run/netns/cni-1":                       "/run/netns/cni-1",
		"/srv/ns/netns/cni-1":                    "/srv/ns/netns/cni-1",
		"/srv/ns/cni-1":                          "",
		"/srv/ns/netns/../cni-1":                 "",
		"/var/run/netns/cni-1":                   "/run/netns/cni-1",
		"/proc/17/ns/net":                        "",
		"":                                       "",
		"run/netns/x":                            "",
		"/run/netns":                             "",
		"/run/netns/":                            "",
		"/run/netns/.":                           "",
		"/run/netns/..":                          "",
		"/run/netns/a/b":                         "",
		"/run/netns//a":                          "",
		"/run/netns/../netns/a":                  "",
		"/run/netns/a\n":                         "",
		"/run/netns/" + strings.Repeat("a", 256): "",
		"/proc/self/ns/net":                      "",
		"/proc/0/ns/net":                         "",
		"/proc/01/ns/net":                        "",
		"/proc/12345678901/ns/net":               "",
		"/proc/17/ns/mnt":                        "",
		"/proc/17/root/ns/net":                   "",
		"/proc//ns/net":                          "",
	}
	for text, want := range tests {
		n, err := parsePath(text, DefaultNetNS, "/srv/ns/netns")
		switch {
		case want == "" && err == nil:
			t.Errorf("parsePath(%q) = %s, want an error", text, n)
		case want != "" && (err != nil || n != want):
			t.Errorf("parsePath(%q) = %s, %v; want %s", text, n, err, want)
		}
	}
}

func TestTwoNetworkNamespacesAreRejected(t *testing.T) {
	const two = `{"runtimeSpec":{"linux":{"namespaces":[{"type":"network","path":"/run/netns/a"},{"type":"network","path":"/run/netns/b"}]}}}`
	i, err := decodeInfo(two)
	if err != nil {
		t.Fatal(err)
	}
	if n, err := i.netns(DefaultNetNS); err == nil {
		t.Errorf("netns() = %s, want an error", n)
	}
}

// For any input, the result is empty or a file in the namespace directory.
func FuzzDecodeInfo(f *testing.F) {
	f.Add(`{"runtimeSpec":{"linux":{"namespaces":[{"type":"network","path":"/var/run/netns/cni-1"}]}}}`)
	f.Add(`{"runtimeSpec":{"linux":{"namespaces":[{"type":"pid"},{"type":"network","path":"/proc/17/ns/net"}]}}}`)
	f.Add(`{"runtimeSpec":{"linux":{"namespaces":[{"type":"network","path":"/run/netns/../x"}]}}}`)
	f.Add(`{"runtimeSpec":{"linux":{"namespaces":[{"type":"ipc"}]}}}`)
	f.Add(`{"runtimeSpec":null}`)
	f.Fuzz(func(t *testing.T, text string) {
		i, err := decodeInfo(text)
		if err != nil {
			return
		}
		p, err := i.netns(DefaultNetNS)
		if p != "" && (err != nil || path.Clean(p) != p || path.Dir(p) != "/run/netns") {
			t.Fatalf("netns() = %q, %v", p, err)
		}
	})
}
