//go:build envtest

package apiserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// startTimeout is generous, because test hosts may be heavily loaded.
const startTimeout = 3 * time.Minute

// Server is a dedicated API server with an empty etcd.
type Server struct {
	// Config and Client have administrator privileges. Scheme has the Kubernetes and operator
	// types.
	Config *rest.Config
	Scheme *apiruntime.Scheme
	Client client.Client

	environment *envtest.Environment
}

// Main runs a package's tests against one shared server, and exits. Call it from TestMain. It calls
// use before the tests run.
func Main(m *testing.M, use func(*Server)) {
	code, err := run(m, use)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M, use func(*Server)) (code int, err error) {
	s, err := start(crdDirectory())
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, s.environment.Stop()) }()
	use(s)
	return m.Run(), nil
}

// New starts a server that stops when the test ends.
func New(t *testing.T) *Server {
	t.Helper()
	return startFor(t, crdDirectory())
}

// NewEmpty is like New, but does not install the operator's CustomResourceDefinitions.
func NewEmpty(t *testing.T) *Server {
	t.Helper()
	return startFor(t)
}

func startFor(t *testing.T, crdDirectories ...string) *Server {
	t.Helper()
	s, err := start(crdDirectories...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.environment.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// Kubeconfig writes an administrator's kubeconfig and returns its path.
func (s *Server) Kubeconfig(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(path, s.environment.KubeConfig, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Run runs a manager until the test ends.
func Run(t *testing.T, mgr manager.Manager) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// FromVersion starts a watch after a resource version, or for "0" with the cached objects. A watch
// without a version can time out, because older releases of etcd lack progress notifications.
func FromVersion(version string) client.ListOption {
	return &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: version}}
}

func crdDirectory() string {
	_, here, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(here), "../../config/crd")
}

func start(crdDirectories ...string) (s *Server, err error) {
	if os.Getenv("KUBEBUILDER_ASSETS") == "" {
		return nil, errors.New("KUBEBUILDER_ASSETS must name a directory with etcd, kube-apiserver and kubectl; make test-api sets it")
	}
	s = &Server{Scheme: apiruntime.NewScheme(), environment: &envtest.Environment{
		CRDDirectoryPaths:        crdDirectories,
		ErrorIfCRDPathMissing:    true,
		ControlPlaneStartTimeout: startTimeout,
		ControlPlaneStopTimeout:  startTimeout,
	}}
	if err := errors.Join(clientgoscheme.AddToScheme(s.Scheme), v1alpha1.AddToScheme(s.Scheme)); err != nil {
		return nil, fmt.Errorf("building the scheme: %w", err)
	}
	// envtest sets this flag only if etcd's help lists it, which that of 3.4 does not.
	s.environment.ControlPlane.Etcd = &envtest.Etcd{}
	s.environment.ControlPlane.Etcd.Configure().Set("unsafe-no-fsync", "true")
	// Room for thousands of Services, also with both families.
	s.environment.ControlPlane.GetAPIServer().Configure().Set("service-cluster-ip-range", "10.0.0.0/16,fd00:10::/112")
	// The names of test nodes do not resolve.
	s.environment.ControlPlane.GetAPIServer().Configure().Set("kubelet-preferred-address-types", "InternalIP")
	if s.Config, err = s.environment.Start(); err != nil {
		return nil, fmt.Errorf("starting the API server: %w", err)
	}
	if s.Client, err = client.New(s.Config, client.Options{Scheme: s.Scheme}); err != nil {
		return nil, errors.Join(fmt.Errorf("creating the client: %w", err), s.environment.Stop())
	}
	return s, nil
}
