package agent

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/grpclog"
)

func TestGRPCLogsJSON(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	// The agent sets up its log, and then fails to create its state directory.
	Run(t.Context(), []string{"--node-name=a", "--log-format=json", "--state-dir=" + file}, &out, &out)
	out.Reset()
	grpclog.Error("too many pings")
	if !json.Valid(out.Bytes()) || !strings.Contains(out.String(), "too many pings") {
		t.Errorf("got %q, want the error as one JSON object", &out)
	}
}
