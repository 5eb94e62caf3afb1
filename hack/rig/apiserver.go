package rig

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/hack/lab/api"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// startTimeout allows for a machine that is compiling at the same time.
const startTimeout = 3 * time.Minute

const (
	serviceRanges = "10.96.0.0/16,fd00:96::/112"
	// No node controller would remove the taint of a new Node.
	disabledPlugins = "ServiceAccount,TaintNodesByCondition"
)

// apiServer is a store and kube-apiserver on the loopback interface, and an HTTP endpoint through
// which the guest stops and starts kube-apiserver.
type apiServer struct {
	dir, port, etcdPort string
	// tokens maps the users of network.Kubeconfig to their bearer tokens.
	tokens  map[string]string
	control net.Listener
	// kinePath is the program that replaces etcd, or "".
	kinePath string

	mu          sync.Mutex
	environment *envtest.Environment
	store       store
	admin       client.Client
	stopped     bool
	replicas    [len(network.APIReplicas)]replica
}

// newAPIServer reserves the ports, so that the guest can boot while the API server starts.
func newAPIServer(ctx context.Context, dir string) (*apiServer, error) {
	port, err := freePort(ctx)
	if err != nil {
		return nil, err
	}
	s := &apiServer{dir: dir, port: port, tokens: map[string]string{}}
	for _, user := range []string{"admin", "director", "realserver", "manager"} {
		s.tokens[user] = rand.Text()
	}
	for i := range s.replicas {
		if s.replicas[i].port, err = freePort(ctx); err != nil {
			return nil, err
		}
	}
	if s.etcdPort, err = freePort(ctx); err != nil {
		return nil, err
	}
	if s.control, err = new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0"); err != nil {
		return nil, err
	}
	return s, nil
}

// forwards returns the options of QEMU's user network that let the guest reach the servers. QEMU
// runs the command once per connection.
func (s *apiServer) forwards() string {
	const forward = ",guestfwd=tcp:%s-cmd:/bin/busybox nc 127.0.0.1 %s"
	options := fmt.Sprintf(forward+forward, network.APIServer, s.port, network.RigControl, portOf(s.control))
	for i, address := range network.APIReplicas {
		options += fmt.Sprintf(forward, address, s.replicas[i].port)
	}
	return options
}

// nativeForwards maps the addresses that a native rig can reach to loopback ports.
func (s *apiServer) nativeForwards() map[string]string {
	return map[string]string{network.APIServer: s.port, network.RigControl: portOf(s.control), network.Etcd: s.etcdPort}
}

func (s *apiServer) kubeconfig() string { return filepath.Join(s.dir, "kubeconfig") }

// start starts the API server and installs the CRDs and RBAC rules of a checkout.
func (s *apiServer) start(ctx context.Context, assets, product, kubeletPort string) (objects.Client, error) {
	log.SetLogger(logr.Discard())
	// A fixed directory keeps the certificates when kube-apiserver restarts.
	server := &envtest.APIServer{CertDir: filepath.Join(s.dir, "certificates")}
	server.Address, server.Port = "127.0.0.1", s.port
	tokenFile := filepath.Join(s.dir, "tokens.csv")
	server.Configure().
		Set("token-auth-file", tokenFile).
		Set("kubelet-preferred-address-types", "InternalDNS").Set("kubelet-port", kubeletPort).
		Set("service-cluster-ip-range", serviceRanges).
		Set("disable-admission-plugins", disabledPlugins).
		// Without this a restart waits for the clients to close their watches.
		Set("shutdown-watch-termination-grace-period", "1s")
	if err := errors.Join(os.Mkdir(server.CertDir, 0o700), os.WriteFile(tokenFile, s.tokenFile(), 0o600)); err != nil {
		return objects.Client{}, err
	}
	s.environment = &envtest.Environment{
		ControlPlane: envtest.ControlPlane{APIServer: server}, BinaryAssetsDirectory: assets,
		CRDDirectoryPaths: []string{crdDir(product)}, ErrorIfCRDPathMissing: true,
		CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: startTimeout},
		ControlPlaneStartTimeout: startTimeout, ControlPlaneStopTimeout: startTimeout,
	}
	server.EtcdURL = &url.URL{Scheme: "http", Host: "127.0.0.1:" + s.etcdPort}
	startControlPlane := s.startWithEtcd
	if s.kinePath != "" {
		startControlPlane = s.startWithKine
	}
	if err := startControlPlane(server); err != nil {
		return objects.Client{}, fmt.Errorf("starting the API server: %w", err)
	}
	if err := os.WriteFile(s.kubeconfig(), s.environment.KubeConfig, 0o600); err != nil {
		return objects.Client{}, err
	}
	go func() { _ = (&http.Server{Handler: s, ReadHeaderTimeout: time.Minute}).Serve(s.control) }()
	connected, err := api.Connect(s.kubeconfig())
	if err == nil {
		s.admin = connected
		err = connected.Create(ctx, &corev1.Namespace{Name: objects.Namespace})
	}
	if err == nil {
		err = s.installRBAC(ctx, filepath.Join(assets, "kubectl"), product)
	}
	return objects.Client{WithWatch: connected}, err
}

