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

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
)

const (
	// narrowAddress is where the proxy listens, on the host of the director that uses it.
	narrowAddress    = "127.0.0.1:7998"
	narrowKubeconfig = `{"apiVersion": "v1", "kind": "Config", "current-context": "narrow",
"clusters": [{"name": "narrow", "cluster": {"server": "http://` + narrowAddress + `"}}],
"contexts": [{"name": "narrow", "context": {"cluster": "narrow"}}]}`
)

// smallDirector starts Director1 behind a proxy that shows it the first virtual server alone.
//
// IPVS has one mutex for all network namespaces (__ip_vs_mutex, net/netfilter/ipvs/ip_vs_ctl.c).
// Two directors with the largest table on one kernel keep each other waiting for minutes.
func smallDirector(ctx context.Context, _ int) (any, error) {
	began := time.Now()
	own, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("looking for this program: %w", err)
	}
	if _, err := hosts.Start(plan.Director1, logOf("narrow"), []string{own, "narrow"}); err != nil {
		return nil, err
	}
	kubeconfig := filepath.Join(plan.RunDir, "narrow.kubeconfig")
	if err := os.WriteFile(kubeconfig, []byte(narrowKubeconfig), 0o600); err != nil {
		return nil, fmt.Errorf("writing a kubeconfig: %w", err)
	}
	if _, err := startDirectorWith(plan.Director1, kubeconfig); err != nil {
		return nil, err
	}
	if err := awaitVIPs(ctx, plan.Director1, 1); err != nil {
		return nil, err
	}
	return plan.Took{Seconds: time.Since(began).Seconds()}, nil
}

// narrow is that proxy, until ctx ends.
func narrow(ctx context.Context) error {
	server, err := newAPI(1)
	if err != nil {
		return err
	}
	proxy, err := narrowing(server)
	if err != nil {
		return err
	}
	return serveOn(ctx, narrowAddress, proxy)
}

// narrowing passes requests on to the API server. Lists and watches of virtual servers get the first alone.
func narrowing(server *api) (http.Handler, error) {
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
