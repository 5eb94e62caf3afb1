package machine

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

func TestParseLdd(t *testing.T) {
	listing := "\tlinux-vdso.so.1 (0x00007f4e62394000)\n" +
		"\tlibmnl.so.0 => /lib/x86_64-linux-gnu/libmnl.so.0 (0x00007f4e622c6000)\n" +
		"\t/lib64/ld-linux-x86-64.so.2 (0x00007f4e62396000)\n"
	want := []string{"/lib/x86_64-linux-gnu/libmnl.so.0", "/lib64/ld-linux-x86-64.so.2"}
	if have := parseLdd(listing); !slices.Equal(have, want) {
		t.Errorf("parseLdd() = %q, want %q", have, want)
	}
}

func TestLoadOrder(t *testing.T) {
	dir := t.TempDir()
	dependencies := "kernel/virtio_net.ko: kernel/net_failover.ko kernel/failover.ko\n" +
		"kernel/net_failover.ko: kernel/failover.ko\n" +
		"kernel/failover.ko:\n" +
		"kernel/nft-chain.ko: kernel/failover.ko\n"
	if err := os.WriteFile(filepath.Join(dir, "modules.dep"), []byte(dependencies), 0o644); err != nil {
		t.Fatal(err)
	}
	kernel := Kernel{Release: "test", Modules: dir}

	have, err := kernel.LoadOrder("virtio_net", "nft_chain")
	want := []string{"kernel/failover.ko", "kernel/net_failover.ko", "kernel/virtio_net.ko", "kernel/nft-chain.ko"}
	if err != nil || !slices.Equal(have, want) {
		t.Errorf("LoadOrder() = %q, %v, want %q", have, err, want)
	}
	if _, err := kernel.LoadOrder("missing"); err == nil {
		t.Error("LoadOrder(missing) = nil, want an error")
	}
}

func TestLastLines(t *testing.T) {
	if have := lastLines("a\nb\nc\n\n", 2); have != "b; c" {
		t.Errorf("lastLines() = %q, want the last two", have)
	}
}

func TestParseAptOutput(t *testing.T) {
	const sources = "http://mirror.example/debian-security/ Debian main\nhttp://other.example/ Other main\n" +
		"http://mirror.example/debian/ Debian contrib\nhttp://mirror.example/debian/ Debian main\n"
	if got, err := debianArchive(sources); err != nil || got != "http://mirror.example/debian/" {
		t.Errorf("debianArchive() = %q, %v", got, err)
	}
	if got, err := debianArchive("http://other.example/ Other main\n"); err == nil {
		t.Errorf("debianArchive() = %q without a Debian source, want an error", got)
	}
	got, err := imagePackage("linux-image-cloud-amd64\n  Depends: linux-base-cloud-amd64\n  Depends: linux-image-7.2.13-cloud-amd64\n")
	if err != nil || got != "linux-image-7.2.13-cloud-amd64" {
		t.Errorf("imagePackage() = %q, %v", got, err)
	}
}

func TestArrangeAcceptsTheLayoutOfEachDebianRelease(t *testing.T) {
	want := []string{"boot/vmlinuz-1", "lib/modules/1/ip_vs.ko"}
	for release, files := range map[string][]string{
		"12":  want,
		"13":  {"boot/vmlinuz-1", "usr/lib/modules/1/ip_vs.ko"},
		"sid": {"usr/lib/modules/1/vmlinuz", "usr/lib/modules/1/ip_vs.ko"},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{files[0]: {}, files[1]: {}}); err != nil {
			t.Fatal(err)
		}
		err := arrange(dir)
		if err != nil || !present(filepath.Join(dir, want[0])) || !present(filepath.Join(dir, want[1])) {
			t.Errorf("Debian %s: arrange() = %v, want the files %q", release, err, want)
		}
	}
}
