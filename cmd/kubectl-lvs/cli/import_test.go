package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

func TestImport(t *testing.T) {
	t.Chdir("../importer/importertest/testdata")
	for _, tc := range []struct {
		args           string
		status         int
		stdout, stderr string
	}{
		{"classic/master.conf classic/backup.conf -n shop", 0, "namespace: shop", "classic/master.conf:15"},
		{"features/keepalived.conf --config-id lb1 --pool edge", 0, "directorPoolName: edge", "same priority"},
		{"ipvsadm/rules --fwmark 2=192.0.2.7:5060/udp,2=192.0.2.7:10000-20000/udp", 1, "endPort: 20000", "errors: 1,"},
		{"ipvsadm/rules --fwmark 2=192.0.2.7", 2, "", "is not MARK=ADDRESS:PORT"},
		{"ipvsadm/rules --pool Edge", 2, "", "lowercase"},
		{"classic/master.conf missing", 2, "", "open missing"},
		{"floating/proxy1.conf", 1, "weight: PRIORITY", "--vrrp-host 10.1.0.3=PRIORITY"},
		{"floating/proxy1.conf --vrrp-host 10.1.0.3=70", 0, "weight: 70", "VirtualServers: 1,"},
		{"floating/proxy1.conf --vrrp-host 10.1.0.3=256", 2, "", "from 1 to 255"},
		{"floating/proxy1.conf --vrrp-host 10.1.0.3=70 --vrrp-check 10.1.0.50=443", 0, "port: 443", "--forward-local-clients"},
		{"floating/proxy1.conf --vrrp-check 0", 2, "", "from 1 to 65535"},
		{"classic/master.conf -o values --pool edge", 0, "\n  name: edge\n", "--output virtualservers"},
		{"classic/master.conf -o virtualservers", 0, "kind: VirtualServer", "--output values"},
		{"classic/master.conf -o json", 2, "", "is not one of"},
		{"classic/master.conf --range 192.0.2.0/28", 2, "", "applies to kube-vip"},
		{"metallb/metallb.yaml -o values", 0, "interface: eth1", "your values file"},
		{"metallb/metallb.yaml -o virtualservers", 2, "", "no virtual server"},
		{"kube-vip/pod.yaml", 1, "address: 192.0.2.100", "--range"},
		{"kube-vip/pod.yaml --range 192.0.2.0/28", 0, "range:\n- 192.0.2.0/28", "from-kube-vip.md"},
		{"kube-vip/pod.yaml --range 192.0.2.9-1", 2, "", "FIRST-LAST"},
		{"kube-vip/pod.yaml -o manifest", 2, "", "use --output values"},
		{"", 2, "", "is required"},
	} {
		var stdout, stderr strings.Builder
		status := Run(t.Context(), strings.Fields("import --kubeconfig=missing "+tc.args), &stdout, &stderr)
		if status != tc.status || !strings.Contains(stdout.String(), tc.stdout) || !strings.Contains(stderr.String(), tc.stderr) || status == 2 && stdout.Len() > 0 {
			t.Errorf("want %+v, got the status %d:\n%s%s", tc, status, &stdout, &stderr)
		}
		if strings.Contains(tc.args, "-o v") && strings.Contains(stdout.String(), "kind: DirectorPool") {
			t.Errorf("%s prints a pool that would replace the chart's", tc.args)
		}
	}
}

func TestImportStopsWhileOutputIsBlocked(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	reader, writer := io.Pipe()
	t.Cleanup(func() { _ = reader.Close() })
	done := make(chan int, 1)
	args := []string{"import", "../importer/importertest/testdata/classic/master.conf"}
	go func() { done <- Run(ctx, args, writer, writer) }()
	if _, err := reader.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	cancel()
	select {
	case status := <-done:
		if status != 2 {
			t.Errorf("got the status %d, want 2", status)
		}
	case <-time.After(5 * time.Second):
		t.Error("the import is still running")
	}
}
