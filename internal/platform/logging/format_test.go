package logging

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestJSONValuesAreReadable(t *testing.T) {
	var out bytes.Buffer
	format := JSON
	log := format.Logger(&out, slog.LevelWarn)
	log.Info("Below the level")
	log.Warn("Two\nlines", "after", 1500*time.Millisecond, "mac", net.HardwareAddr{2, 0, 0, 0, 0, 1}, "vip", netstate.Key{Addr: netip.MustParseAddr("192.0.2.2")}, "count", 2,
		"none", (*url.URL)(nil),
		"vips", []netip.Addr{netip.MustParseAddr("192.0.2.1")}, "error", errors.New("refused"), slog.Group("probe", "silence", time.Second))
	var got map[string]any
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatalf("%v: %s", err, &out)
	}
	stamp, _ := got["time"].(string)
	if _, err := time.Parse(time.RFC3339, stamp); err != nil {
		t.Error(err)
	}
	want := map[string]any{
		"time": stamp, "level": "WARN", "msg": "Two\nlines", "after": "1.5s", "mac": "02:00:00:00:00:01", "vip": "192.0.2.2", "count": 2.0, "none": "<nil>",
		"vips": []any{"192.0.2.1"}, "error": "refused", "probe": map[string]any{"silence": "1s"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the record differs (-want +got):\n%s", diff)
	}
}