func (s *apiServer) startWithEtcd(server *envtest.APIServer) error {
	process := &envtest.Etcd{DataDir: filepath.Join(s.dir, "etcd"), URL: server.EtcdURL}
	// A slow disk would delay each write of a Lease.
	process.Configure().Set("unsafe-no-fsync", "true").Set("snapshot-count", neverTruncate)
	s.store, s.environment.ControlPlane.Etcd = etcd{process}, process
	_, err := s.environment.Start()
	return err
}

// startWithKine starts both processes itself, because envtest waits for etcd's /health, which kine lacks.
func (s *apiServer) startWithKine(server *envtest.APIServer) error {
	s.store = &kine{program: s.kinePath, dir: s.dir, address: server.EtcdURL.Host}
	if err := s.store.Start(); err != nil {
		return err
	}
	server.Path = filepath.Join(s.environment.BinaryAssetsDirectory, "kube-apiserver")
	server.StartTimeout, server.StopTimeout = startTimeout, startTimeout
	if err := server.Start(); err != nil {
		return err
	}
	admin, err := s.environment.AddUser(envtest.User{Name: "admin", Groups: []string{"system:masters"}}, &rest.Config{QPS: -1})
	if err != nil {
		return err
	}
	s.environment.Config, s.environment.UseExistingCluster = admin.Config(), new(true)
	_, err = s.environment.Start()
	return err
}

func (s *apiServer) tokenFile() []byte {
	var file []byte
	for user, token := range s.tokens {
		name, groups := "system:serviceaccount:"+objects.Namespace+":lvs-operator-"+user, "system:serviceaccounts"
		if user == "admin" {
			name, groups = user, "system:masters"
		}
		file = fmt.Appendf(file, "%s,%s,%s,%s\n", token, name, user, groups)
	}
	return file
}

func crdDir(product string) string { return filepath.Join(product, "config", "crd") }

func rbacFiles(product string) (files []string, err error) {
	for _, pattern := range []string{"rbac/*role*.yaml", "manager/rbac.yaml"} {
		matches, err := filepath.Glob(filepath.Join(product, "config", pattern))
		if err != nil {
			return nil, err
		}
		files = append(files, matches...)
	}
	return files, nil
}

func (s *apiServer) installRBAC(ctx context.Context, kubectl, product string) error {
	args := []string{"--kubeconfig", s.kubeconfig(), "--namespace", objects.Namespace, "create", "--validate=false"}
	files, err := rbacFiles(product)
	if err != nil {
		return err
	}
	for _, file := range files {
		args = append(args, "-f", file)
	}
	if _, err := machine.Run(ctx, "", kubectl, args...); err != nil {
		return fmt.Errorf("installing the RBAC rules: %w", err)
	}
	return nil
}

// kubeconfigScript returns a shell script that writes the guest's kubeconfigs.
func (s *apiServer) kubeconfigScript() (string, error) {
	script := "set -e; mkdir -p " + filepath.Dir(network.Kubeconfig("admin")) + "\n"
	for user, token := range s.tokens {
		content, err := clientcmd.Write(clientcmdapi.Config{
			Clusters: map[string]*clientcmdapi.Cluster{"rig": {
				Server: "https://" + network.APIServer, TLSServerName: "localhost", CertificateAuthorityData: s.environment.Config.CAData,
			}},
			AuthInfos:      map[string]*clientcmdapi.AuthInfo{user: {Token: token}},
			Contexts:       map[string]*clientcmdapi.Context{"rig": {Cluster: "rig", AuthInfo: user}},
			CurrentContext: "rig",
		})
		if err != nil {
			return "", err
		}
		script += fmt.Sprintf("cat > %s <<'END'\n%sEND\n", network.Kubeconfig(user), content)
	}
	return script, nil
}

// ServeHTTP stops kube-apiserver for the path /stop, and starts it for /start. Both are idempotent.
func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	switch server := s.environment.ControlPlane.APIServer; {
	case r.URL.Path == "/stop" && !s.stopped:
		s.stopped, err = true, server.Stop()
	case r.URL.Path == "/start" && s.stopped:
		s.stopped, err = false, server.Start()
	case strings.Count(r.URL.Path, "/") > 1:
		err = s.controlReplicas(r.Context(), r.URL.Path)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s *apiServer) close() error {
	_ = s.control.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.replicas {
		s.replicas[i].kill()
	}
	if s.environment == nil {
		return nil
	}
	// envtest does not stop what startWithKine has started. Stopping a process twice is harmless.
	return errors.Join(s.environment.ControlPlane.APIServer.Stop(), s.store.Stop(), s.environment.Stop())
}
