package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const requestTimeout = time.Minute

// Content types of patches.
const (
	jsonPatch  = "application/json-patch+json"
	applyPatch = "application/apply-patch+yaml"
)

// apiClient sends plain HTTP requests. With a client library, the library would dominate the
// measurement.
type apiClient struct {
	http          *http.Client
	server, token string
}

// newAPIClient returns an administrator's client that keeps the given number of connections open.
func newAPIClient(connections int) (*apiClient, error) {
	content, err := os.ReadFile(network.Kubeconfig("admin"))
	if err != nil {
		return nil, fmt.Errorf("reading the kubeconfig: %w", err)
	}
	var config struct {
		Clusters []struct {
			Cluster struct {
				Server     string `json:"server"`
				ServerName string `json:"tls-server-name"`
				CA         []byte `json:"certificate-authority-data"`
			} `json:"cluster"`
		} `json:"clusters"`
		Users []struct {
			User struct {
				Token string `json:"token"`
			} `json:"user"`
		} `json:"users"`
	}
	if err := yaml.Unmarshal(content, &config); err != nil {
		return nil, fmt.Errorf("reading the kubeconfig: %w", err)
	}
	if len(config.Clusters) != 1 || len(config.Users) != 1 {
		return nil, errors.New("the kubeconfig must have one cluster and one user")
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(config.Clusters[0].Cluster.CA) {
		return nil, errors.New("the kubeconfig has no certificate")
	}
	return &apiClient{
		http: &http.Client{Timeout: requestTimeout, Transport: &http.Transport{
			TLSClientConfig:     &tls.Config{RootCAs: roots, ServerName: config.Clusters[0].Cluster.ServerName, MinVersion: tls.VersionTLS12},
			MaxIdleConnsPerHost: connections,
		}},
		server: config.Clusters[0].Cluster.Server, token: config.Users[0].User.Token,
	}, nil
}

func virtualServerPath(name string) string {
	return "/apis/lvs-operator.io/v1alpha1/namespaces/default/virtualservers/" + name
}

func (a *apiClient) patch(ctx context.Context, path, kind string, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPatch, a.server+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+a.token)
	request.Header.Set("Content-Type", kind)
	response, err := a.http.Do(request)
	if err != nil {
		return fmt.Errorf("patching %s: %w", path, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	if err != nil {
		return fmt.Errorf("patching %s: %w", path, err)
	}
	return nil
}
