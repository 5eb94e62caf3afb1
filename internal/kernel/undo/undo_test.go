package undo

import (
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const released = `{
  "version": 1,
  "interface": "eth0",
  "index": 2,
  "links": [
    "veth-a"
  ],
  "settings": {
    "timeout/tcp": {
      "found": "900",
      "ours": [
        "1000"
      ]
    }
  },
  "daemons": {
    "1": {
      "interface": "eth0",
      "id": 7,
      "group": "224.0.0.81",
      "port": 8848,
      "ttl": 1,
      "maxLen": 1400,
      "link": 2,
      "source": "192.0.2.2",
      "started": 5
    }
  },
  "addresses": [
    "192.0.2.100"
  ]
}`

func TestTheStoredFormatIsStable(t *testing.T) {
	dir := t.TempDir()
	r := New(dir, Director)
	config := DaemonConfig{Interface: "eth0", ID: 7, Group: netip.MustParseAddr("224.0.0.81"), Port: 8848, TTL: 1, MaxLen: 1400}
	err := errors.Join(r.SetInterface(2, "eth0"), r.SetLinks([]string{"veth-a"}), r.Add(TimeoutPrefix+"tcp", "900", "1000"),
		r.Update(func(file *File) bool {
			file.Daemons = map[uint32]Daemon{1: {DaemonConfig: config, Link: 2, Source: netip.MustParseAddr("192.0.2.2"), Started: 5}}
			file.Addresses = []netip.Addr{netip.MustParseAddr("192.0.2.100")}
			return true
		}))
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(filepath.Join(dir, "director-found.json"))
	if diff := cmp.Diff(released, string(data)); err != nil || diff != "" {
		t.Errorf("record (error %v; -want +got):\n%s", err, diff)
	}
}

func TestAnUnreadableRecordIsNotOverwritten(t *testing.T) {
	for name, text := range map[string]string{
		"truncated":       `{"version":1,"settings":{"ipv4/`,
		"a later version": `{"version":2}`,
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, Director), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := New(dir, Director).Add("a", "0", "1"); err == nil {
				t.Error("Add() succeeds")
			}
			data, err := os.ReadFile(filepath.Join(dir, Director))
			if err != nil || string(data) != text {
				t.Errorf("the record became %q, %v", data, err)
			}
		})
	}
}

func TestTheRecordIsPrivateAndLeavesNoTemporaryFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "made", "on", "demand")
	r := New(dir, Director)
	if err := r.Add("a", "0", "1"); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(r.path)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode() != 0o600 {
		t.Errorf("mode %v, want 0600", info.Mode())
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		t.Errorf("the directory holds %v, %v", entries, err)
	}
	for range 2 {
		if err := r.Remove(); err != nil {
			t.Error(err)
		}
	}
	if _, err := os.Stat(r.path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat() = %v", err)
	}
}
