package main

import (
	"testing"
)

func TestStrip(t *testing.T) {
	const (
		input = "real_server ${A} {\nnotify_up \"/x }\"\nHTTP_GET # {\n{url {path /}}\nweight 2}\n@a quorum_up /y\nquorum 2"
		want  = "real_server ${A} {\n\n# {\n\nweight 2}\n\nquorum 2"
	)
	if got := strip(input); got != want {
		t.Errorf("strip() = %q, want %q", got, want)
	}
}
