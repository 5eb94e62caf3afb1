package logging

import (
	"bytes"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/klog/v2"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"
)

func TestLibrariesLogJSON(t *testing.T) {
	var out bytes.Buffer
	Start(&out, slog.LevelInfo, JSON)
	klog.Warningf("From %s", "klog")
	ctrllog.Log.Error(errors.New("refused"), "From controller-runtime")
	log.Print("From net/http")
	var got []string
	for line := range strings.Lines(out.String()) {
		var record struct{ Msg string }
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Errorf("%v: %s", err, line)
		}
		got = append(got, record.Msg)
	}
	if diff := cmp.Diff([]string{"Starting", "From klog", "From controller-runtime", "From net/http"}, got); diff != "" {
		t.Errorf("the messages differ (-want +got):\n%s", diff)
	}
}
