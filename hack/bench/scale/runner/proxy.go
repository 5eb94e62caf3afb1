package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	// proxyAddress is on the director's own host.
	proxyAddress    = "127.0.0.1:7998"
	proxyKubeconfig = `{"apiVersion": "v1", "kind": "Config", "current-context": "proxy",
"clusters": [{"name": "proxy", "cluster": {"server": "http://` + proxyAddress + `"}}],
"contexts": [{"name": "proxy", "context": {"cluster": "proxy"}}]}`
)

// smallDirector starts the first director behind a proxy that shows it only one virtual server.
//
// IPVS has one mutex for all network namespaces (__ip_vs_mutex in net/netfilter/ipvs/ip_vs_ctl.c), so
// two directors with the largest table would block each other for minutes.
func smallDirector(ctx context.Context, _ int) (any, error) {
	began := time.Now()
	if _, err := network.Start(network.Director1, "proxy", programs.Runner, "proxy"); err != nil {
		return nil, err
	}
	kubeconfig := filepath.Join(network.StateDir(network.Director1), "proxy.kubeconfig")
	if err := os.WriteFile(kubeconfig, []byte(proxyKubeconfig), 0o600); err != nil {
		return nil, fmt.Errorf("writing a kubeconfig: %w", err)
	}
	command := network.DirectorCommand(network.Director1, "--kubeconfig", kubeconfig)
	if _, err := network.Start(network.Director1, network.Director1, command...); err != nil {
		return nil, err
	}
	if err := awaitVIPs(ctx, network.Director1, 1); err != nil {
		return nil, err
	}
	return time.Since(began).Seconds(), nil
}

func runProxy(ctx context.Context) error {
	server, err := newAPIClient(1)
	if err != nil {
		return err
	}
	proxy, err := filteringProxy(server)
	if err != nil {
		return err
	}
	return listenAndServe(ctx, proxyAddress, proxy)
}

// filteringProxy forwards requests to the API server. It restricts lists and watches of virtual
// servers to the first one.
func filteringProxy(server *apiClient) (http.Handler, error) {
	target, err := url.Parse(server.server)
	if err != nil {
		return nil, fmt.Errorf("reading the API server's address: %w", err)
	}
	return &httputil.ReverseProxy{
		Transport: server.http.Transport, FlushInterval: -1,
		Rewrite: func(request *httputil.ProxyRequest) {
			request.SetURL(target)
			request.Out.Header.Set("Authorization", "Bearer "+server.token)
			if to := request.Out.URL; strings.HasSuffix(to.Path, "/virtualservers") {
				query := to.Query()
				query.Set("fieldSelector", "metadata.name="+plan.Name(0))
				to.RawQuery = query.Encode()
			}
		},
	}, nil
}
