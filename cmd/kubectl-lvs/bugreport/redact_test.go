package bugreport

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

func TestArchiveHasNoCredentials(t *testing.T) {
	var (
		pool v1alpha1.DirectorPool
		vs   v1alpha1.VirtualServer
	)
	pool.Spec.Notify = &v1alpha1.Notify{URL: "https://example.com/SECRET"}
	vs.Annotations = map[string]string{"other": "SECRET", v1alpha1.AnnotationShare: "SECRET", v1alpha1.AnnotationDrainedServers: "KEPT"}
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{
		{HTTP: &v1alpha1.HTTPCheck{Path: "/?SECRET", Headers: []v1alpha1.HTTPHeader{{Name: "KEPT", Value: "Bearer SECRET"}}}},
		{UDP: &v1alpha1.UDPCheck{Payload: "SECRET"}},
	}
	r := &Report{files: map[string]string{"log": `KEPT: the server replied "bad token Bearer SECRET"`}}
	r.addYAML("objects", []any{
		pool, vs,
		corev1.Container{Env: []corev1.EnvVar{{Name: "KEPT", Value: "SECRET"}}},
		v1alpha1.AddressClaimSpec{Holders: []v1alpha1.AddressHolder{{Share: "SECRET"}}},
	})
	var archive bytes.Buffer
	if err := r.Write(t.Context(), &archive); err != nil {
		t.Fatal(err)
	}
	plain, err := gzip.NewReader(&archive)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(plain)
	if text := string(content); err != nil || strings.Contains(text, "SECRET") || strings.Count(text, "KEPT") != 4 {
		t.Errorf("want KEPT four times and no SECRET, got %v:\n%s", err, text)
	}
}

func TestEscapedCredentialsAreRemovedFromLogs(t *testing.T) {
	const secret = "<auth key=\"SECRET\"/>\x00\n"
	r := redactor{secrets: []string{secret}}
	for _, format := range []logging.Format{logging.Text, logging.JSON} {
		var log strings.Builder
		format.Logger(&log, slog.LevelInfo).Info("KEPT", "error", "the server replied "+secret)
		if got := r.replacer().Replace(log.String()); strings.Contains(got, "SECRET") || !strings.Contains(got, "replied "+redacted) {
			t.Errorf("got %s", got)
		}
	}
}

func TestLongListsKeepTheirContent(t *testing.T) {
	const objects = `{"kind": "List", "empty": [], "items": [
		{"name": "a", "text": "first\n\n  second\n\n", "ports": [{"port": 80, "servers": [[1, 2], []]}, {"ports": [{"port": 81}]}]},
		{"directors": [], "items": null, "ports": [443]}, {}, null, "two\nlines"]}`
	text, err := new(redactor).marshal(json.RawMessage(objects))
	var got, want any
	if err := errors.Join(err, yaml.Unmarshal([]byte(text), &got), json.Unmarshal([]byte(objects), &want)); err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("content (-want +got):\n%s", diff)
	}
}
